//! What each option sets in a [`Role`].

use std::path::PathBuf;

use rustls::{SupportedProtocolVersion, version};
use trunkline_etf::{Atom, Term, View};

use super::{HostCheck, Refusal, Role};

/// Options for OTP's own implementation, and those whose effect is the default here.
#[rustfmt::skip]
const WITHOUT_EFFECT: &[&str] = &[
    "alpn_advertised_protocols", "alpn_preferred_protocols", "beast_mitigation",
    "certificate_authorities", "client_renegotiation", "cookie", "eccs", "erl_dist", "fallback",
    "hibernate_after", "honor_cipher_order", "honor_ecc_order", "keep_secrets", "key_update_at",
    "ktls", "log_alert", "log_level", "max_handshake_size", "middlebox_comp_mode",
    "padding_check", "protocol", "receiver_spawn_opts", "renegotiate_at", "reuse_session",
    "reuse_sessions", "secure_renegotiate", "sender_spawn_opts", "session_tickets", "use_ticket",
];

/// Options that `ssl` passes on to the socket, from the manuals of `gen_tcp` and `inet` in OTP 28.
#[rustfmt::skip]
const SOCKET: &[&str] = &[
    "active", "backlog", "binary", "bind_to_device", "buffer", "debug", "delay_send", "deliver",
    "dontroute", "exclusiveaddruse", "exit_on_close", "fd", "header", "high_msgq_watermark",
    "high_watermark", "ifaddr", "inet", "inet6", "inet_backend", "ip", "ipv6_v6only", "keepalive",
    "keepcnt", "keepidle", "keepintvl", "line_delimiter", "linger", "list", "low_msgq_watermark",
    "low_watermark", "mode", "netns", "nodelay", "nopush", "packet", "packet_size", "port",
    "priority", "raw", "read_ahead", "recbuf", "recvtclass", "recvtos", "recvttl", "reuseaddr",
    "reuseport", "reuseport_lb", "send_timeout", "send_timeout_close", "show_econnreset",
    "sndbuf", "tclass", "tcp_module", "tos", "ttl", "user_timeout",
];

/// Options that would narrow what rustls offers. Those of OCSP mean nothing without stapling.
#[rustfmt::skip]
pub(super) const UNUSED: &[&str] = &[
    "dh", "dhfile", "early_data", "max_fragment_length", "ocsp_nonce", "ocsp_responder_certs",
    "signature_algs", "signature_algs_cert", "supported_groups",
];

/// Sets one option. The error says why it can't be followed.
pub(super) fn set(role: &mut Role, name: &str, value: &Term) -> Result<(), Refusal> {
    let atom = value.as_atom().map_or("", Atom::as_str);
    match name {
        "cacertfile" => role.cacertfile = Some(path(value)?),
        "certfile" => role.certfile = Some(path(value)?),
        "keyfile" => role.keyfile = Some(path(value)?),
        "certs_keys" => certs_keys(role, value)?,
        "verify" => role.verify = Some(either(value, "verify_peer", "verify_none")?),
        "fail_if_no_peer_cert" => role.fail_if_no_peer_cert = either(value, "true", "false")?,
        "server_name_indication" if atom == "undefined" => {}
        "server_name_indication" if atom == "disable" => role.host = HostCheck::Off,
        "server_name_indication" => {
            let name = text(value).ok_or_else(|| not("a name or disable"))?;
            role.host = HostCheck::Name(name);
        }
        "versions" => role.versions = versions(value)?,
        "ciphers" => role.ciphers = ciphers(value).map_err(Refusal::unfollowed)?,
        "verify_fun" => role.verify_client = verify_fun(value).map_err(Refusal::unfollowed)?,
        "depth" => {
            let depth = value.as_i64().and_then(|depth| u8::try_from(depth).ok());
            let depth = depth.ok_or_else(|| not("a number from 0 to 255"))?;
            role.depth = Some(depth.into());
        }
        "crl_check" | "ocsp_stapling" if atom == "false" => {}
        "stapling" if atom == "no_staple" => {}
        "password" | "sni_hosts" if text(value).is_some_and(|text| text.is_empty()) => {}
        "password" => {
            return Err(Refusal::unfollowed(
                "encrypted keys are not supported; remove the password (openssl pkey -in … -out \
                 …) and protect the file with chmod 600",
            ));
        }
        "crl_check" | "stapling" | "ocsp_stapling" => {
            return Err(Refusal::unfollowed(
                "revocation checks are not supported, and ignoring the \
                        option would trust revoked certificates",
            ));
        }
        "crl_cache" | "partial_chain" | "customize_hostname_check" | "sni_fun" | "sni_hosts" => {
            let why = "not supported, and ignoring it would change which certificates are trusted";
            return Err(Refusal::unfollowed(why));
        }
        "cert" | "key" | "cacerts" => {
            return Err(Refusal::unfollowed(
                "name a PEM file instead (certfile, keyfile, cacertfile)",
            ));
        }
        _ if [WITHOUT_EFFECT, SOCKET, UNUSED]
            .iter()
            .any(|it| it.contains(&name)) => {}
        _ => return Err("unknown option".to_owned().into()),
    }
    Ok(())
}

