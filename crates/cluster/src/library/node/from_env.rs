//! A node's name and cookie from the variables of a mix release.

use trunkline_discovery::platform::{self, Env, Weakness};
use trunkline_proto::{Cookie, NodeName};

use crate::{Error, Node, NodeBuilder};

impl Node {
    /// Sets up a node from `RELEASE_NODE` and `RELEASE_COOKIE`, so that one manifest deploys it and
    /// an Elixir release.
    ///
    /// ```no_run
    /// # async fn start() -> Result<(), trunkline::Error> {
    /// let node = trunkline::Node::from_env()?.strict().start().await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// It reads them as a release does:
    ///
    /// - An empty variable counts as not set.
    /// - A name without `@` gets this host's short name, or its long one with
    ///   `RELEASE_DISTRIBUTION=name`. A whole name needs no `RELEASE_DISTRIBUTION`.
    /// - Quotes and white space are part of the cookie, even a line end. They cause a warning.
    ///
    /// # Errors
    /// [`Error::Invalid`] if one of the two is not set or not valid, or `RELEASE_DISTRIBUTION` is
    /// set to something else than `name` or `sname`.
    pub fn from_env() -> Result<NodeBuilder<Cookie>, Error> {
        builder(&Env::from_process())
    }
}

/// No error shows a value, because a misplaced quote in a manifest can put the cookie into any of
/// them.
fn builder(env: &Env) -> Result<NodeBuilder<Cookie>, Error> {
    let name = name(env).map_err(Error::Invalid)?;
    let cookie = cookie(env).map_err(Error::Invalid)?;
    Ok(Node::builder(name.as_str()).exact_cookie(Ok(cookie)))
}

fn name(env: &Env) -> Result<NodeName, String> {
    if let Some(form) = env.bytes("RELEASE_DISTRIBUTION")
        && !matches!(form, b"name" | b"sname")
    {
        return Err(
            "a Rust node needs name or sname in RELEASE_DISTRIBUTION · set one of them, or unset it"
                .to_owned(),
        );
    }

    let text = env.get("RELEASE_NODE").unwrap_or_default();
    let text = text.to_string_lossy();
    // The script of a release passes the name without quotes, so the shell drops white space around
    // it.
    let text = text.trim_ascii();
    if text.is_empty() {
        return Err(format!("RELEASE_NODE is not set · {NAME_FIX}"));
    }

    let invalid = |why| format!("RELEASE_NODE is not a node name: {why} · {NAME_FIX}");
    if text.contains('@') {
        return text.parse().map_err(invalid);
    }

    format!("{text}@host")
        .parse::<NodeName>()
        .map_err(invalid)?;
    platform::completed(text, env).ok_or_else(|| {
        format!("RELEASE_NODE has no host, and this host has no full name to add · {NAME_FIX}")
    })
}

fn cookie(env: &Env) -> Result<Cookie, String> {
    let found = platform::env_cookie(env)
        .map_err(|why| format!("{why} · {COOKIE_FIX}"))?
        .ok_or_else(|| format!("RELEASE_COOKIE is not set · {COOKIE_FIX}"))?;
    if let Some(stray) = stray_characters(&found.secret_cookie) {
        tracing::warn!("bad cookie: {stray} · RELEASE_COOKIE · {}", stray.cure());
    }
    Ok(found.secret_cookie)
}

/// Characters that get into a cookie by mistake, so that it differs from that of the peers.
fn stray_characters(cookie: &Cookie) -> Option<Weakness> {
    use Weakness::{Blank, CarriageReturn, Quotes, Tab, TrailingNewline};
    let mut all = Weakness::of(cookie).into_iter();
    all.find(|it| matches!(it, TrailingNewline | Quotes | CarriageReturn | Tab | Blank))
}

const NAME_FIX: &str = "set it to a name like rust@10.0.0.5, without quotes";

