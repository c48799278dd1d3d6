//! What OTP's option file means: `[{server, Options}, {client, Options}].`, as `-ssl_dist_optfile`
//! names it.
//!
//! Options that only concern OTP's own implementation are skipped. Options without an effect here
//! are logged once. An option whose absence would weaken a check is an error.

mod outline;
mod refusal;
mod set;

use std::path::{Path, PathBuf};

use rustls::SupportedProtocolVersion;
use trunkline_etf::{Atom, Consult, Term};

pub(crate) use self::refusal::Refusal;
use self::set::{UNUSED, set};
use crate::TlsError;

/// The options of one end of a connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Role {
    pub(crate) cacertfile: Option<PathBuf>,
    pub(crate) certfile: Option<PathBuf>,
    pub(crate) keyfile: Option<PathBuf>,
    /// `None`: the role's default.
    pub(crate) verify: Option<bool>,
    pub(crate) fail_if_no_peer_cert: bool,
    pub(crate) host: HostCheck,
    /// Both versions when empty.
    pub(crate) versions: Vec<&'static SupportedProtocolVersion>,
    /// OpenSSL's names. All supported ones when empty.
    pub(crate) ciphers: Vec<String>,
    /// A caller's certificate must name a host of the allow-list, or its address.
    pub(crate) verify_client: bool,
    /// The number of authorities allowed between a certificate and a trusted one. `None`: rustls'
    /// limit, six.
    pub(crate) depth: Option<usize>,
}

/// The name that a certificate must contain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum HostCheck {
    /// The host part of the node's name.
    #[default]
    NodeHost,
    Name(String),
    /// Any name.
    Off,
}

/// Both roles. `None`: the file has no section for it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Roles {
    pub(crate) client: Option<Role>,
    pub(crate) server: Option<Role>,
    /// Options without an effect here that their author may rely on.
    pub(crate) unused: Vec<String>,
    /// Whether their file begins with a byte order mark.
    pub(crate) has_mark: bool,
}

/// A wrong path (`/dev/zero`) must not fill memory.
const MAX_FILE: u64 = 1 << 20;

/// How OTP uses `-ssl_dist_opt` beside an option file: `get_ssl_options` in `inet_tls_dist`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Beside {
    /// Up to OTP 25 the words are used only for a role that has no section in the file.
    MissingSections,
    /// Since OTP 26 the words come before the options of the file, so the file takes precedence.
    MissingOptions,
}

/// The options of the server and of the client, as they are written.
#[derive(Default)]
struct Sections {
    server: Option<Vec<Term>>,
    client: Option<Vec<Term>>,
    has_mark: bool,
}

/// Reads an option file.
pub(crate) fn read(path: &Path) -> Result<Roles, TlsError> {
    parse(&text_of(path)?).map_err(|why| TlsError::refused(path, why))
}

pub(crate) fn text_of(path: &Path) -> Result<String, TlsError> {
    let bytes = crate::files::read(path, MAX_FILE)?;
    // OTP reads a file without a coding comment as Latin-1 up to 25 and as UTF-8 later.
    Ok(match std::str::from_utf8(&bytes) {
        Ok(text) => text.to_owned(),
        Err(_) => bytes.iter().map(|byte| char::from(*byte)).collect(),
    })
}

fn parse(text: &str) -> Result<Roles, Refusal> {
    sections_of_file(text)?.roles()
}

/// The options behind `-ssl_dist_opt`: pairs of `server_NAME` or `client_NAME` and a value.
pub(crate) fn of_words(words: &[&str]) -> Result<Roles, Refusal> {
    let mut sections = sections_of_words(words)?;
    sections.client.get_or_insert_default();
    sections.roles()
}

/// The options of a file with this text, and those behind `-ssl_dist_opt`.
pub(crate) fn of_both(text: &str, words: &[&str], beside: Beside) -> Result<Roles, Refusal> {
    let file = sections_of_file(text)?;
    let words = sections_of_words(words)?;
    let combine = |words: Option<Vec<Term>>, file: Option<Vec<Term>>| match (words, file) {
        (Some(words), Some(file)) if beside == Beside::MissingOptions => {
            Some([words, file].concat())
        }
        (words, file) => file.or(words),
    };
    let sections = Sections {
        server: combine(words.server, file.server),
        client: combine(words.client, file.client),
        has_mark: file.has_mark,
    };
    sections.roles()
}

