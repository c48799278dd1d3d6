//! The credentials of AWS: where they are looked for, and when they are renewed.

use std::fmt;
use std::time::{Duration, SystemTime};

use tokio::sync::Mutex;

use super::machine::Machine;
use super::profile::Profile;
use super::roles;
use crate::DiscoverError;
use crate::config::{Renewable, SecretText};
use crate::env::Env;

/// An instance has new credentials at least five minutes before the old ones expire ("Retrieve
/// security credentials from instance metadata" in the EC2 user guide).
const MARGIN: Duration = Duration::from_secs(5 * 60);

/// An access key.
#[derive(Clone)]
pub(super) struct Keys {
    /// Public: it is sent in clear text with each signature.
    pub(super) id: String,
    pub(super) secret: SecretText,
    /// Only temporary keys have one.
    pub(super) token: Option<SecretText>,
    pub(super) expires: Option<SystemTime>,
    /// For errors: `the role of this instance`.
    pub(super) origin: String,
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "(from {})", self.origin)
    }
}

/// The access key in the options of a topology.
#[derive(Debug, Default)]
pub(super) struct Given {
    pub(super) id: Option<Renewable>,
    pub(super) secret: Option<Renewable>,
    pub(super) token: Option<Renewable>,
}

/// Finds credentials in the order of botocore, and keeps them until they expire.
#[derive(Debug)]
pub(super) struct Credentials {
    given: Given,
    known: Mutex<Option<Keys>>,
}

impl Credentials {
    pub(super) fn new(given: Given) -> Self {
        Self {
            given,
            known: Mutex::new(None),
        }
    }

    /// The access key in the options, or nothing.
    pub(super) fn id(&self) -> String {
        let id = self.given.id.as_ref().map(Renewable::current);
        id.map(|id| id.expose().to_owned()).unwrap_or_default()
    }

    /// Keys that hold for at least five minutes. If there are no new ones, those from before.
    pub(super) async fn keys(&self, machine: &Machine) -> Result<Keys, DiscoverError> {
        let Given { id, secret, token } = &self.given;
        let [id, secret, token] = [id, secret, token].map(|it| it.as_ref().map(Renewable::current));
        if let Some(keys) = pair(["access_key_id", "secret_access_key"], &id, &secret, &token)? {
            return Ok(keys);
        }
        let mut known = self.known.lock().await;
        if let Some(keys) = known.as_ref().filter(|keys| keys.hold_until(MARGIN)) {
            return Ok(keys.clone());
        }
        let found = match (self.find(machine).await, known.as_ref()) {
            (Err(_), Some(old)) if old.hold_until(Duration::ZERO) => return Ok(old.clone()),
            (found, _) => found?,
        };
        *known = Some(found.clone());
        Ok(found)
    }

    /// Looks again, because AWS refused `refused`. `None` if there are no others.
    pub(super) async fn others(
        &self,
        machine: &Machine,
        refused: &Keys,
    ) -> Result<Option<Keys>, DiscoverError> {
        *self.known.lock().await = None;
        let keys = self.keys(machine).await?;
        Ok((keys.id != refused.id).then_some(keys))
    }

    async fn find(&self, machine: &Machine) -> Result<Keys, DiscoverError> {
        let env = machine.env();
        if let Some(keys) = from_env(env)? {
            return Ok(keys);
        }
        let profile = Profile::read(env)?;
        profile.refuse_chained_role()?;
        if let Some(identity) = roles::WebIdentity::of(env, &profile)? {
            return identity.keys(machine).await;
        }
        if let Some(keys) = profile.keys()? {
            return Ok(keys);
        }
        if let Some(url) = roles::container(env)? {
            return roles::container_keys(machine, url).await;
        }
        let keys = roles::instance_keys(machine).await;
        keys.map_err(|error| profile.explain(error))
    }
}

impl Keys {
    fn hold_until(&self, later: Duration) -> bool {
        self.expires
            .is_none_or(|expires| expires > SystemTime::now() + later)
    }

    #[cfg(test)]
    pub(super) fn for_tests(id: &str, secret: &str) -> Self {
        Self {
            id: id.into(),
            secret: SecretText::new(secret),
            token: None,
            expires: None,
            origin: "a test".into(),
        }
    }
}

fn from_env(env: &Env) -> Result<Option<Keys>, DiscoverError> {
    let secret = |name| env.text(name).map(|text| SecretText::new(text.trim()));
    let names = ["$AWS_ACCESS_KEY_ID", "$AWS_SECRET_ACCESS_KEY"];
    pair(
        names,
        &secret("AWS_ACCESS_KEY_ID"),
        &secret("AWS_SECRET_ACCESS_KEY"),
        &secret("AWS_SESSION_TOKEN"),
    )
}

/// Both parts of a key, or none. One alone is a mistake: with other credentials the topology could
/// find other nodes.
pub(super) fn pair(
    [id_name, secret_name]: [&str; 2],
    id: &Option<SecretText>,
    secret: &Option<SecretText>,
    token: &Option<SecretText>,
) -> Result<Option<Keys>, DiscoverError> {
    let alone = |set: &str, missing: &str| DiscoverError::NotReady {
        what: format!("{set} is set, and {missing} is not"),
        cure: format!("set {missing}, or remove {set}"),
    };
    match (id, secret) {
        (Some(id), Some(secret)) => Ok(Some(Keys {
            id: id.expose().into(),
            secret: secret.clone(),
            token: token.clone(),
            expires: None,
            origin: id_name.into(),
        })),
        (Some(_), None) => Err(alone(id_name, secret_name)),
        (None, Some(_)) => Err(alone(secret_name, id_name)),
        (None, None) => Ok(None),
    }
}

/// The error if no place has credentials.
pub(super) fn none() -> DiscoverError {
    DiscoverError::NotReady {
        what: "there are no credentials for AWS".into(),
        cure: "give this machine or task an IAM role, or set access_key_id and secret_access_key"
            .into(),
    }
}
