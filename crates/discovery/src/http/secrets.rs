//! Hides the secrets of a request in its answer: a server or a proxy may repeat them.

use std::cmp::Reverse;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use reqwest::Url;
use reqwest::header::{AUTHORIZATION, HeaderMap};

use crate::config::SecretText;

/// The secrets of one request, in each form in which an answer may have them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Secrets {
    /// The longest first, so that a part of a secret doesn't hide the beginning of the whole.
    forms: Vec<SecretText>,
    /// The whole `Authorization` header, if it has a scheme.
    authorization: Option<SecretText>,
}

impl Secrets {
    /// Adds the sensitive headers, with the parts of a login in them.
    pub(super) fn add_headers(&mut self, headers: &HeaderMap) {
        for (name, value) in headers.iter().filter(|(_, value)| value.is_sensitive()) {
            let value = String::from_utf8_lossy(value.as_bytes());
            self.add(&value);
            let Some((scheme, credentials)) = value.split_once(' ') else {
                continue;
            };
            self.add(credentials);
            if name == AUTHORIZATION {
                self.authorization = Some(SecretText::new(&*value));
            }
            if scheme.eq_ignore_ascii_case("basic")
                && let Ok(login) = BASE64.decode(credentials)
            {
                let login = SecretText::new(String::from_utf8_lossy(&login));
                self.add(login.expose());
                self.add(login.expose().split_once(':').unwrap_or_default().1);
            }
        }
    }

    /// Adds a secret as it is, and as JSON, Rust's `Debug` and a form write it.
    pub(crate) fn add(&mut self, secret: &str) {
        let secret = secret.trim();
        let unquoted = |text: String| text[1..text.len() - 1].to_owned();
        let mut url = Url::parse("http://host").expect("it is a URL");
        url.query_pairs_mut().append_key_only(secret);
        for form in [
            secret.to_owned(),
            unquoted(serde_json::Value::from(secret).to_string()),
            unquoted(format!("{secret:?}")),
            url.query().unwrap_or_default().to_owned(),
        ] {
            let form = SecretText::new(form);
            if !form.expose().is_empty() && !self.forms.contains(&form) {
                self.forms.push(form);
            }
        }
        self.forms.sort_by_key(|form| Reverse(form.expose().len()));
    }

    /// `text` for a message.
    pub(crate) fn hide(&self, text: &str) -> String {
        let forms = self.forms.iter().map(SecretText::expose);
        forms.fold(text.to_owned(), |text, form| hide_one(&text, form))
    }

    /// A body without the `Authorization` header, for the notes on single entries of a list. The
    /// other forms stay, because a password or a custom header may also be a part of a node's name.
    pub(super) fn hide_in_body(&self, body: Vec<u8>) -> Vec<u8> {
        match (&self.authorization, str::from_utf8(&body)) {
            (Some(header), Ok(text)) if text.contains(header.expose()) => {
                text.replace(header.expose(), HIDDEN).into_bytes()
            }
            _ => body,
        }
    }
}

fn hide_one(text: &str, secret: &str) -> String {
    let mut out = String::new();
    let mut copied = 0;
    for (at, _) in text.match_indices(secret) {
        let end = at + secret.len();
        let is_in_word = text[..at].ends_with(char::is_alphanumeric)
            || text[end..].starts_with(char::is_alphanumeric);
        if secret.len() >= SHORT || !is_in_word {
            out.extend([&text[copied..at], HIDDEN]);
            copied = end;
        }
    }
    out + &text[copied..]
}

const HIDDEN: &str = "(hidden)";

/// A shorter secret is hidden only as a whole word. Gaps in the server's words would reveal it.
pub(super) const SHORT: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::secret_value;

    fn sent(authorization: &str) -> Secrets {
        let value = secret_value(authorization).unwrap();
        let mut secrets = Secrets::default();
        secrets.add_headers(&HeaderMap::from_iter([(AUTHORIZATION, value)]));
        secrets
    }

    #[test]
    fn login_is_hidden_in_every_form() {
        let encoded = BASE64.encode(r#"me:pa"ss/w ord"#);
        let secrets = sent(&format!("Basic {encoded}"));
        for form in [
            &format!("Basic {encoded}"),
            &encoded,
            r#"me:pa"ss/w ord"#,
            r#"pa"ss/w ord"#,
            r#"pa\"ss/w ord"#,
            "pa%22ss%2Fw+ord",
        ] {
            assert_eq!(secrets.hide(&format!("got {form}.")), "got (hidden).");
        }
    }

    #[test]
    fn short_secret_leaves_other_words_alone() {
        let said = sent("Bearer it").hide("the limit of it");
        assert_eq!(said, "the limit of (hidden)");
    }
}
