//! The daemon of Tailscale, and Tailscale's API, as their source and documentation describe them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::fixture;
use super::http_server::{Reply, Request, ok, status};

/// Answers `/localapi/v0/status` with `state`. Like the daemon, refuses what a web page could send.
pub fn daemon(request: &Request, state: &str) -> Reply {
    let from_page = ["origin", "referer"]
        .iter()
        .find_map(|name| request.header(name));
    if from_page.is_some() || request.header("host") != Some("local-tailscaled.sock") {
        return status(403, "invalid localapi request");
    }
    match request.target.as_str() {
        "/localapi/v0/status" => {
            let running = "\"BackendState\": \"Running\"";
            let state = format!("\"BackendState\": \"{state}\"");
            ok(fixture("tailscale/status.json").replace(running, &state))
        }
        _ => status(404, "404 page not found"),
    }
}

/// A daemon with `--tun=userspace-networking`: `Status.TUN` in Tailscale's
/// `ipn/ipnstate/ipnstate.go`.
pub fn userspace_daemon(_: &Request) -> Reply {
    ok(fixture("tailscale/status.json").replace("\"TUN\": true", "\"TUN\": false"))
}

/// Lists the devices of the tailnet of a token. `secret` is that of an OAuth client with the id
/// `k7`.
pub fn api(request: &Request, tailnet: &str, token: &str, secret: &str) -> Reply {
    let authorization = request.header("authorization").unwrap_or_default();
    let devices = format!("/api/v2/tailnet/{tailnet}/devices");
    match request.target.as_str() {
        "/api/v2/oauth/token" => {
            let login = BASE64.encode(format!("k7:{secret}"));
            assert_eq!(authorization, format!("Basic {login}"));
            assert_eq!(request.body, "grant_type=client_credentials");
            let form = request.header("content-type");
            assert_eq!(form, Some("application/x-www-form-urlencoded"));
            ok(format!(
                r#"{{"access_token":"{token}","token_type":"Bearer","expires_in":3600,"scope":"devices:core:read"}}"#
            ))
        }
        target if target != devices => status(404, r#"{"message":"tailnet not found"}"#),
        _ if authorization != format!("Bearer {token}") => {
            status(401, r#"{"message":"API token invalid"}"#)
        }
        _ => ok(fixture("tailscale/devices.json")),
    }
}
