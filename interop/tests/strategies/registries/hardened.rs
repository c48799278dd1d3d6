//! Mutual TLS for Consul and Nomad, set up through the variables of their own commands.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use tempfile::TempDir;
use trunkline_discovery::config::BuildCx;
use trunkline_interop::odd_certificates::make_version_1;
use trunkline_interop::process::run;

use crate::registries::member::Member;

/// A CA, a server's certificate for `agent.test`, and a client's, which becomes X.509 version 1.
const CERTIFICATES: &str = r#"
key="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
sign="openssl x509 -req -CA ca.pem -CAkey ca.key -CAcreateserial"
openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.pem
echo subjectAltName=DNS:agent.test > names
openssl req $key -subj /CN=server -keyout server.key | $sign -extfile names -out server.pem
openssl req $key -subj /CN=client -keyout client.key | $sign -out client.pem
"#;

/// The certificates, and the variables for them that begin with `product`.
pub(super) fn certificates(product: &str) -> Result<(TempDir, Vec<(String, String)>)> {
    let folder = TempDir::new()?;
    run(Command::new("sh")
        .args(["-ec", CERTIFICATES])
        .current_dir(&folder))?;
    make_version_1(
        &folder.path().join("client.pem"),
        &folder.path().join("ca.key"),
    )?;
    let at = |file| format!("{}/{file}", folder.path().display());
    let variables = [
        ("CACERT", at("ca.pem")),
        ("CLIENT_CERT", at("client.pem")),
        ("CLIENT_KEY", at("client.key")),
        ("TLS_SERVER_NAME", "agent.test".into()),
    ];
    let variables = variables.map(|(name, value)| (format!("{product}_{name}"), value));
    Ok((folder, variables.into()))
}

/// The keys that both products have for a server's files.
pub(super) fn server_files(folder: &Path) -> String {
    let at = folder.display();
    format!(
        "ca_file = \"{at}/ca.pem\"\ncert_file = \"{at}/server.pem\"\nkey_file = \"{at}/server.key\""
    )
}

/// Starts a source that has only these variables.
pub(super) fn member(strategy: &str, more: &str, variables: &[(String, String)]) -> Member {
    let options = format!(
        "strategy = '{strategy}'\nservice_name = 'my-app'\npolling_interval = '500ms'\n{more}"
    );
    let cx = BuildCx::new(variables.iter().cloned().collect());
    Member::start_in(NODE, &options, &cx)
}

pub(super) const NODE: &str = "app@10.0.0.1";
