//! The name of a channel. No output shows it, because it may be the node's cookie.

use std::fmt;

use postgres_protocol::escape::escape_identifier;
use serde::Deserialize;

#[derive(Clone, Deserialize)]
#[serde(transparent)]
pub(super) struct Channel(String);

impl Channel {
    pub(super) fn expose(&self) -> &str {
        &self.0
    }

    /// The name with `suffix`, for a statement.
    pub(super) fn quoted(&self, suffix: &str) -> String {
        escape_identifier(&format!("{}{suffix}", self.0))
    }

    /// A server's message without the name. A short name stays where it is a part of another word.
    pub(super) fn hidden_in(&self, message: &str) -> String {
        let mut parts = message.split(&self.0);
        let mut shown = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let is_in_word =
                shown.ends_with(char::is_alphabetic) || part.starts_with(char::is_alphabetic);
            shown.extend([if is_in_word { &self.0 } else { HIDDEN }, part]);
        }
        shown
    }
}

const HIDDEN: &str = "(hidden)";

impl fmt::Debug for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HIDDEN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn channel_is_hidden_in_messages_and_debug() {
        let channel = Channel("can".into());
        assert_eq!(
            channel.hidden_in(r#"cannot scan LISTEN "can"; LISTEN "can_left""#),
            r#"cannot scan LISTEN "(hidden)"; LISTEN "(hidden)_left""#
        );
        assert_eq!(format!("{channel:?}"), "(hidden)");
    }
}
