//! The user's file for a relx release whose start script mentions a cookie.
//!
//! The script's text doesn't tell whether it passes one. If it doesn't, the node needs the file, or
//! it invents a cookie and joins no peer. If it does, the node never reads the file, so nothing about
//! the file may stop or delay the start, draw a warning, or keep another application out of the home.

use std::io;

use trunkline_agent::identity::cookie::of_user;
use trunkline_discovery::platform::{Env, FoundCookie};

use super::{
    Candidate, NAME, create, fits_file, log_creation, open_folder, path, script, try_lock,
};

/// Creates a missing file unless the shell `code` writes it, and renews the file of `exec` unless a
/// node uses it.
pub(crate) fn offer(cookie: &FoundCookie, code: &str, env: &Env) {
    if cookie.source.is_set_by_node() || !fits_file(cookie) {
        return;
    }
    // Another `exec` that has its turn is about to write the file for its own node.
    let Some(_turn) = open_folder(env).filter(try_lock) else {
        return;
    };
    if let Err(error) = write(cookie, code, env) {
        tracing::debug!("cannot write {NAME}, which CMD may not need: {error}");
    }
}

fn write(cookie: &FoundCookie, code: &str, env: &Env) -> io::Result<()> {
    if let Some(marked) = Candidate::marked(env) {
        let is_stale = marked.found.secret_cookie != cookie.secret_cookie;
        return if is_stale && try_lock(&marked.file) {
            marked.overwrite(cookie)
        } else {
            marked.close_to_others()
        };
    }

    let is_needed = of_user(env).is_none() && !script::writes_file(code, env);
    match path(env) {
        Some(path) if is_needed => create(&path, cookie).inspect(|()| log_creation(&path, cookie)),
        _ => Ok(()),
    }
}
