//! The option `proxy`.

use serde::Deserialize;
use toml::Value;

use super::options::{Declaration, takes};
use crate::config::{ConfigError, SecretText};
use crate::env::Env;
use crate::http::Proxy;

pub(crate) const PROXY: Declaration = takes("an address with http, https or socks5, or false")
    .summary("the proxy for requests to the API; by default none")
    .example(r#""http://proxy.internal:3128""#);

/// The value of `proxy`. Its address is parsed later, so that no error quotes the password.
#[derive(Debug, Deserialize)]
#[serde(try_from = "Option<Value>")]
pub(crate) enum ProxyOption {
    Absent,
    Off,
    Named(SecretText),
}

impl TryFrom<Option<Value>> for ProxyOption {
    type Error = &'static str;

    fn try_from(value: Option<Value>) -> Result<Self, Self::Error> {
        match value {
            None => Ok(Self::Absent),
            Some(Value::Boolean(false)) => Ok(Self::Off),
            // The value of a variable is a string.
            Some(Value::String(text)) if text == "false" => Ok(Self::Off),
            Some(Value::String(text)) if text != "true" => Ok(Self::Named(SecretText::new(text))),
            Some(_) => Err(PROXY.field.allowed),
        }
    }
}

impl ProxyOption {
    pub(crate) const fn is_absent(&self) -> bool {
        matches!(self, Self::Absent)
    }

    /// The proxy that the option names.
    pub(crate) fn named(&self, path: &str) -> Result<Option<Proxy>, ConfigError> {
        let Self::Named(text) = self else {
            return Ok(None);
        };
        let proxy = Proxy::parse(text.expose(), "proxy").map_err(|why| {
            let what = format!("proxy can't be used: {why}");
            ConfigError::expected(path, "proxy", what, PROXY.field.allowed)
        });
        proxy.map(Some)
    }

    /// The same, or that of the environment if the option is absent.
    pub(crate) fn or_from_env(&self, path: &str, env: &Env) -> Result<Option<Proxy>, ConfigError> {
        if !self.is_absent() {
            return self.named(path);
        }
        Proxy::from_env(env).map_err(|(name, why)| {
            let what = format!("${name} can't be used: {why}");
            let cure = format!("correct {name}, or set proxy");
            ConfigError::new(path, Some("proxy"), what, cure).elsewhere()
        })
    }
}
