//! A database's address in the forms of libpq and Ecto:
//! `postgres://USER:PASSWORD@HOST:PORT/DATABASE?…`.

use std::path::PathBuf;

use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde::de::value::{self, StrDeserializer};
use tokio_postgres::Config;
use tokio_postgres::config::Host;

use super::tls::{MODES, Mode};
use crate::clip::clip;
use crate::http;

const SCHEMES: [&str; 3] = ["postgres", "postgresql", "ecto"];

/// The options for which an address has a value, and `ssl` if it has `ssl=true`. An address with a
/// mistake has none.
pub fn options_in(text: &str) -> Vec<&'static str> {
    let url = Url::parse(text).unwrap_or_default();
    let login = &url.login;
    let options = [
        ("hostname", url.hosts.iter().any(|it| !it.0.is_empty())),
        ("port", url.has_port),
        (
            "username",
            login.get_user().is_some_and(|it| !it.is_empty()),
        ),
        ("password", login.get_password().is_some()),
        ("database", login.get_dbname().is_some()),
        ("ssl", url.has_ssl),
    ];
    let given = options.into_iter().filter(|(_, is_given)| *is_given);
    given.map(|(option, _)| option).collect()
}

/// What an address says. The default says nothing.
#[derive(Default)]
pub(super) struct Url {
    /// User, password, database, and what else is sent at the login.
    pub(super) login: Config,
    pub(super) hosts: Vec<(String, Option<u16>)>,
    /// Whether a port is written. The driver gives 5432 to a host without one.
    pub(super) has_port: bool,
    /// Whether it has Ecto's `ssl=true`.
    has_ssl: bool,
    pub(super) mode: Option<Mode>,
    pub(super) ca_file: Option<PathBuf>,
    /// The parameters `host` and `port`: lists that replace those before the path.
    host_parameter: Option<String>,
    port_parameter: Option<String>,
}

impl Url {
    /// The error is one clause that follows the option's name. It has no value from the text.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let parts = text.trim().split_once("://");
        let (_, rest) = parts
            .filter(|(scheme, _)| SCHEMES.contains(scheme))
            .ok_or("does not begin with postgres://, postgresql:// or ecto://")?;
        // As in Ecto, the last @ before the path ends the login. Some users' names have an @.
        let authority = rest.split('/').next().unwrap_or_default();
        let login = authority.rsplit_once('@').map(|(login, _)| login);
        let rest = rest.split_at(login.map_or(0, |login| login.len() + 1)).1;
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        if place.contains('@') {
            return Err("has an @ after a /: write a / in the password as %2F".into());
        }
        let mut url = Self::default();
        let query = url.take_parameters(query)?;
        let login = login.unwrap_or_default().replace('@', "%40");
        let config = format!("postgres://{login}@{place}?{query}").parse::<Config>();
        url.login = config.map_err(|error| format!("is an {}", http::chain(&error)))?;
        url.hosts = url.hosts()?;

        // An IPv6 address without a port ends with a bracket.
        let mut hosts = place.split('/').next().unwrap_or_default().split(',');
        url.has_port = url.port_parameter.is_some()
            || hosts.any(|host| host.contains(':') && !host.ends_with([']', ':']));
        Ok(url)
    }

    /// Reads the parameters for TLS and the hosts, and returns those that the driver reads.
    fn take_parameters(&mut self, query: &str) -> Result<String, String> {
        let mut kept = Vec::new();
        let mut ssl = None;
        let mut system = false;
        for pair in query.split('&') {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            let [key, value] = [key, value].map(|it| percent_decode_str(it).decode_utf8_lossy());
            let key = &*key;
            match (key, &*value) {
                ("sslmode", mode) => {
                    let mode = Mode::deserialize(StrDeserializer::<value::Error>::new(mode));
                    self.mode =
                        Some(mode.map_err(|_| format!("has an sslmode other than {MODES}"))?);
                }
                ("ssl", "true") => ssl = Some(Mode::VerifyFull),
                ("ssl", "false") => ssl = Some(Mode::Disable),
                ("sslrootcert", "system") => system = true,
                ("sslrootcert", path) if !path.is_empty() => self.ca_file = Some(path.into()),
                // Every server also takes the usual handshake.
                ("sslnegotiation" | "sslsni" | "sslcompression", _) => {}
                ("gssencmode", "disable" | "prefer") => {}
                ("gssencmode", _) => {
                    return Err("has a gssencmode other than disable or prefer: GSSAPI encryption is not supported".into());
                }
                ("host", list) => self.host_parameter = Some(list.into()),
                ("port", list) => self.port_parameter = Some(list.into()),
                ("user" | "password" | "dbname", _) => kept.push(pair),
                ("options" | "channel_binding", _) => kept.push(pair),
                _ if key.starts_with("ssl") || UNSUPPORTED.contains(&key) => {
                    return Err(format!(
                        "has the parameter {}, which is not supported",
                        clip(key)
                    ));
                }
                // Ecto takes any option of a repository here, such as `pool_size`.
                _ => {}
            }
        }

        // Ecto ignores `sslmode`, so an address may have both. The stricter one is used.
        self.mode = self.mode.max(ssl);
        self.has_ssl = ssl == Some(Mode::VerifyFull);
        if system && *self.mode.get_or_insert(Mode::VerifyFull) != Mode::VerifyFull {
            return Err("has sslrootcert=system, which needs sslmode=verify-full".into());
        }
        Ok(kept.join("&"))
    }

    /// As in libpq, there is one port for all hosts or one for each. An empty host is the default.
    fn hosts(&self) -> Result<Vec<(String, Option<u16>)>, String> {
        let name = |host: &Host| match host {
            Host::Tcp(name) => name.clone(),
            Host::Unix(path) => path.display().to_string(),
        };
        let mut hosts: Vec<_> = match &self.host_parameter {
            Some(list) => list.split(',').map(str::to_owned).collect(),
            None => self.login.get_hosts().iter().map(name).collect(),
        };
        if hosts.iter().any(|host| host.starts_with(['/', '@'])) {
            return Err("names a unix socket, but the connection is over TCP".into());
        }
        if hosts.is_empty() {
            hosts.push(String::new());
        }
        let port = |text: &str| (!text.is_empty()).then(|| text.parse()).transpose();
        let ports: Result<Vec<_>, _> = match &self.port_parameter {
            Some(list) => list.split(',').map(port).collect(),
            None => Ok(self.login.get_ports().iter().copied().map(Some).collect()),
        };
        let mut ports = ports.map_err(|_| "has a port that is not a number up to 65535")?;
        if ports.len() <= 1 {
            ports = vec![ports.pop().flatten(); hosts.len()];
        }
        if ports.len() != hosts.len() {
            return Err("needs one port for all hosts, or one for each".into());
        }
        Ok(hosts.into_iter().zip(ports).collect())
    }
}

