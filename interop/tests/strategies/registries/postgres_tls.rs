//! `sslmode` and the other parameters of an address mean the same as for psql.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use tempfile::TempDir;
use trunkline_discovery::config::BuildCx;
use trunkline_discovery::strategies;
use trunkline_interop::odd_certificates::{make_expired, make_version_1};
use trunkline_interop::process::run;
use trunkline_interop::wait;

use crate::registries::member::Member;
use crate::registries::server::{Server, free_ports};
use crate::registries::{PATIENCE, postgres};

/// Certificates as people make them with openssl. `twin` has the name of `ca`, and another key.
const RECIPES: &str = r#"
key='-nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256'
self() { openssl req -x509 $key -days 9 -subj "/CN=$2" -keyout $1.key -out $1.pem; }
issue() {
    openssl req -new $key -subj "/CN=$2" -keyout $1.key |
        openssl x509 -req -days 9 -CA ca.pem -CAkey ca.key -out $1.pem $3
}
self ca authority
self twin authority
self own 127.0.0.1
echo 'basicConstraints = CA:FALSE' > plain
issue instance project:instance '-extfile plain'
key='-nodes -newkey rsa:2048'
issue version1 127.0.0.1
chown postgres . *.key
"#;

/// The user `tls` needs TLS, and `plain` can't have it.
const ACCESS: &str = "hostssl all tls 127.0.0.1/32 scram-sha-256
hostnossl all plain 127.0.0.1/32 scram-sha-256
host all postgres 127.0.0.1/32 trust\n";

const MODES: [&str; 6] = [
    "disable",
    "allow",
    "prefer",
    "require",
    "verify-ca",
    "verify-full",
];

/// CAs that all have one name and one key, so that each of them has signed both `v1` and `v3`.
/// Then servers whose own key, or whose CA's key, rustls lacks.
const ODD_RECIPES: &str = r#"
key='-nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256'
openssl req -new $key -subj /CN=authority -keyout ca.key -out ca.csr
ca() { printf "$3" > ext; openssl x509 -req -in ca.csr -key ca.key -days $2 ${3:+-extfile ext} -out $1.pem; }
ca good 9 'basicConstraints = CA:TRUE'
ca long_path 9 'basicConstraints = critical,CA:TRUE,pathlen:2147483647'
ca old 9 ''
ca only_usage 9 'keyUsage = keyCertSign'
ca expired 9 'basicConstraints = CA:TRUE'
ca no_ca 9 'basicConstraints = CA:FALSE'
ca no_signing 9 'basicConstraints = CA:TRUE\nkeyUsage = digitalSignature'
ca no_constraints 9 'subjectKeyIdentifier = hash'
printf 'subjectAltName = IP:127.0.0.1\nauthorityKeyIdentifier = none' > named
issue() {
    openssl req -new $key -subj /CN=127.0.0.1 -keyout $1.key |
        openssl x509 -req -days 9 -CA $2.pem -CAkey $3.key -out $1.pem $4
}
issue v1 good ca
issue v3 good ca '-extfile named'
issue sha224 good ca '-extfile named -sha224'
self() { openssl req -x509 -nodes -newkey $2 -days 9 -subj /CN=$1 -keyout $1.key -out $1.pem; }
self p521 'ec -pkeyopt ec_paramgen_curve:P-521'
self pss rsa-pss
issue by_p521 p521 p521 '-extfile named'
issue v1_by_p521 p521 p521
chown postgres . *.key
"#;

