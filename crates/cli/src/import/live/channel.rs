//! The default channel of libcluster_postgres, which is named after the node's cookie.
//!
//! The name is chosen once, when the agent starts. As in the library, it stays when the node's
//! cookie changes: the peers still listen there.

use trunkline_discovery::Env;

use super::Purpose;
use crate::import::note::Note;
use crate::import::original::Original;

pub(super) const KEY: &str = "channel_name";

/// The longest name that the strategy takes.
const LONGEST: usize = 58;

/// Whether the library would take the cookie. It doesn't for `channel_name: nil`, and
/// `Cluster.Strategy.Postgres` is its name from before it had that default.
pub(super) fn is_cookie(original: &Original) -> bool {
    let mut options = original.options.iter();
    original.module == "LibclusterPostgres.Strategy"
        && !options.any(|(key, value)| key == KEY || (key == "enabled" && value.is_atom("false")))
}

/// The name of the channel. It is a secret.
pub(super) fn name(env: &Env, purpose: Purpose) -> Result<String, Note> {
    // The package sets the variable to `Node.get_cookie/0`. In a shell it may have any value.
    let secret_cookie = match (purpose, env.bytes("RELEASE_COOKIE")) {
        (Purpose::Run, Some(cookie)) => cookie,
        (Purpose::Check, _) => return Ok("unknown".into()),
        _ => {
            return Err(Note::new(
                "channel_name is missing, and only a running node takes its cookie for it",
                "trunkline status shows the peers of that node",
            ));
        }
    };
    if secret_cookie.len() > LONGEST {
        return Err(Note::new(
            format!(
                "channel_name is missing, and the cookie is too long to replace it: a channel has at most {LONGEST} bytes"
            ),
            "set channel_name, first on the nodes that still use the library",
        ));
    }

    // The library's `\W` has no flag for Unicode, so it matches single bytes.
    let plain = |byte: &u8| match byte.is_ascii_alphanumeric() {
        true => char::from(*byte),
        false => '_',
    };
    Ok(secret_cookie.iter().map(plain).collect())
}

pub(super) fn warning() -> Note {
    Note::new(
        "channel_name is missing, so the channel is named after the cookie, and users of the database can read it",
        "add a second topology with a channel_name and run both for one deploy; then remove this one, and change the cookie",
    )
}
