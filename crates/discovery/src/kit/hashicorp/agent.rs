//! How the agent of Consul or Nomad is reached. Where an option is absent, the variable of the
//! product's own command is used: see `api/api.go` in each product's source.

use std::fs;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use reqwest::Url;
use reqwest::header::{AUTHORIZATION, HeaderName};

use super::Product;
use crate::config::{BuildCx, ConfigError, Renewable, Secret, SecretText};
use crate::env::Env;
use crate::http::{self, Client, Reply, Request, Route, TlsName};
use crate::kit::client;
use crate::kit::options::{Declaration, options, takes};
use crate::kit::own_server::{ENCRYPT, ServerOptions, check_secret, identity_in};
use crate::text::decode_pem;
use crate::{DiscoverError, short_file};

pub(crate) const BASE_URL: Declaration = takes("an address with http or https, or unix:///PATH");
const HOST_NAME: &str = "a host name";

options! {
    /// The client's options.
    pub(crate) struct AgentOptions {
        server: ServerOptions,
        /// the name in the server's certificate; by default the host in base_url
        tls_server_name: Option<String> = takes(HOST_NAME).not_empty().example(r#""localhost""#),
    }
}

/// The names that a product gives to the same things.
struct Names {
    default_address: &'static str,
    token_header: &'static str,
    address: &'static str,
    /// The variable that switches to https.
    use_tls: Option<&'static str>,
    token: &'static str,
    token_file: Option<&'static str>,
    basic_login: &'static str,
    ca_file: &'static str,
    ca_folder: &'static str,
    certificate: &'static str,
    secret_key: &'static str,
    server_name: &'static str,
    /// Parameters of every request, each with its variable.
    scope: &'static [(&'static str, &'static str)],
}

const CONSUL: Names = Names {
    default_address: "localhost:8500",
    token_header: "x-consul-token",
    address: "CONSUL_HTTP_ADDR",
    use_tls: Some("CONSUL_HTTP_SSL"),
    token: "CONSUL_HTTP_TOKEN",
    token_file: Some("CONSUL_HTTP_TOKEN_FILE"),
    basic_login: "CONSUL_HTTP_AUTH",
    ca_file: "CONSUL_CACERT",
    ca_folder: "CONSUL_CAPATH",
    certificate: "CONSUL_CLIENT_CERT",
    secret_key: "CONSUL_CLIENT_KEY",
    server_name: "CONSUL_TLS_SERVER_NAME",
    scope: &[
        ("ns", "CONSUL_NAMESPACE"),
        ("partition", "CONSUL_PARTITION"),
    ],
};

const NOMAD: Names = Names {
    default_address: "localhost:4646",
    token_header: "x-nomad-token",
    address: "NOMAD_ADDR",
    use_tls: None,
    token: "NOMAD_TOKEN",
    token_file: None,
    basic_login: "NOMAD_HTTP_AUTH",
    ca_file: "NOMAD_CACERT",
    ca_folder: "NOMAD_CAPATH",
    certificate: "NOMAD_CLIENT_CERT",
    secret_key: "NOMAD_CLIENT_KEY",
    server_name: "NOMAD_TLS_SERVER_NAME",
    scope: &[("region", "NOMAD_REGION")],
};

/// An agent, and the credentials for it.
pub(crate) struct Agent {
    pub(crate) base: Url,
    client: Client,
    token_header: HeaderName,
    token: Option<Renewable>,
    /// `Authorization`, for a reverse proxy in front of the agent.
    basic_login: Option<SecretText>,
    /// The variable whose token is not sent, because it would be readable on its way.
    withheld: Option<&'static str>,
    /// Whether the server answers a caller without the permission with an empty list, as Consul
    /// does.
    hides_entries: bool,
    scope: Vec<(&'static str, String)>,
}

impl Agent {
    /// From the options `base_url` and `access_token`.
    pub(crate) fn new(
        product: Product,
        base_url: Option<&str>,
        access_token: Option<&Secret>,
        options: &AgentOptions,
        path: &str,
        cx: &BuildCx,
    ) -> Result<Self, ConfigError> {
        let env = &cx.env;
        let names = match product {
            Product::Consul => &CONSUL,
            Product::Nomad => &NOMAD,
        };
        let (base, socket) = names.address(base_url, path, env)?;
        let is_other = socket.is_none() && names.are_for_another_server(&base, path, env);
        let client = names.client(&base, socket, options, path, cx)?;

        // A variable may be meant for another program, so it makes no configuration wrong.
        let is_private = client.may_send_secret(&base);
        let (token, withheld) = match (access_token, names.token(env).filter(|_| !is_other)) {
            (Some(secret), _) => {
                check_secret(&client, path, "base_url", &base)?;
                let token = secret.renewable_token(env, path, "access_token")?;
                (Some(token), None)
            }
            (None, Some((name, secret))) if is_private => {
                let token = secret.renewable_token(env, path, &format!("${name}"));
                let token = token.map_err(|it| of_variable(path, "access_token", name, it.what()));
                (Some(token?), None)
            }
            (None, found) => (None, found.map(|(name, _)| name)),
        };
        let login = env
            .text(names.basic_login)
            .filter(|_| is_private && !is_other);

        let value = |&(parameter, name): &(&'static str, &str)| {
            Some((parameter, env.text(name)?.to_owned()))
        };
        // `base_url` may name another region than the one that Nomad gives every task.
        let scope = names.scope.iter().filter(|_| base_url.is_none());

        Ok(Self {
            base,
            client,
            token_header: HeaderName::from_static(names.token_header),
            token,
            basic_login: login.map(basic),
            withheld,
            hides_entries: matches!(product, Product::Consul),
            scope: scope.filter_map(value).collect(),
        })
    }

    pub(crate) fn token(&self) -> Option<SecretText> {
        self.token.as_ref().map(Renewable::current)
    }

    /// Sends `request` with the credentials.
    pub(crate) async fn send(&self, mut request: Request) -> Result<Reply, DiscoverError> {
        for (name, value) in &self.scope {
            request = request.parameter(name, value);
        }
        if let Some(token) = self.token() {
            request = request.secret_header(self.token_header.clone(), &token)?;
        }
        if let Some(login) = &self.basic_login {
            request = request.secret_header(AUTHORIZATION, login)?;
        }
        let reply = self.client.send(request).await?;
        let is_hidden = self.hides_entries && reply.text() == Some("[]");
        match self.withheld {
            Some(name) if reply.status == 403 || is_hidden => {
                let from = reply.from();
                let what = format!(
                    "{from} shows nothing without a token, and ${name} is not sent over plain http"
                );
                let cure = ENCRYPT.into();
                Err(DiscoverError::NotReady { what, cure })
            }
            _ => Ok(reply),
        }
    }
}

impl Names {
    /// The API's address, and the unix socket where it is.
    fn address(
        &self,
        given: Option<&str>,
        path: &str,
        env: &Env,
    ) -> Result<(Url, Option<PathBuf>), ConfigError> {
        if let Some(text) = given {
            return parse_address(text).map_err(|why| {
                let allowed = format!("{}: {why}", BASE_URL.field.allowed);
                ConfigError::bad_value(path, "base_url", &format!("{text:?}"), &allowed)
            });
        }
        let text = env.text(self.address).unwrap_or(self.default_address);
        let use_tls = self.use_tls.and_then(|name| env.text(name));
        let use_tls = use_tls.is_some_and(|it| matches!(&*it.to_lowercase(), "1" | "t" | "true"));
        let text = text.trim();
        let text = match text.split_once("://").unwrap_or(("http", text)) {
            ("http", rest) if use_tls => format!("https://{rest}"),
            (scheme, rest) => format!("{scheme}://{rest}"),
        };
        parse_address(&text).map_err(|why| {
            let what = format!("${} is not an address: {why}", self.address);
            of_variable(path, "base_url", self.address, &what)
        })
    }

    /// Whether the variables name another server than `base`, which must not get their credentials.
    fn are_for_another_server(&self, base: &Url, path: &str, env: &Env) -> bool {
        let named = self.address(None, path, env);
        env.text(self.address).is_some() && named.is_ok_and(|(it, _)| it.origin() != base.origin())
    }

    /// The variable with the token, and the token's place.
    fn token(&self, env: &Env) -> Option<(&'static str, Secret)> {
        let in_file = |name| Some((name, Secret::File(env.path(name)?.into())));
        let is_set = env.get(self.token).is_some();
        let in_variable = is_set.then(|| (self.token, Secret::Env(self.token.into())));
        self.token_file.and_then(in_file).or(in_variable)
    }

    fn client(
        &self,
        base: &Url,
        unix_socket: Option<PathBuf>,
        options: &AgentOptions,
        path: &str,
        cx: &BuildCx,
    ) -> Result<Client, ConfigError> {
        let env = &cx.env;
        let files = &options.server.tls;
        let mut settings = http::Options {
            unix_socket,
            ..files.settings(path, cx)?
        };
        let mut route = options.server.route(path)?;

        let mut ca_variable = None;
        if base.scheme() == "https" {
            if settings.ca_file.is_none() {
                ca_variable = self.trust(&mut settings, path, env)?;
            }
            if let (None, Some(file)) = (&settings.identity, env.path(self.certificate)) {
                let secret_key = files.client_key_file.as_deref();
                let secret_key = secret_key.or_else(|| env.path(self.secret_key));
                let named_by = format!("${}", self.certificate);
                settings.identity = Some(identity_in(path, &named_by, file, secret_key)?);
            }
            self.name_server(&mut route, base, options, path, env)?;
        }

        Client::routed(settings, route).map_err(|error| match ca_variable {
            Some(name) => of_variable(path, "api_ca_file", name, &format!("${name}: {error}")),
            None => client::bad_ca(path, "api_ca_file", &error),
        })
    }

    /// Takes the CAs from a variable, and returns its name.
    fn trust(
        &self,
        settings: &mut http::Options,
        path: &str,
        env: &Env,
    ) -> Result<Option<&'static str>, ConfigError> {
        if let Some(file) = env.path(self.ca_file) {
            settings.ca_file = Some(file.into());
            return Ok(Some(self.ca_file));
        }
        let name = self.ca_folder;
        let Some(folder) = env.path(name) else {
            return Ok(None);
        };
        settings.ca_pem = Some(files_in(folder).map_err(|why| {
            let what = format!("${name}: {}: {why}", folder.display());
            of_variable(path, "api_ca_file", name, &what)
        })?);
        Ok(Some(name))
    }

    fn name_server(
        &self,
        route: &mut Route,
        base: &Url,
        options: &AgentOptions,
        path: &str,
        env: &Env,
    ) -> Result<(), ConfigError> {
        const KEY: &str = "tls_server_name";
        let given = options.tls_server_name.as_deref();
        let Some(name) = given.or_else(|| env.text(self.server_name)) else {
            return Ok(());
        };
        let wrong = || match given {
            Some(_) => ConfigError::bad_value(path, KEY, &format!("{name:?}"), HOST_NAME),
            None => {
                let what = format!("${} is not {HOST_NAME}", self.server_name);
                of_variable(path, KEY, self.server_name, &what)
            }
        };
        route.tls_name = Some(TlsName::new(name, base).ok_or_else(wrong)?);
        Ok(())
    }
}

fn parse_address(text: &str) -> Result<(Url, Option<PathBuf>), String> {
    match text.strip_prefix("unix://") {
        Some("") => Err("it has no path".into()),
        Some(socket) => Ok((http::parse_url("http://localhost")?, Some(socket.into()))),
        None => Ok((http::parse_url(text)?, None)),
    }
}

/// The error for the variable `name`, which stands in for the option `key`.
fn of_variable(path: &str, key: &str, name: &str, what: &str) -> ConfigError {
    let cure = format!("correct {name}, or set {key}");
    ConfigError::new(path, Some(key), what, cure).elsewhere()
}

/// The header for `USER` or `USER:PASSWORD`.
fn basic(login: &str) -> SecretText {
    let colon = if login.contains(':') { "" } else { ":" };
    SecretText::new(format!("Basic {}", BASE64.encode([login, colon].concat())))
}

/// The files of a folder, one after the other.
fn files_in(folder: &Path) -> std::io::Result<Vec<u8>> {
    let mut all = Vec::new();
    for entry in fs::read_dir(folder)? {
        let file = entry?.path();
        if file.is_file() {
            let pem = short_file::read(&file, client::MAX_PEM)?.secret_bytes;
            all.extend_from_slice(decode_pem(&pem).as_bytes());
            all.push(b'\n');
        }
    }
    Ok(all)
}