fn not(wanted: &str) -> String {
    format!("the value is not {wanted}")
}

fn path(value: &Term) -> Result<PathBuf, String> {
    let path = text(value).ok_or_else(|| not("a path"))?;
    Ok(path.into())
}

fn either(value: &Term, yes: &str, no: &str) -> Result<bool, String> {
    match value.as_atom().map(Atom::as_str) {
        Some(atom) if atom == yes => Ok(true),
        Some(atom) if atom == no => Ok(false),
        _ => Err(not(&format!("{yes} or {no}"))),
    }
}

/// `[#{certfile => …, keyfile => …}, …]`: the first one is used.
fn certs_keys(role: &mut Role, value: &Term) -> Result<(), Refusal> {
    let first = value.as_list().and_then(|list| list.first()?.as_map());
    let first = first.ok_or_else(|| not("a list of maps"))?;
    for (key, value) in first.iter() {
        match key.as_atom().map(Atom::as_str) {
            Some("certfile") => role.certfile = Some(path(value)?),
            Some("keyfile") => role.keyfile = Some(path(value)?),
            _ => {
                let why = format!("{key} is not supported: set certfile and keyfile");
                return Err(Refusal::unfollowed(why));
            }
        }
    }
    Ok(())
}

fn versions(value: &Term) -> Result<Vec<&'static SupportedProtocolVersion>, String> {
    let names = value.as_list().unwrap_or_default().iter();
    let known = names.filter_map(|name| match name.as_atom()?.as_str() {
        "tlsv1.2" => Some(&version::TLS12),
        "tlsv1.3" => Some(&version::TLS13),
        _ => None,
    });
    let known: Vec<_> = known.collect();
    if known.is_empty() {
        return Err("only 'tlsv1.2' and 'tlsv1.3' are supported".to_owned());
    }
    Ok(known)
}

/// `"NAME:NAME"` or `["NAME", "NAME"]`.
fn ciphers(value: &Term) -> Result<Vec<String>, String> {
    let mut names: Vec<String> = match text(value) {
        Some(names) => names.split(':').map(str::to_owned).collect(),
        None => {
            let names = value.as_list().unwrap_or_default().iter();
            names.filter_map(text).collect()
        }
    };
    names.retain(|name| !name.is_empty());
    if names.is_empty() {
        return Err("cipher suites must be given by name, as strings".to_owned());
    }
    Ok(names)
}

/// `{fun inet_tls_dist:verify_client/3, _}` or `{inet_tls_dist, verify_client, _}`.
fn verify_fun(value: &Term) -> Result<bool, String> {
    let named = match value.as_tuple() {
        Some([fun, _]) => match fun.view() {
            View::Export(fun) => Some((&fun.module, &fun.function)),
            _ => None,
        },
        Some([module, name, _]) => module.as_atom().zip(name.as_atom()),
        _ => None,
    };
    match named {
        Some((module, name)) if *module == "inet_tls_dist" && *name == "verify_client" => Ok(true),
        _ => Err(
            "only inet_tls_dist:verify_client/3 is supported, because Erlang code cannot run here"
                .to_owned(),
        ),
    }
}

/// A string, or a binary of UTF-8 or Latin-1.
fn text(term: &Term) -> Option<String> {
    if term.as_atom().is_some() {
        return None;
    }
    let latin1 = || Some(term.as_binary()?.iter().copied().map(char::from).collect());
    term.to_text().or_else(latin1)
}