impl Sections {
    fn roles(self) -> Result<Roles, Refusal> {
        let mut unused = Vec::new();
        let mut read = |section, options: Option<Vec<Term>>| {
            let role = options.map(|options| role(section, &options, &mut unused));
            role.transpose()
        };
        let (server, client) = (read("server", self.server)?, read("client", self.client)?);
        Ok(Roles {
            client,
            server,
            unused,
            has_mark: self.has_mark,
        })
    }
}

fn sections_of_file(text: &str) -> Result<Sections, Refusal> {
    let mut terms = Consult::new(text);
    let sections = terms.next().transpose();
    let sections = sections.map_err(|why| Refusal::of_syntax(&why, text))?;
    let shape = || "is not a list of {server, […]} and {client, […]}".to_owned();
    let sections = sections.filter(|_| terms.next().is_none());
    let mut found = Sections {
        has_mark: text.starts_with('\u{feff}'),
        ..Sections::default()
    };
    for section in sections
        .as_ref()
        .and_then(Term::as_list)
        .ok_or_else(shape)?
    {
        let (name, options) = pair(section).ok_or_else(shape)?;
        let options = options.as_list().ok_or_else(shape)?;
        let slot = match name {
            "server" => &mut found.server,
            "client" => &mut found.client,
            _ => {
                return Err(
                    format!("has a section {name}, which is neither server nor client").into(),
                );
            }
        };
        // OTP puts the sections into a table, where the last one stays.
        *slot = Some(options.to_vec());
    }
    Ok(found)
}

fn sections_of_words(words: &[&str]) -> Result<Sections, String> {
    let mut found = Sections::default();
    let mut place = "the first word".to_owned();
    for pair in words.chunks(2) {
        let name = pair[0];
        let (options, option) = match name.split_once('_') {
            Some(("server", option)) => (&mut found.server, option),
            Some(("client", option)) => (&mut found.client, option),
            // It may be the rest of a password with a space.
            _ => return Err(format!("{place} begins with neither server_ nor client_")),
        };
        place = format!("the word after the value of {name}");
        let value = pair.get(1).ok_or_else(|| format!("{name} has no value"))?;
        let failed = |why: &dyn std::fmt::Display| format!("{name}: {why}");
        let atom = |text| Atom::new(text).map_err(|why| failed(&why));
        // As `inet_tls_dist` reads the word.
        let value = match option {
            "certfile" | "cacertfile" | "keyfile" | "password" | "ciphers" | "dhfile" => {
                Term::string(value)
            }
            "depth" | "hibernate_after" | "verify_fun" | "crl_cache" => {
                value.parse().map_err(|_| failed(&"the value is no term"))?
            }
            "versions" => Term::list([Term::from(atom(value)?)]),
            _ => atom(value)?.into(),
        };
        let option = Term::tuple([atom(option)?.into(), value]);
        options.get_or_insert_default().push(option);
    }
    Ok(found)
}

fn role(section: &str, options: &[Term], unused: &mut Vec<String>) -> Result<Role, Refusal> {
    let mut named = Vec::new();
    for option in options {
        // `inet6` alone is `{inet6, true}`.
        let (name, value) = match (option.as_atom(), pair(option)) {
            (Some(name), _) => (name.as_str(), Term::atom("true")),
            (_, Some((name, value))) => (name, value.clone()),
            _ if is_raw(option) => continue,
            // Not repeated in the error: it may be a password.
            _ => return Err(format!("{section}: an option is neither a name nor a pair").into()),
        };
        // This comes first, because the ciphers for such a key are refused too.
        if let Some(refusal) = Refusal::of_shared_key(name) {
            return Err(refusal.at(&format!("{section} option {name}")));
        }
        // `ssl` uses the last of an option.
        named.retain(|(earlier, _)| *earlier != name);
        named.push((name, value));
    }
    let mut role = Role::default();
    for (name, value) in named {
        set(&mut role, name, &value).map_err(|why| why.at(&format!("{section} option {name}")))?;
        if UNUSED.contains(&name) {
            unused.push(format!("{section} option {name}"));
        }
    }
    Ok(role)
}

/// `{raw, Protocol, Option, Value}`, an option of the socket.
fn is_raw(option: &Term) -> bool {
    matches!(option.as_tuple(), Some([name, _, _, _]) if name.is_atom("raw"))
}

