//! Finds the engine as Docker's own client does: `DOCKER_HOST`, `DOCKER_TLS_VERIFY` and
//! `DOCKER_CERT_PATH`.

use std::path::{Path, PathBuf};

use reqwest::Url;

use super::engine::Engine;
use crate::config::{BuildCx, ConfigError, without_secrets};
use crate::env::Env;
use crate::http::{self, Client, Identity, Route};
use crate::kit::client;
use crate::kit::options::{options, takes};
use crate::kit::proxy::{PROXY, ProxyOption};
use crate::short_file;

options! {
    /// How a topology reaches the engine.
    pub(super) struct Host {
        /// where the engine is; by default DOCKER_HOST, else unix:///var/run/docker.sock
        docker_host: Option<String> = takes(ALLOWED).example(r#""unix:///run/podman/podman.sock""#),
        /// the certificates for an engine behind TCP; by default DOCKER_CERT_PATH, and ~/.docker
        /// with DOCKER_TLS_VERIFY
        docker_cert_path: Option<PathBuf> = takes("a folder with ca.pem, cert.pem and key.pem")
            .example(r#""/etc/trunkline/docker""#),
        /// the proxy for an engine behind TCP; by default none
        proxy: ProxyOption = PROXY,
    }
}

const ALLOWED: &str = "unix:///PATH, tcp://HOST:PORT, or an address with https";
const DEFAULT: &str = "unix:///var/run/docker.sock";

/// Creates the client. The options take precedence over the environment.
pub(super) fn engine(path: &str, given: &Host, cx: &BuildCx) -> Result<Engine, ConfigError> {
    let host = given.docker_host.as_deref();
    let text = host.or_else(|| cx.env.text("DOCKER_HOST"));
    let text = text.unwrap_or(DEFAULT);
    let folder = given.docker_cert_path.clone().or_else(|| folder(&cx.env));
    let (url, unix_socket) = parse(text, folder.is_some()).map_err(|why| match host {
        Some(_) => {
            let allowed = format!("{ALLOWED}: {why}");
            ConfigError::bad_value(path, "docker_host", &format!("{text:?}"), &allowed)
        }
        None => {
            let text = without_secrets(&format!("{text:?}"));
            let what = format!("DOCKER_HOST = {text} can't be used: {why}");
            ConfigError::new(path, Some("docker_host"), what, "set docker_host").elsewhere()
        }
    })?;

    let mut options = http::Options {
        plain: url.scheme() == "http",
        unix_socket,
        max_body: client::UNPAGED_BODY,
        ..client::settings(cx)
    };
    let unusable = |why: String| {
        let what = format!("the certificates for the engine can't be used: {why}");
        let cure = "give docker_cert_path the files that `docker` uses";
        ConfigError::new(path, Some("docker_cert_path"), what, cure).elsewhere()
    };
    if let Some(folder) = folder.filter(|_| !options.plain) {
        let pem = |name| read(&folder.join(name)).map_err(unusable);
        options.ca_pem = Some(pem("ca.pem")?);
        let identity = Identity::from_pem(&pem("cert.pem")?, &pem("key.pem")?);
        options.identity = Some(identity.map_err(unusable)?);
    }

    let route = Route::through(given.proxy.named(path)?);
    // The proxy may have https.
    options.plain &= route.proxy.is_none();
    let client = Client::routed(options, route).map_err(|error| unusable(error.to_string()))?;
    Ok(Engine { client, url })
}

/// The folder with certificates. If there is one, TCP means TLS.
fn folder(env: &Env) -> Option<PathBuf> {
    let own = || {
        let home = env.path("HOME")?;
        env.get("DOCKER_TLS_VERIFY").map(|_| home.join(".docker"))
    };
    env.path("DOCKER_CERT_PATH").map(Into::into).or_else(own)
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    let read = short_file::read(path, client::MAX_PEM);
    let read = read.map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(read.secret_bytes.to_vec())
}

/// The address of the API, and the unix socket where it is. The error is one clause.
fn parse(text: &str, tls: bool) -> Result<(Url, Option<PathBuf>), String> {
    let (scheme, rest) = text.split_once("://").unwrap_or(("tcp", text));
    match scheme {
        "unix" if rest.starts_with('/') => {
            // The name in the header `Host`.
            Ok((http::parse_url("http://docker")?, Some(rest.into())))
        }
        "unix" => Err("the path of the socket begins with a slash".into()),
        "http" | "https" => Ok((http::parse_url(text)?, None)),
        "tcp" => {
            let (scheme, port) = if tls { ("https", 2376) } else { ("http", 2375) };
            let mut url = http::parse_url(&format!("{scheme}://{rest}"))?;
            // An address with http hides the port 80.
            let has_port = Url::parse(&format!("tcp://{rest}")).is_ok_and(|it| it.port().is_some());
            if !has_port {
                url.set_port(Some(port)).expect("there is a host");
            }
            Ok((url, None))
        }
        "ssh" => Err("only the command `docker` speaks ssh: forward the socket with ssh -L".into()),
        _ => Err(format!("{scheme} is not a supported scheme")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn docker_host_is_read_as_docker_reads_it() {
        let read = |text: &str, tls: bool| {
            parse(text, tls).map(|(url, socket)| match socket {
                Some(path) => path.display().to_string(),
                None => url.to_string(),
            })
        };

        for (text, tls, found) in [
            (DEFAULT, true, "/var/run/docker.sock"),
            ("tcp://10.0.0.5", false, "http://10.0.0.5:2375/"),
            ("tcp://10.0.0.5", true, "https://10.0.0.5:2376/"),
            ("tcp://10.0.0.5:80", false, "http://10.0.0.5/"),
            (
                "tcp://[fd00::5]:2377/docker",
                true,
                "https://[fd00::5]:2377/docker",
            ),
            ("engine:2375", false, "http://engine:2375/"),
            ("https://engine", false, "https://engine/"),
        ] {
            assert_eq!(read(text, tls).as_deref(), Ok(found), "{text}");
        }

        for (text, why) in [
            ("ssh://me@engine", "forward the socket"),
            ("unix://docker.sock", "begins with a slash"),
            ("npipe:////./pipe/docker_engine", "npipe is not a supported"),
            ("tcp://", "empty host"),
            ("tcp://me:sesame@engine", "user and password"),
        ] {
            let error = read(text, false).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