#[test]
fn every_sslmode_connects_exactly_when_psql_does() -> Result<()> {
    let mut db = Database::start(RECIPES)?;
    make_version_1(&db.path("version1.pem"), &db.path("ca.key"))?;
    let plain = MODES[..4].iter();
    let plain = plain.map(|mode| db.compare("plain", &format!("sslmode={mode}")));
    assert!(plain.eq([true, true, true, false]), "a server without TLS");

    for (name, ca, version, has_the_host) in [
        ("own", "own.pem", "1.3", true),
        ("instance", "ca.pem", "1.3", false),
        ("version1", "ca.pem", "1.3", true),
        ("version1", "ca.pem", "1.2", true),
    ] {
        let (ca, twin) = (db.file(ca), db.file("twin.pem"));
        db.serve(name, version)?;
        for mode in MODES {
            db.compare("tls", &format!("sslmode={mode}&sslrootcert={ca}"));
            db.compare("tls", &format!("sslmode={mode}&sslrootcert={twin}"));
        }
        assert!(db.compare("tls", "sslmode=require&channel_binding=require"));
        assert!(db.compare("tls", &format!("sslmode=verify-ca&sslrootcert={ca}")));
        assert!(db.compare("plain", "sslmode=prefer"));

        let url = format!("{}?sslmode=require", db.address("tls"));
        let fully = connects(&url, &format!("ssl = true\ncacertfile = '{ca}'"));
        assert_eq!(fully.is_ok(), has_the_host, "{name}: {fully:?}");
        assert!(connects(&url, "ssl = true").is_err(), "{name}");

        let marked = db.file("marked.pem");
        fs::write(&marked, format!("\u{feff}{}", fs::read_to_string(&ca)?))?;
        let url = format!(
            "{}?sslmode=verify-ca&sslrootcert={marked}",
            db.address("tls")
        );
        connects(&url, "").expect(name);
    }
    Ok(())
}

#[test]
fn login_goes_only_where_and_how_psql_sends_it_or_there_is_a_warning() -> Result<()> {
    let mut db = Database::start(ODD_RECIPES)?;
    for (file, key) in [
        ("old.pem", "ca.key"),
        ("v1.pem", "ca.key"),
        ("v1_by_p521.pem", "p521.key"),
    ] {
        make_version_1(&db.path(file), &db.path(key))?;
    }
    make_expired(&db.path("expired.pem"), &db.path("ca.key"))?;
    let both = [
        fs::read(db.path("expired.pem"))?,
        fs::read(db.path("good.pem"))?,
    ];
    fs::write(db.path("renewed.pem"), both.concat())?;

    let warnings = |db: &Database, user| connects(&db.address(user), "").unwrap();
    assert_eq!(warnings(&db, "postgres"), "", "a server without TLS");
    let (port, [closed]) = (db.port, free_ports());
    for (query, expected) in [
        ("gssencmode=require".into(), false),
        ("gssencmode=prefer".into(), true),
        ("host=127.0.0.2".into(), false),
        ("host=127.0.0.2&host=127.0.0.1".into(), true),
        (format!("port={closed}"), false),
        (
            format!("host=127.0.0.2,127.0.0.1&port={closed},{port}"),
            true,
        ),
    ] {
        assert_eq!(db.compare("plain", &query), expected, "{query}");
    }

    let fully = |db: &Database, ca| {
        let file = db.file(&format!("{ca}.pem"));
        format!("sslmode=verify-full&sslrootcert={file}")
    };
    for name in ["v1", "v3"] {
        db.serve(name, "1.3")?;
        for ca in ["good", "long_path", "old", "only_usage", "renewed"] {
            assert!(db.compare("tls", &fully(&db, ca)), "{name} {ca}");
        }
        for ca in ["expired", "no_ca", "no_signing", "no_constraints"] {
            assert!(!db.compare("tls", &fully(&db, ca)), "{name} {ca}");
        }
    }
    assert_eq!(warnings(&db, "tls"), "");
    assert_eq!(warnings(&db, "plain"), "", "TLS works, and is refused");

    for (name, ca, algorithm) in [
        ("sha224", "good", "ECDSA with SHA-224"),
        ("by_p521", "p521", "a key of type P-521"),
        ("v1_by_p521", "p521", "a key of type P-521"),
    ] {
        db.serve(name, "1.3")?;
        let url = format!("{}?{}", db.address("tls"), fully(&db, ca));
        let error = connects(&url, "").unwrap_err();
        assert!(error.contains(algorithm), "{name}: {error}");
    }
    for (name, version) in [("p521", "1.3"), ("p521", "1.2"), ("pss", "1.3")] {
        db.serve(name, version)?;
        let said = warnings(&db, "postgres");
        let (what, fix) = said
            .split_once(" · ")
            .expect("crates/cli/src/doctor/checks/sources.rs takes the fix from after the dot");
        assert!(what.contains("sent as plain text"), "{name}: {said}");
        assert!(fix.contains("P-521, RSA-PSS"), "{name}: {said}");
    }
    Ok(())
}

