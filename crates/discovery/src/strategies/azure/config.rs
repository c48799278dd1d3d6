//! The options of `azure`.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use serde::Deserialize;
use toml::Table;

use super::login::{Application, Proof};
use crate::config::{BuildCx, ConfigError, Millis, Secret};
use crate::env::Env;
use crate::kit::client::{self, ClientOptions};
use crate::kit::options::{BASENAME_OR_LEARN, FLAG, POLLING_INTERVAL, SECRET, URL, options, takes};

const ID: &str = r#""00000000-0000-0000-0000-000000000000""#;
const CLIENT_ID: &str = "letters, digits and -";

options! {
    pub(super) struct Config {
        /// only machines with this tag, in any case; not together with vm_scale_set
        tag_name: Option<String> = takes("a tag's name").not_empty().example(r#""role""#),
        /// only with this value of the tag
        tag_value: Option<String> = takes("a tag's value").example(r#""web""#),
        /// which resources have the tag: the network interfaces, as in go-discover, or the machines
        tags_of: TagsOf = takes(r#""interfaces" or "machines""#).default(r#""interfaces""#),
        /// only machines in this group; by default a scale set is in that of this machine
        resource_group: Option<String> =
            takes("a resource group's name").not_empty().example(r#""shop""#),
        /// the machines of this scale set, instead of a tag
        vm_scale_set: Option<String> = takes("a scale set's name").not_empty().example(r#""web""#),
        /// the subscription; by default ARM_SUBSCRIPTION_ID, else that of this machine
        subscription_id: Option<String> = takes("a subscription's id").not_empty().example(ID),
        /// the tenant of the application; by default ARM_TENANT_ID
        tenant_id: Option<String> = takes("a tenant's id").example(ID),
        /// the application, or without a secret one of several managed identities; by default
        /// ARM_CLIENT_ID
        client_id: Option<String> = takes(CLIENT_ID).example(ID),
        /// a secret of the application; by default ARM_CLIENT_SECRET; without it or a token file
        /// the managed identity is used
        secret_access_key: Option<Secret> = SECRET.example(r#"{ env = "AZURE_CLIENT_SECRET" }"#),
        /// the token of a workload identity; by default AZURE_FEDERATED_TOKEN_FILE names it; ""
        /// ignores that variable
        federated_token_file: Option<PathBuf> =
            takes("a file").example(r#""/var/run/secrets/azure/tokens/azure-identity-token""#),
        /// whether the private addresses in the names are IPv6 addresses
        ipv6: bool = FLAG,
        node_basename: Option<String> = BASENAME_OR_LEARN,
        polling_interval: Millis = POLLING_INTERVAL,
        /// where Azure Resource Manager is
        api_url: String = URL.default(r#""https://management.azure.com""#),
        /// where applications get tokens
        login_url: String = URL.default(r#""https://login.microsoftonline.com""#),
        client: ClientOptions,
        /// where this machine asks for its own address, subscription and token; by default
        /// http://169.254.169.254/metadata
        metadata_url: Option<String> = URL.example(r#""http://169.254.169.254/metadata""#),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum TagsOf {
    Interfaces,
    Machines,
}

/// The machines of a topology. By default all of them.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) scale_set: Option<String>,
    pub(super) group: Option<String>,
    pub(super) tags_of: TagsOf,
    tag_name: Option<String>,
    tag_value: Option<String>,
}

impl Wanted {
    /// Whether the wanted tag is among these. Azure ignores the case of a tag's name.
    pub(super) fn tagged(&self, tags: &BTreeMap<String, String>) -> bool {
        let Some(wanted) = &self.tag_name else {
            return true;
        };
        let value = self.tag_value.as_ref();
        tags.iter().any(|(name, own)| {
            name.eq_ignore_ascii_case(wanted) && value.is_none_or(|value| value == own)
        })
    }
}

/// The options that select machines.
impl fmt::Display for Wanted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let options = [
            ("tag_name", &self.tag_name),
            ("tag_value", &self.tag_value),
            ("resource_group", &self.group),
            ("vm_scale_set", &self.scale_set),
        ];
        let set = options
            .iter()
            .filter_map(|(key, value)| Some((key, value.as_ref()?)));
        let set: Vec<_> = set
            .map(|(key, value)| format!("{key} = {value:?}"))
            .collect();
        f.write_str(&set.join(", "))
    }
}

impl Config {
    /// Takes what `table` doesn't set from the variables that Terraform and go-discover read, and
    /// from those of a workload identity. As in Azure's SDKs, a secret takes precedence over that.
    pub(super) fn with_env(mut self, table: &Table, env: &Env) -> Self {
        let text = |name| env.text(name).map(str::to_owned);
        let is_off = self
            .federated_token_file
            .take_if(|file| file.as_os_str().is_empty())
            .is_some();
        if self.secret_access_key.is_none() && self.federated_token_file.is_none() {
            if env.get("ARM_CLIENT_SECRET").is_some() {
                self.secret_access_key = Some(Secret::Env("ARM_CLIENT_SECRET".into()));
            } else if !is_off {
                self.federated_token_file = env.path("AZURE_FEDERATED_TOKEN_FILE").map(Into::into);
            }
        }
        // Without a token file these variables may name the identity of another program.
        if self.federated_token_file.is_some() {
            self.tenant_id = self.tenant_id.or_else(|| text("AZURE_TENANT_ID"));
            self.client_id = self.client_id.or_else(|| text("AZURE_CLIENT_ID"));
            let authority =
                text("AZURE_AUTHORITY_HOST").filter(|_| !table.contains_key("login_url"));
            self.login_url = authority.unwrap_or(self.login_url);
        }
        self.subscription_id = self.subscription_id.or_else(|| text("ARM_SUBSCRIPTION_ID"));
        self.tenant_id = self.tenant_id.or_else(|| text("ARM_TENANT_ID"));
        self.client_id = self.client_id.or_else(|| text("ARM_CLIENT_ID"));
        self
    }

    /// Finds mistakes in the selection before anything is sent.
    pub(super) fn wanted(&self, path: &str) -> Result<Wanted, ConfigError> {
        if self.tag_name.is_some() && self.vm_scale_set.is_some() {
            let what = "tag_name and vm_scale_set are both set, and each selects machines";
            let cure = "remove one of them";
            return Err(ConfigError::new(path, Some("tag_name"), what, cure));
        }
        Ok(Wanted {
            scale_set: self.vm_scale_set.clone(),
            group: self.resource_group.clone(),
            tags_of: self.tags_of,
            tag_name: self.tag_name.clone(),
            tag_value: self.tag_value.clone(),
        })
    }

    /// The application, if there is a secret or a token file for one.
    pub(super) fn application(
        &self,
        path: &str,
        cx: &BuildCx,
    ) -> Result<Option<Application>, ConfigError> {
        let is_id = |text: &String| text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        if let Some(id) = self.client_id.as_ref().filter(|id| !is_id(id)) {
            let shown = format!("{id:?}");
            return Err(ConfigError::bad_value(path, "client_id", &shown, CLIENT_ID));
        }

        let (proof, prefix, instead) = match (&self.secret_access_key, &self.federated_token_file) {
            (None, None) => return Ok(None),
            (Some(secret), None) => {
                let secret = secret.renewable_passphrase(&cx.env, path, "secret_access_key")?;
                (Proof::Secret(secret), "ARM", "remove secret_access_key")
            }
            (None, Some(file)) => {
                let instead = r#"set federated_token_file = """#;
                (Proof::TokenFile(file.clone()), "AZURE", instead)
            }
            (Some(_), Some(_)) => {
                let what = "secret_access_key and federated_token_file are both set";
                let key = Some("federated_token_file");
                return Err(ConfigError::new(path, key, what, "remove one of them"));
            }
        };

        let needed = |key, variable, value: &Option<String>| {
            let allowed =
                format!("that of the application, or set {prefix}_{variable}, or {instead}");
            // The variable may be set where the agent runs.
            let missing = || ConfigError::missing(path, key, &allowed).elsewhere();
            value.clone().ok_or_else(missing)
        };
        let tenant = needed("tenant_id", "TENANT_ID", &self.tenant_id)?;
        let base = client::url(path, "login_url", &self.login_url, true)?;
        Ok(Some(Application {
            url: client::with_segments(&base, [&tenant, "oauth2", "v2.0", "token"]),
            client_id: needed("client_id", "CLIENT_ID", &self.client_id)?,
            proof,
        }))
    }
}
