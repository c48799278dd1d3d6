//! The user that a kubeconfig acts as. See "User impersonation" in the documentation of Kubernetes.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use serde::Deserialize;

/// The keys of a kubeconfig's user that begin with `as`.
#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub(super) struct Impersonation {
    r#as: Option<String>,
    as_uid: Option<String>,
    as_groups: Option<Vec<String>>,
    as_user_extra: Option<BTreeMap<String, Vec<String>>>,
}

impl Impersonation {
    /// The headers of every request. The error is one clause.
    pub(super) fn headers(&self) -> Result<HeaderMap, String> {
        let mut headers = HeaderMap::new();
        let mut add = |name: &str, values: &[String]| {
            for value in values.iter().filter(|value| !value.is_empty()) {
                let name = HeaderName::try_from(format!("impersonate-{name}")).ok()?;
                let value = HeaderValue::from_bytes(value.as_bytes()).ok()?;
                headers.try_append(name, value).ok()?;
            }
            Some(())
        };
        let unfit = |key| format!("{key} has a value that no header can hold");
        add("user", self.r#as.as_slice()).ok_or_else(|| unfit("as"))?;
        add("uid", self.as_uid.as_slice()).ok_or_else(|| unfit("as-uid"))?;
        let groups = self.as_groups.as_deref().unwrap_or_default();
        add("group", groups).ok_or_else(|| unfit("as-groups"))?;
        for (key, values) in self.as_user_extra.iter().flatten() {
            let name = format!("extra-{}", escaped(key));
            add(&name, values).ok_or_else(|| unfit("as-user-extra"))?;
        }
        if !headers.is_empty() && !headers.contains_key("impersonate-user") {
            return Err("as-uid, as-groups and as-user-extra need as".into());
        }
        Ok(headers)
    }
}

/// `key` as a part of a header's name. The server decodes `%XX`.
fn escaped(key: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    utf8_percent_encode(key, ESCAPED).to_string()
}
