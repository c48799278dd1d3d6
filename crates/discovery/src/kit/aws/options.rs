//! The options that every topology on AWS has.

use reqwest::Url;
use toml::Table;

use super::credentials::{Credentials, Given};
use super::settings::Settings;
use super::{Aws, Machine};
use crate::config::{BuildCx, ConfigError, Secret};
use crate::kit::client::{self, ClientOptions};
use crate::kit::options::{SECRET, URL, options, takes};

options! {
    /// How a topology reaches AWS.
    pub(crate) struct Access {
        /// where the nodes are; by default where this machine is
        region: Option<String> =
            takes(r#"a region of AWS, "eu-west-1""#).not_empty().example(r#""eu-west-1""#),
        /// where the API is, by default in the region; plain http only to a loopback address
        endpoint: Option<String> = URL.example(r#""http://localhost:4566""#),
        /// an access key, with secret_access_key; by default credentials are found as AWS's own
        /// tools do
        access_key_id: Option<Secret> = SECRET.example(r#"{ env = "AWS_ACCESS_KEY_ID" }"#),
        /// the secret of access_key_id
        secret_access_key: Option<Secret> = SECRET.example(r#"{ env = "AWS_SECRET_ACCESS_KEY" }"#),
        /// the session token, if the access key is a temporary one
        session_token: Option<Secret> = SECRET.example(r#"{ env = "AWS_SESSION_TOKEN" }"#),
        client: ClientOptions,
    }
}

impl Access {
    /// The API of `service`.
    pub(crate) fn to(
        mut self,
        service: &'static str,
        path: &str,
        cx: &BuildCx,
    ) -> Result<Aws, ConfigError> {
        let text = |secret: &Option<Secret>, key| {
            let secret = secret.as_ref();
            secret
                .map(|it| it.renewable_token(&cx.env, path, key))
                .transpose()
        };
        let given = Given {
            id: text(&self.access_key_id, "access_key_id")?,
            secret: text(&self.secret_access_key, "secret_access_key")?,
            token: text(&self.session_token, "session_token")?,
        };

        let endpoint = self.endpoint.as_deref();
        // A request carries the session token.
        let endpoint = endpoint.map(|text| client::url(path, "endpoint", text, true));
        let endpoint: Option<Url> = endpoint.transpose()?;

        let settings = Settings::read(&cx.env);
        if self.client.api_ca_file.is_none() {
            self.client.api_ca_file = settings.ca_file(path, cx)?;
        }
        let client = self.client.build(path, cx)?;

        Ok(Aws {
            client: client.clone(),
            service,
            endpoint,
            credentials: Credentials::new(given),
            machine: Machine::new(client, cx.env.clone(), settings, self.region),
        })
    }
}

/// A key without its secret finds nothing.
pub(crate) fn half_a_key(path: &str, options: &Table) -> Vec<ConfigError> {
    let keys = ["access_key_id", "secret_access_key"];
    let set: Vec<_> = keys
        .iter()
        .filter(|key| options.contains_key(**key))
        .collect();
    match set[..] {
        [only] => {
            let what = format!("{only} is set without the other part of the access key");
            let cure = "set access_key_id and secret_access_key, or none of them";
            vec![ConfigError::new(path, Some(only), what, cure)]
        }
        _ => Vec::new(),
    }
}