/// A server with the users of [`ACCESS`], at first without TLS.
struct Database {
    server: Server,
    port: u16,
    folder: TempDir,
}

impl Database {
    fn start(recipes: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        run(Command::new("sh")
            .args(["-ec", recipes])
            .current_dir(&folder))?;
        let settings = folder.path().join("settings");
        fs::write(&settings, "")?;
        let [port] = free_ports();
        let server = postgres::server(port, move |data| {
            fs::write(data.join("pg_hba.conf"), ACCESS).unwrap();
            let text = fs::read(&settings).unwrap();
            fs::write(data.join("postgresql.auto.conf"), text).unwrap();
        })?;
        let db = Self {
            server,
            port,
            folder,
        };
        db.admin("CREATE USER tls PASSWORD 'a/b'; CREATE USER plain PASSWORD 'a/b'");
        Ok(db)
    }

    /// Restarts it with this certificate, and at most this version of TLS.
    fn serve(&mut self, name: &str, version: &str) -> Result<()> {
        let path = self.file(name);
        let settings = format!(
            "ssl = on\nssl_cert_file = '{path}.pem'\nssl_key_file = '{path}.key'\nssl_max_protocol_version = 'TLSv{version}'\n"
        );
        fs::write(self.file("settings"), settings)?;
        self.server.stop();
        self.server.start();
        self.admin("SELECT 1");
        Ok(())
    }

    /// Whether both psql and the strategy log in. They must agree.
    fn compare(&self, user: &str, query: &str) -> bool {
        let url = format!("{}?{query}", self.address(user));
        let (ours, theirs) = (
            connects(&url, ""),
            psql(&url, "SELECT 1", self.folder.path()),
        );
        assert_eq!(ours.is_ok(), theirs.is_ok(), "{url}: {ours:?} {theirs:?}");
        assert!(!format!("{ours:?}").contains("Other("), "{ours:?}");
        ours.is_ok()
    }

    fn admin(&self, sql: &str) {
        let (url, home) = (self.address("postgres"), self.folder.path());
        wait::until(sql, PATIENCE, || psql(&url, sql, home).ok());
    }

    fn address(&self, user: &str) -> String {
        format!("postgres://{user}:a%2Fb@127.0.0.1:{}/postgres", self.port)
    }

    fn file(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }
}

/// The warnings after a login.
fn connects(url: &str, more: &str) -> Result<String, String> {
    // The interval shortens the wait for other nodes' replies.
    let options = format!(
        "strategy = 'postgres'\nchannel_name = 'app'\nheartbeat_interval = 100\nurl = '{url}'\n{more}"
    );
    let cx = BuildCx::from_process();
    strategies::build("web", &options.parse().unwrap(), &cx).map_err(|it| it.to_string())?;
    let member = Member::start("app@10.0.0.1", &options);
    member.first().map(|_| member.notes().concat())
}

/// Not Debian's wrapper, which is slow. `home` has no files of libpq.
fn psql(url: &str, sql: &str, home: &Path) -> Result<String> {
    let mut psql = Command::new(trunkline_interop::postgres::program("psql")?);
    run(psql.env_clear().env("HOME", home).args([url, "-c", sql]))
}