/// Without these the connection would go elsewhere, or be less safe than the address demands.
const UNSUPPORTED: [&str; 7] = [
    "hostaddr",
    "passfile",
    "require_auth",
    "requiressl",
    "service",
    "socket",
    "socket_dir",
];

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> String {
        let url = Url::parse(text).unwrap();
        let login = &url.login;
        let password = String::from_utf8_lossy(login.get_password().unwrap_or_default());
        let user = login.get_user().unwrap();
        let name = login.get_dbname().unwrap_or("-");
        format!("{user} {password} {name} {:?} {:?}", url.hosts, url.mode)
    }

    #[test]
    fn addresses_of_libpq_and_ecto_are_read() {
        for (text, expected) in [
            (
                "ecto://me:p%2Fw@db/shop?pool_size=10&timeout=1000&ssl=true\n",
                r#"me p/w shop [("db", Some(5432))] Some(VerifyFull)"#,
            ),
            (
                "postgresql://me@server:a?b@[fdaa::3]:6432/shop?sslmode=verify-ca&ssl=false",
                r#"me@server a?b shop [("fdaa::3", Some(6432))] Some(VerifyCa)"#,
            ),
            (
                "postgres://me@a:1,b:2/?target_session_attrs=primary&sslrootcert=system",
                r#"me  - [("a", Some(1)), ("b", Some(2))] Some(VerifyFull)"#,
            ),
            (
                "postgres://db/shop?user=me@corp&password=x&port=7&channel_binding=require",
                r#"me@corp x shop [("db", Some(7))] None"#,
            ),
            (
                "postgres://me@db:7/shop?host=first&%68ost=other&gssencmode=prefer",
                r#"me  shop [("other", Some(7))] None"#,
            ),
            (
                "postgres://me@db/shop?host=a,fdaa::3&port=1,",
                r#"me  shop [("a", Some(1)), ("fdaa::3", None)] None"#,
            ),
            (
                "postgres://me@/shop?port=7",
                r#"me  shop [("", Some(7))] None"#,
            ),
        ] {
            assert_eq!(read(text), expected);
        }
    }

    #[test]
    fn errors_name_the_cause_and_no_value() {
        for (text, cause) in [
            ("mysql://me:hush@db", "does not begin with"),
            ("host=db password=hush", "does not begin with"),
            ("postgres://me:12/hush@db/shop", "%2F"),
            ("postgres://me:hush/?x@db/shop", "`port`"),
            ("postgres://db/shop?sslmode=hush", "sslmode other than"),
            ("postgres://db/shop?sslmod=verify-full", "parameter sslmod,"),
            ("postgres://db/shop?sslkey=hush", "parameter sslkey,"),
            ("postgres:///shop?host=/run/hush", "unix socket"),
            ("postgres://db/shop?gssencmode=require", "GSSAPI"),
            ("postgres://a:1,b:2/shop?host=hush", "one port for all"),
            ("postgres://db/shop?port=hush", "not a number"),
            (
                "postgres://db/shop?sslrootcert=system&sslmode=require",
                "needs sslmode=verify-full",
            ),
        ] {
            let error = Url::parse(text).err().unwrap();
            assert!(error.contains(cause) && !error.contains("hush"), "{error}");
        }
    }
}