const COOKIE_FIX: &str = "set it to the cookie of the cluster";

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt as _;
    use std::time::Duration;

    use trunkline_node::Target;

    use super::*;

    /// Valid variables, and then `changes`.
    fn env(changes: &[(&str, &str)]) -> Env {
        let valid = [
            ("RELEASE_NODE", "rust@127.0.0.1"),
            ("RELEASE_COOKIE", "hush"),
        ];
        let env: Env = valid.iter().chain(changes).copied().collect();
        env.with_root("/nowhere")
    }

    #[test]
    fn whole_name_is_used_without_the_white_space_around_it() {
        for form in ["", "name", "sname"] {
            for text in ["a@10.0.0.5", "a@10.0.0.5\n", " a@10.0.0.5\r\n"] {
                let env = env(&[("RELEASE_NODE", text), ("RELEASE_DISTRIBUTION", form)]);
                assert_eq!(name(&env).unwrap().as_str(), "a@10.0.0.5");
            }
        }
    }

    #[test]
    fn name_without_a_host_gets_that_of_this_host() {
        let short = name(&env(&[("RELEASE_NODE", "rust\n")])).unwrap();
        assert_eq!(short.alive(), "rust");
        assert!(platform::is_own_name(short.host()) && !short.host().contains('.'));

        // Without the system's files, only a host name with a dot gives a domain.
        let long = env(&[("RELEASE_NODE", "rust"), ("RELEASE_DISTRIBUTION", "name")]);
        match name(&long) {
            Ok(long) => assert!(long.as_str().starts_with(&format!("{short}.")), "{long}"),
            Err(why) => assert!(why.starts_with("RELEASE_NODE has no host"), "{why}"),
        }
    }

    #[test]
    fn error_names_the_variable_and_the_fix_and_never_the_cookie() {
        let long = "hush".repeat(64);
        let cases: [(_, &[u8], _); 12] = [
            ("RELEASE_NODE", b"", "is not set"),
            ("RELEASE_NODE", b"\n", "is not set"),
            ("RELEASE_NODE", b"\"a@h\"", "'\"' cannot be"),
            ("RELEASE_NODE", b"'a'", "'\\'' cannot be"),
            ("RELEASE_NODE", b"a@", "after the @ is empty"),
            ("RELEASE_NODE", b"a@$(POD_IP)", "'$' cannot be"),
            ("RELEASE_NODE", b"a@h\xff", "cannot be"),
            ("RELEASE_NODE", b"a@h RELEASE_COOKIE=hush", "' ' cannot be"),
            ("RELEASE_DISTRIBUTION", b"none", "name or sname"),
            ("RELEASE_DISTRIBUTION", b"name hush", "name or sname"),
            ("RELEASE_COOKIE", b"", "is not set"),
            ("RELEASE_COOKIE", long.as_bytes(), "longer than 255"),
        ];

        for (variable, value, cause) in cases {
            let mut env = env(&[]);
            env.set(variable, OsStr::from_bytes(value));
            let error = builder(&env).unwrap_err().to_string();
            for part in [variable, cause, " · set "] {
                assert!(error.contains(part), "{part}: {error}");
            }
            assert!(!error.contains("hush"), "{error}");
        }

        for variable in ["RELEASE_NODE", "RELEASE_COOKIE"] {
            let mut env = env(&[]);
            env.remove(variable);
            let error = builder(&env).unwrap_err().to_string();
            assert!(error.starts_with(&format!("{variable} is not set")));
        }
    }

    #[test]
    fn only_stray_characters_in_the_cookie_cause_a_warning() {
        for (secret, expected) in [
            ("secret", None),
            ("it's", None),
            ("hush\n", Some(Weakness::TrailingNewline)),
            ("hush\r", Some(Weakness::CarriageReturn)),
            ("'hush'", Some(Weakness::Quotes)),
            ("hush ", Some(Weakness::Blank)),
        ] {
            assert_eq!(stray_characters(&Cookie::new(secret).unwrap()), expected);
        }
    }

    #[tokio::test]
    async fn node_has_the_name_and_every_byte_of_the_cookie() {
        for secret in ["hush", "hush\n", "\"hush\""] {
            let builder = builder(&env(&[("RELEASE_COOKIE", secret)])).unwrap();
            assert!(!format!("{builder:?}").contains("hush"));
            let node = builder.without_epmd(0).start().await.unwrap();
            assert_eq!(node.name().as_str(), "rust@127.0.0.1");

            let peer = trunkline_node::Node::builder("peer@127.0.0.1".parse().unwrap());
            let peer = peer.cookie(Cookie::new(secret).unwrap()).epmd(None);
            let peer = peer.connect_timeout(Duration::from_secs(60));
            let target = Target::new(node.name().clone()).on_port(node.core().port().unwrap());
            peer.start().await.unwrap().connect(&target).await.unwrap();
        }
    }
}
