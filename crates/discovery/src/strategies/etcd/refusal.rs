//! Why etcd refuses a request. The texts are those of `api/v3rpc/rpctypes/error.go` in its source.

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::DiscoverError;
use crate::http::Reply;
use crate::kit::status::Advice;

/// Whether a new login helps. Every change of a user or a role makes all JWT tokens old.
pub(super) fn is_stale_login(reason: &str) -> bool {
    reason.contains("revision of auth store is old") || reason.contains("invalid auth token")
}

/// The answer in `reply`, or an error with etcd's own reason.
pub(super) fn read<T: DeserializeOwned>(reply: &Reply) -> Result<T, DiscoverError> {
    let status = match reply.status {
        200 => match reply.json::<FailedStream>() {
            Ok(failed) => failed.error.http_code.unwrap_or(500),
            Err(_) => return reply.json(),
        },
        status => status,
    };
    let mut error = ADVICE.refused_as(status, reply);
    if let DiscoverError::Status { what, cure, .. } = &mut error
        && let Some((_, fix)) = FIXES.iter().find(|(reason, _)| what.contains(*reason))
    {
        *cure = (*fix).into();
    }
    Err(error)
}

/// A method that streams its answers can fail after it has sent the status 200.
#[derive(Deserialize)]
struct FailedStream {
    error: StreamError,
}

#[derive(Deserialize)]
struct StreamError {
    http_code: Option<u16>,
}

const ADVICE: Advice<'_> = Advice {
    url_key: "etcd_nodes",
    fixes: &[
        (400, "check username and password"),
        (401, "check username and password"),
        (
            403,
            "give the user the right to read and write the keys below directory",
        ),
        (404, "etcd 3.4 or newer is needed; check etcd_nodes"),
        (500, "retrying; see etcd's log"),
    ],
};

/// Reasons for which the fix of their status is wrong.
const FIXES: &[(&str, &str)] = &[
    (
        "database space exceeded",
        "compact and defragment etcd, then run etcdctl alarm disarm",
    ),
    ("authentication is not enabled", "remove password"),
    // From `server/embed/serve.go`, as plain text.
    (
        "CommonName of client",
        "use a client certificate without a common name, and set username and password",
    ),
];
