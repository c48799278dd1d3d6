//! What an HTTP status other than 200 means, and what to do about it.

use serde_json::Value;

use crate::DiscoverError;
use crate::config::without_secrets;
use crate::http::Reply;

/// What the users of one API can do when it refuses a request.
pub(crate) struct Advice<'a> {
    /// The option with the API's address.
    pub(crate) url_key: &'a str,
    /// The fix for each status that has a better one than the general fix. 400 also stands for 422,
    /// and 500 for every server error.
    pub(crate) fixes: &'a [(u16, &'a str)],
}

impl Advice<'_> {
    /// The error for `reply`, with the server's [`message`]. Its text must not change from poll to
    /// poll, so that one outage is one line in the log.
    pub(crate) fn refused(&self, reply: &Reply) -> DiscoverError {
        self.refused_as(reply.status, reply)
    }

    /// The same for an API that means another `status` than it sends.
    pub(crate) fn refused_as(&self, status: u16, reply: &Reply) -> DiscoverError {
        let check = format!("check {}", self.url_key);
        let to = reply.location.as_deref().unwrap_or("another address");
        let to = reply.quote(&without_secrets(to));
        let redirects = format!("redirects to {to}");
        let (class, what, general) = match status {
            300..=399 => (
                300,
                &*redirects,
                format!("set {} to the API itself", self.url_key),
            ),
            400 | 422 => (400, "does not accept the request", check),
            401 => (401, "does not accept the token", check),
            403 => (403, "denies access", check),
            404 => (404, "has no such resource", check),
            407 => (407, "demands a login for the proxy", "check proxy".into()),
            408 | 425 => (status, "asks to try again", "retrying".into()),
            429 => (429, "says that the request quota is used up", SLOWER.into()),
            500..=599 => (500, "has a server error", "retrying".into()),
            _ => (status, "gives an unexpected answer", check),
        };

        let fix = |wanted| self.fixes.iter().find(|(status, _)| *status == wanted);
        let fix = fix(status).or_else(|| fix(class));
        let said = message(reply);
        let colon = if said.is_empty() { "" } else { ": " };
        DiscoverError::Status {
            status,
            what: format!("{} {what} ({}{colon}{said})", reply.from(), reply.status),
            cure: fix.map_or(general, |(_, fix)| (*fix).into()),
            retry_after: reply.retry_after,
        }
    }
}

const SLOWER: &str = "retrying when the API allows; raise polling_interval if it happens again";

/// The server's own message on one line: that in its JSON, or else the body unless it is HTML.
pub(crate) fn message(reply: &Reply) -> String {
    let json: Value = reply.json().unwrap_or_default();
    let said = [&json["message"], &json["error"]["message"]];
    if let Some(said) = said.into_iter().find_map(Value::as_str) {
        return reply.quote(said.trim());
    }
    match reply.text().unwrap_or_default() {
        text if text.starts_with('<') => String::new(),
        // A server's own escapes, such as `\/`, would disguise a secret.
        text if text.contains('\\') && !json.is_null() => reply.quote(&json.to_string()),
        text => reply.quote(text),
    }
}
