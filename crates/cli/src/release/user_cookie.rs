//! The cookie of a node that reads no `RELEASE_COOKIE`, such as bare `erl` or a Gleam shipment. It
//! takes the cookie from an argument, which `ps` shows, or from the user's file.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use trunkline_agent::identity::cookie::of_user;
use trunkline_discovery::platform::{CookieSource, Env, FoundCookie};

/// CMD may be a script that passes the cookie itself, so no fault here stops it.
const UNLESS: &str = "unless CMD passes it with -setcookie";

/// Creates the user's file with this cookie, where `erl` would create it with a random one. A file
/// that exists stays as it is.
pub(crate) fn provide(cookie: &FoundCookie, env: &Env) {
    let source = &cookie.source;
    if matches!(source, CookieSource::Command(_)) {
        return;
    }

    if let Some(own) = of_user(env) {
        if own.secret_cookie != cookie.secret_cookie {
            tracing::warn!(
                "erl reads its own file and will not use the cookie in {source} · {} · \
                 write the same one there, with mode 0400, {UNLESS}",
                own.source
            );
        }
        return;
    }

    let secret = cookie.secret_cookie.expose();
    // `check_cookie/2` in OTP's `auth.erl` refuses a file with other characters.
    if !secret.iter().all(|byte| (b' '..=b'~').contains(byte)) {
        tracing::warn!(
            "erl will invent a cookie, because its file can't hold one with a line end or a character \
             outside ASCII · {source} · remove such characters, {UNLESS}"
        );
        return;
    }

    let Some(path) = path(env) else {
        tracing::warn!(
            "erl can't start without a folder for .erlang.cookie · HOME · \
             set it to a folder that this user can write, {UNLESS}"
        );
        return;
    };
    let shown = path.display();
    match create(&path, secret) {
        Ok(()) => {
            tracing::info!("wrote the cookie in {source} to the file that erl reads · {shown}")
        }
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => tracing::warn!(
            "erl can't start with this HOME, because its cookie file is empty or can't be read · \
             {shown} · delete that file, {UNLESS}"
        ),
        Err(error) => tracing::warn!(
            "erl can't start with this HOME, because its cookie file can't be written: {error} · {shown} · \
             set HOME to a folder that this user can write, {UNLESS}"
        ),
    }
}

/// As in `read_cookie/0` of OTP's `auth.erl`.
fn path(env: &Env) -> Option<PathBuf> {
    let in_folder = |variable, file| Some(env.path(variable)?.join(file));
    in_folder("HOME", ".erlang.cookie")
        .or_else(|| in_folder("XDG_CONFIG_HOME", "erlang/.erlang.cookie"))
}

/// The file stays writable, because a start script may write it too.
fn create(path: &Path, secret: &[u8]) -> io::Result<()> {
    let mut options = OpenOptions::new();
    let mut file = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    // The disk may be full, and an empty file would stop each later start.
    file.write_all(secret).inspect_err(|_| {
        fs::remove_file(path).ok();
    })
}
