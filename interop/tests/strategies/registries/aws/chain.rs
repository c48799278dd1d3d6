//! The command and botocore get the same files and variables. They must ask the same host, for the
//! same region, with the same key. On the test's own host AWS's names lead to the stand-in in
//! `chain.py`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::{Context as _, Result};
use serde_json::Value;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::process::run;
use trunkline_interop::workspace::conda;
use trunkline_interop::{wait, workspace};

use super::cases::{CASES, Case};
use crate::registries::PATIENCE;

type Variables = BTreeMap<&'static str, String>;

#[test]
fn credentials_region_and_endpoint_are_those_of_botocore() -> Result<()> {
    let python = conda("moto_server")?.with_file_name("python");
    let script = workspace::root().join("interop/tests/strategies/registries/aws/chain.py");
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let certificates = names_lead_to(&host)?;
    let mut serve = host.command(&python);
    serve.arg(&script).arg("serve").arg(certificates.path(""));
    let server = host.start(serve, "aws.log")?;
    let listens = wait::within(PATIENCE, || {
        server.output().contains("listening").then_some(())
    });
    listens.with_context(|| server.output())?;

    let mut asked = Vec::new();
    for (n, case) in CASES.iter().enumerate() {
        let home = host.dir().join(format!("home-{n}"));
        let variables = prepare(case, &home, &certificates.path("ca.pem"))?;
        asked.push((case.service, variables));
    }
    let mut ask = host.command(&python);
    let theirs = run(ask
        .arg(&script)
        .arg("ask")
        .arg(serde_json::to_string(&asked)?))?;
    assert_eq!(theirs.lines().count(), CASES.len(), "{theirs}");

    let mut wrong = Vec::new();
    for ((case, (_, variables)), theirs) in CASES.iter().zip(&asked).zip(theirs.lines()) {
        let ours = discover(&host, case.service, variables)?;
        let fits = match (&ours, case.error) {
            (Ok(ours), None) => ours == theirs,
            (Err(error), Some(part)) => error.contains(part),
            _ => false,
        };
        if !fits || theirs != case.seen {
            wrong.push(format!("{case:?}\n  botocore: {theirs}\n  ours: {ours:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

/// Gives each name that the cases expect an address on this host, and a certificate.
fn names_lead_to(host: &Host) -> Result<Certificates> {
    let certificates = Certificates::new("a company")?;
    let words = CASES.iter().flat_map(|it| it.seen.split([' ', '@', '+']));
    let names: BTreeSet<_> = words.filter(|word| word.contains('.')).collect();
    let mut hosts = String::from("127.0.0.1 localhost\n");
    for name in names {
        certificates.issue(name, name)?;
        hosts.push_str(&format!("127.0.0.1 {name}\n"));
    }
    let etc = Path::new("/etc/netns").join(host.namespace());
    fs::write(etc.join("hosts"), hosts)?;
    Ok(certificates)
}

/// Writes the files of a case, and returns its variables.
fn prepare(case: &Case, home: &Path, ca: &Path) -> Result<Variables> {
    let fill = |text: &str| text.replace("$HOME", &home.to_string_lossy());
    fs::create_dir_all(home.join(".aws"))?;
    fs::write(home.join(".aws/config"), fill(case.config))?;
    fs::write(home.join(".aws/credentials"), case.credentials)?;
    fs::write(home.join("token"), "header.payload")?;
    let readable_ca = home.with_extension("pem");
    fs::copy(ca, &readable_ca)?;
    if case.is_hidden {
        fs::set_permissions(home, fs::Permissions::from_mode(0o000))?;
    }
    let usual = [
        ("HOME", "$HOME"),
        ("AWS_CA_BUNDLE", "$HOME.pem"),
        ("AWS_DEFAULT_REGION", "eu-west-1"),
        ("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1"),
        ("AWS_METADATA_SERVICE_TIMEOUT", "60"),
        ("AWS_MAX_ATTEMPTS", "1"),
    ];
    let all = usual.iter().chain(case.variables);
    let mut variables: Variables = all.map(|(name, text)| (*name, fill(text))).collect();
    variables.retain(|_, text| !text.is_empty());
    Ok(variables)
}

/// What the stand-in saw of `trunkline discover`, or the command's error.
fn discover(host: &Host, service: &str, variables: &Variables) -> Result<Result<String, String>> {
    let filter = match service {
        "ec2" => "autoscaling_group = 'web'",
        _ => "cluster = 'shop'\nservice_name = 'web'",
    };
    let config = format!("[topologies.web]\nstrategy = '{service}'\n{filter}\n");
    fs::write(host.dir().join("trunkline.toml"), config)?;
    // Without these capabilities the modes of files hold for root, too.
    let mut command = host.command("setpriv");
    command.arg("--bounding-set=-dac_override,-dac_read_search");
    command.arg(workspace::trunkline()).envs(variables);
    command.args(["discover", "--json", "--config", "trunkline.toml"]);
    let output = command.output()?;
    let said: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let seen = said["topologies"][0]["peers"][0]["labels"]["id"].as_str();
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    Ok(seen.map(str::to_owned).ok_or(error))
}