/// `{name, Value}`.
fn pair(term: &Term) -> Option<(&str, &Term)> {
    match term.as_tuple()? {
        [name, value] => Some((name.as_atom()?.as_str(), value)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use rustls::version;

    use super::*;

    #[test]
    fn a_file_for_mutual_authentication() {
        let roles = parse(
            r#"[{server, [{cacertfile, "/ssl/ca.pem"}, {certfile, "/ssl/app.pem"}, {keyfile, "/ssl/app.key"},
                 {secure_renegotiate, true}, {verify, verify_peer}, {fail_if_no_peer_cert, true},
                 {verify_fun, {inet_tls_dist, verify_client, []}}]},
                {client, [{cacertfile, "/ssl/ca.pem"}, {certs_keys, [#{certfile => "/ssl/app.pem"}]},
                 {verify, verify_peer}, {versions, ['tlsv1.1', 'tlsv1.3']}, {depth, 2},
                 {dhfile, "/ssl/dh.pem"}, {stapling, no_staple}, {ocsp_stapling, false}, {sni_hosts, []},
                 {ciphers, ["ECDHE-RSA-AES256-GCM-SHA384"]}, {server_name_indication, disable}]}]."#,
        )
        .unwrap();

        let server = Role {
            cacertfile: Some("/ssl/ca.pem".into()),
            certfile: Some("/ssl/app.pem".into()),
            keyfile: Some("/ssl/app.key".into()),
            verify: Some(true),
            fail_if_no_peer_cert: true,
            verify_client: true,
            ..Role::default()
        };
        assert_eq!(roles.server, Some(server));

        let client = Role {
            cacertfile: Some("/ssl/ca.pem".into()),
            certfile: Some("/ssl/app.pem".into()),
            verify: Some(true),
            host: HostCheck::Off,
            versions: vec![&version::TLS13],
            ciphers: vec!["ECDHE-RSA-AES256-GCM-SHA384".to_owned()],
            depth: Some(2),
            ..Role::default()
        };
        assert_eq!(roles.client, Some(client));
        assert_eq!(roles.unused, ["client option dhfile"]);
    }

    #[test]
    fn words_of_a_command_line_are_the_same_options() {
        let words = "server_certfile /ssl/app.pem server_secure_renegotiate true server_fail_if_no_peer_cert true \
                     client_cacertfile /ssl/ca.pem client_verify verify_peer client_depth 2 server_verify verify_peer";
        let words: Vec<&str> = words.split_whitespace().collect();
        let file = r#"[{server, [{certfile, "/ssl/app.pem"}, {fail_if_no_peer_cert, true}, {verify, verify_peer}]},
            {client, [{cacertfile, "/ssl/ca.pem"}, {verify, verify_peer}, {depth, 2}]}]."#;
        assert_eq!(of_words(&words), parse(file));
        for (words, why) in [
            (
                ["server_certfile"].as_slice(),
                "server_certfile has no value",
            ),
            (
                &["certfile", "x"],
                "the first word begins with neither server_ nor client_",
            ),
            (
                &["server_pasword", "k3", "Vt8wq"],
                "the word after the value of server_pasword begins with neither server_ nor client_",
            ),
            (
                &["client_certfil", "x"],
                "client option certfil: unknown option",
            ),
            (
                &["client_depth", "two"],
                "client option depth: the value is not a number from 0 to 255",
            ),
        ] {
            assert_eq!(of_words(words).unwrap_err().what, why);
        }
    }

    #[test]
    fn options_of_the_socket_are_ignored() {
        let options = "{send_timeout, 5000}, binary, {linger, {true, 0}}, {raw, 6, 1, <<1:32>>}";
        assert_eq!(
            parse(&format!("[{{client, [{options}]}}].")),
            parse("[{client, []}].")
        );
    }

    #[test]
    fn refusal_names_the_option_and_a_way_out_but_no_value() {
        let refusal = |options| parse(&format!("[{{client, [{options}]}}].")).unwrap_err();
        #[rustfmt::skip]
        let cases = [
            (r#"{password, "hush"}"#, "password", "[node.tls]"),
            (r#"{password, os:getenv("hush")}"#, "password", "[node.tls]"),
            (r#"{password, "hush"~hush"}"#, "option password", "[node.tls]"),
            (r#"{certs_keys, #{password => "hush"}}"#, "option certs_keys", "[node.tls]"),
            (r#"{certfile, os:getenv("CERT")}"#, "option certfile", "[node.tls]"),
            ("{ciphers, ssl:cipher_suites(default, 'tlsv1.3')}", "option ciphers", "[node.tls]"),
            ("{allow_any_ca_purpose, true}", "option allow_any_ca_purpose", "[node.tls]"),
            (r#"{cacertfile, code:root_dir() ++ "/cacerts.pem"}"#, "option cacertfile", "[node.tls]"),
            ("{certfile, \"%{\\\"/psk_identity\"}, % {password\n {depth, N}", "option depth", "[node.tls]"),
            ("{verify, hush}", "option verify", "[node.tls]"),
            (r#"{certs_keys, [#{password => "hush"}]}"#, "password", "[node.tls]"),
            ("{verify_fun, {fun my:check/3, []}}", "verify_fun", "[node.tls]"),
            ("{verify_fun, {fun(_, _, S) -> {valid, S} end, []}}", "verify_fun", "[node.tls]"),
            ("{customize_hostname_check, [{match_fun, my:match(https)}]}", "hostname", "[node.tls]"),
            (r#"{ciphers, [#{}]}, {user_lookup_fun, {fun my:key/3, "hush"}}"#, "pre-shared", "certificates"),
            (r#"{user_lookup_fun, {fun(_, _, K) -> {ok, K} end, "hush"}}"#, "pre-shared", "certificates"),
        ];
        for (options, named, advice) in cases {
            let Refusal { what, way_out } = refusal(options);
            assert!(what.contains(named) && !what.contains("hush"), "{what}");
            assert!(way_out.contains(advice) && !what.contains('~'), "{what}");
        }
    }

    #[test]
    fn what_cannot_be_followed_is_said() {
        for (options, why) in [
            ("{certfil, \"x\"}", "server option certfil: unknown option"),
            (
                "{password, \"secret\"}",
                "server option password: encrypted keys are not supported; remove the password \
                 (openssl pkey -in … -out …) and protect the file with chmod 600",
            ),
            (
                "{verify_fun, {my, check, []}}",
                "server option verify_fun: only inet_tls_dist:verify_client/3 \
                 is supported, because Erlang code cannot run here",
            ),
            (
                "{crl_check, true}",
                "server option crl_check: revocation checks are not supported, and ignoring the \
                 option would trust revoked certificates",
            ),
            (
                "{stapling, staple}",
                "server option stapling: revocation checks are not supported, and ignoring the \
                 option would trust revoked certificates",
            ),
            (
                "{sni_hosts, [{\"a.example\", [{verify, verify_peer}]}]}",
                "server option sni_hosts: not supported, and \
                 ignoring it would change which certificates are trusted",
            ),
            (
                "{depth, -1}",
                "server option depth: the value is not a number from 0 to 255",
            ),
            (
                "{versions, ['tlsv1.1']}",
                "server option versions: only 'tlsv1.2' and 'tlsv1.3' are supported",
            ),
            (
                "{verify, peer}",
                "server option verify: the value is not verify_peer or verify_none",
            ),
            (
                "{a, b, c}",
                "server: an option is neither a name nor a pair",
            ),
        ] {
            let file = format!("[{{server, [{options}]}}].");
            assert_eq!(parse(&file).unwrap_err().what, why);
        }

        assert_eq!(
            parse("[{servr, []}].").unwrap_err().what,
            "has a section servr, which is neither server nor client"
        );
        assert_eq!(
            parse("{server, []}.").unwrap_err().what,
            "is not a list of {server, […]} and {client, […]}"
        );
    }

    #[test]
    fn last_of_an_option_or_section_is_used() {
        for file in [
            "[{client, [{verify, verify_none}, {verify, verify_peer}, inet6]}].",
            "[{client, [{verify, verify_none}]}, {client, [{verify, verify_peer}]}].",
        ] {
            assert_eq!(parse(file).unwrap().client.unwrap().verify, Some(true));
        }
    }

    #[test]
    fn words_beside_a_file_fill_in_sections_and_since_otp_26_options() {
        let words =
            "server_depth 1 server_verify verify_peer server_versions tlsv1.3 client_depth 3";
        let words = Vec::from_iter(words.split(' '));
        let both = |beside| of_both("[{server, [{depth, 2}]}].", &words, beside).unwrap();
        let with = |more: &str| {
            parse(&format!(
                "[{{server, [{{depth, 2}}{more}]}}, {{client, [{{depth, 3}}]}}]."
            ))
            .unwrap()
        };
        assert_eq!(both(Beside::MissingSections), with(""));
        assert_eq!(
            both(Beside::MissingOptions),
            with(", {verify, verify_peer}, {versions, ['tlsv1.3']}")
        );
    }
}
