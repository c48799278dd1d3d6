//! The settings of AWS's own tools for their connections. A variable takes precedence over the
//! profile.

use std::path::PathBuf;

use super::profile::Profile;
use crate::config::{BuildCx, ConfigError};
use crate::env::Env;
use crate::http;
use crate::kit::client;

#[derive(Debug)]
pub(super) struct Settings {
    /// The only CAs to trust, and the name of the setting that has the file.
    ca_bundle: Option<(&'static str, PathBuf)>,
    pub(super) fips: bool,
    pub(super) dual_stack: bool,
    /// Whether `AWS_ENDPOINT_URL` and the variables for single services are ignored.
    pub(super) ignores_endpoints: bool,
}

impl Settings {
    pub(super) fn read(env: &Env) -> Self {
        let profile = Profile::for_settings(env);
        let is_on = |variable, key| {
            let value = env.text(variable).or_else(|| profile.get(key));
            value.is_some_and(|value| value.eq_ignore_ascii_case("true"))
        };
        let ca_bundle = match env.path("AWS_CA_BUNDLE") {
            Some(file) => Some(("AWS_CA_BUNDLE", file.into())),
            None => profile
                .get("ca_bundle")
                .map(|file| ("ca_bundle of the AWS profile", file.into())),
        };
        Self {
            ca_bundle,
            fips: is_on("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint"),
            dual_stack: is_on("AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint"),
            ignores_endpoints: is_on(
                "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
                "ignore_configured_endpoint_urls",
            ),
        }
    }

    /// The file of CAs. It is checked here, so that an error names the setting that has it.
    pub(super) fn ca_file(&self, path: &str, cx: &BuildCx) -> Result<Option<PathBuf>, ConfigError> {
        let Some((name, file)) = &self.ca_bundle else {
            return Ok(None);
        };
        let options = http::Options {
            ca_file: Some(file.clone()),
            ..client::settings(cx)
        };
        http::Client::new(options).map_err(|error| {
            let cure = "name a file with the CA's certificate in PEM form, or set api_ca_file";
            ConfigError::new(path, None, format!("{name}: {error}"), cure)
        })?;
        Ok(Some(file.clone()))
    }
}
