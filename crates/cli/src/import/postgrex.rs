//! Postgrex's options for TLS, which are lists of options of OTP's `ssl`.

use super::cacerts::{SYSTEM_FILES, file_of};
use super::data::Data;

type Options = Vec<(String, Data)>;

/// Without these a connection is checked by our own rules.
const DISPENSABLE: [&str; 5] = [
    "customize_hostname_check",
    "depth",
    "server_name_indication",
    "verify",
    "versions",
];

/// The options of a topology of `postgres`, with `url` first, and ours in place of `ssl: […]` and
/// `ssl_opts`. Those of other strategies stay as they are.
pub(super) fn flattened(strategy: &str, given: &[(String, Data)]) -> Options {
    let mut options = given.to_vec();
    if strategy != "postgres" {
        return options;
    }
    options.sort_by_key(|(key, _)| key != "url");
    let get = |name: &str| given.iter().find(|(key, _)| key == name).map(|it| &it.1);
    // Postgrex reads `ssl_opts` only beside `ssl: true`.
    let list = match get("ssl") {
        Some(ssl) if ssl.is_atom("true") => get("ssl_opts"),
        other => other,
    };
    if let Some(ours) = list.and_then(ours) {
        options.retain(|(key, _)| key != "ssl" && key != "ssl_opts");
        options.extend(ours);
    }
    options
}

/// The advice for an option that [`flattened`] has left without a counterpart.
pub(super) fn advice(key: &str) -> Option<&'static str> {
    (key == "ssl.cacerts")
        .then_some("only the system's list is taken: name a PEM file with these CAs in cacertfile")
}

/// Whether the option `key` in the TLS options `list` has no counterpart.
pub(super) fn is_unsupported(list: &Data, key: &str) -> bool {
    let mut options = ours(list).into_iter().flatten();
    options.any(|(name, _)| name.strip_prefix("ssl.") == Some(key))
}

/// `None` if `list` is no keyword list. An option without a counterpart is called `ssl.NAME`.
fn ours(list: &Data) -> Option<Options> {
    let is = |key: &str, atom: &str| list.get(key).is_some_and(|value| value.is_atom(atom));
    let verifies = !is("verify", "verify_none");
    let system = list
        .get("cacerts")
        .and_then(|list| file_of(list, SYSTEM_FILES));
    let has_file = system.is_some() || list.get("cacertfile").is_some();

    let mode = |mode: &str| ("sslmode".to_owned(), Data::Text(mode.into()));
    let mut options = vec![if !verifies {
        mode("require")
    } else if is("server_name_indication", "disable") && has_file {
        // In OTP this also switches the check of the host's name off.
        mode("verify-ca")
    } else {
        ("ssl".to_owned(), Data::atom("true"))
    }];

    for (key, value) in list.pairs()? {
        match key {
            "cacertfile" | "cacerts" if !verifies => {}
            // In OTP `cacerts` takes precedence.
            "cacertfile" | "cacerts" if system.is_some() => {
                options.extend(system.map(|file| ("cacertfile".into(), Data::Text(file.into()))));
            }
            "cacertfile" => options.push((key.to_owned(), value.clone())),
            // The system's CAs are trusted anyway.
            "cacerts" if value.is_expression(":public_key.cacerts_get()") => {}
            _ if DISPENSABLE.contains(&key) => {}
            _ => options.push((format!("ssl.{key}"), value.clone())),
        }
    }
    Some(options)
}
