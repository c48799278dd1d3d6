//! `trunkline tls check`: the files of this host, and a handshake with a node.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use serde_json::json;
use trunkline_node::probe::{Depth, certificate};
use trunkline_tls::{Names, Tls};

use crate::context::Context;
use crate::failure::Failure;
use crate::output::{self, JsonFlag};
use crate::peer::{ConnectionArgs, Peer, PeerArgs};
use crate::runtime::block_on;
use crate::verb::doctor::checks::tls::expiry;
use crate::verb::doctor::finding::{Check, Finding, Status};
use crate::verb::ping::probe_config;

const FILES: Check = Check("files");
const CHAIN: Check = Check("chain");
const NAMES: Check = Check("names");
const DATES: Check = Check("dates");
const HANDSHAKE: Check = Check("handshake");

#[derive(clap::Args)]
pub(super) struct Args {
    /// A running node to try a handshake with, name@host
    #[arg(value_name = "NODE")]
    node: Option<String>,
    /// OTP's option file [default: the configuration, or the flags in the environment]
    #[arg(long, value_name = "FILE")]
    optfile: Option<PathBuf>,
    /// The host that the certificate here must be for [default: from the configuration or RELEASE_NODE]
    #[arg(long, value_parser = super::add::host)]
    host: Option<String>,
    /// Exit with 1 after a warning, too
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: JsonFlag,
}

pub(super) fn run(args: &Args, cx: &Context) -> Result<ExitCode, Failure> {
    let options = cx.node_options()?;
    let tls = match &args.optfile {
        Some(file) => Tls::from_optfile(file)
            .map(Some)
            .map_err(|error| error.to_string()),
        None => trunkline_agent::tls::tls(&cx.env, &options)
            .map_err(|error| format!("{} · {}", error.what, error.place)),
    };
    let tls = match tls {
        Ok(Some(tls)) => tls,
        Ok(None) => {
            return Err(Failure::usage(
                "TLS is not configured",
                "[node.tls], -ssl_dist_optfile",
                "give --optfile FILE",
            ));
        }
        Err(what) => {
            return report(
                args,
                &[FILES.fail(
                    "unusable_file",
                    what,
                    "copy the host's folder from tls add again",
                )],
            );
        }
    };
    let host = args
        .host
        .clone()
        .or_else(|| Some(options.name?.host().to_owned()));
    let host = host.or_else(|| {
        Some(
            cx.env
                .get("RELEASE_NODE")?
                .to_str()?
                .split_once('@')?
                .1
                .to_owned(),
        )
    });
    let mut findings: Vec<_> = tls.keyfiles().into_iter().map(key_mode).collect();
    findings.extend(chain_and_names(&tls, host.as_deref()));
    for file in tls.certfiles().into_iter().chain(tls.cacertfiles()) {
        findings.extend(
            certificates(file)
                .iter()
                .map(|names| dates(&file.display().to_string(), names)),
        );
    }
    if args.node.is_some() {
        findings.extend(block_on(handshake(args, tls, cx))?);
    }
    report(args, &findings)
}

fn certificates(file: &Path) -> Vec<Names> {
    Names::of_pem(&fs::read(file).unwrap_or_default())
}

fn dates(which: &str, names: &Names) -> Finding {
    let mut finding = expiry(which, names);
    finding.check = DATES;
    finding
}

fn key_mode(file: &Path) -> Finding {
    let name = file.display();
    match fs::metadata(file).map(|found| found.mode() & 0o777) {
        Ok(mode) if mode & 0o077 == 0 => FILES.ok(format!("only its owner can read {name}")),
        Ok(mode) => FILES
            .fail(
                "key_permissions",
                format!("{name} has the mode {mode:o}"),
                "set it with chmod 600",
            )
            .warning_if(mode & 0o007 == 0),
        Err(error) => FILES.fail(
            "unusable_file",
            format!("{name}: {error}"),
            "restore the file",
        ),
    }
}

fn chain_and_names(tls: &Tls, host: Option<&str>) -> Vec<Finding> {
    let Some(own) = tls.certfiles().into_iter().flat_map(certificates).next() else {
        return vec![CHAIN.warn(
            "not_checked",
            "there is no certfile",
            "a node needs one to accept calls",
        )];
    };
    let shown = own.shown();
    let first = shown.split(',').next().unwrap_or_default();
    let chain = match tls.self_test(host.filter(|host| own.include(host)).unwrap_or(first)) {
        Err(why) => CHAIN.fail(
            why.code(),
            format!("two nodes with these files can't connect: {why}"),
            why.cure(),
        ),
        Ok(()) if tls.is_mutual() => CHAIN.ok("two nodes with these files verify each other"),
        Ok(()) => CHAIN.warn(
            "not_mutual",
            "one end doesn't verify the other",
            "set verify_peer at both ends, and fail_if_no_peer_cert",
        ),
    };
    let names = match host {
        Some(host) if own.include(host) => NAMES.ok(format!("the certificate is for {host}")),
        Some(host) => NAMES.fail(
            "wrong_host",
            format!("the certificate is for {shown}, not for {host}"),
            "issue one with trunkline tls add",
        ),
        None => NAMES.warn(
            "not_checked",
            "the name of this host's node is unknown",
            "give --host, or set RELEASE_NODE",
        ),
    };
    vec![chain, names]
}

async fn handshake(args: &Args, tls: Tls, cx: &Context) -> Result<Vec<Finding>, Failure> {
    let named = PeerArgs {
        node: args.node.clone(),
        connection: args.connection.clone(),
    };
    let mut peer = Peer::find(&named, cx).await?;
    let secret_cookie = peer.cookie()?;
    peer.tls = Some(tls);
    let shown = peer.under_free_name(async |me| {
        let config = probe_config(&peer, me.clone(), Depth::Handshake);
        let me = peer.connect(me, secret_cookie.clone()).await?;
        // OTP logs a crash if the connection ends before it is set up. Any answer shows that it is.
        me.erpc(&peer.node, "erlang", "node", vec![], peer.timeout)
            .await
            .ok();
        certificate(&config, &peer.target()).await
    });
    Ok(match shown.await {
        Ok(names) => {
            let mut findings = vec![HANDSHAKE.ok(format!("connected to {}", peer.node))];
            findings.extend(names.map(|names| dates("the certificate that it shows", &names)));
            findings
        }
        Err(why) => vec![HANDSHAKE.fail(why.code(), &why, peer.cure(&why))],
    })
}

fn report(args: &Args, findings: &[Finding]) -> Result<ExitCode, Failure> {
    let (mut ok, mut text) = (true, String::new());
    for finding in findings {
        let (word, passes) = match finding.status {
            Status::Ok => ("ok", true),
            Status::Warning => ("warning", !args.strict),
            Status::Failed => ("failed", false),
        };
        ok &= passes;
        let cure = finding
            .cure
            .as_ref()
            .map(|cure| format!(" · {cure}"))
            .unwrap_or_default();
        text += &output::visible(&format!(
            "{word:8}{:10}{}{cure}",
            finding.check.0, finding.text
        ));
        text.push('\n');
    }
    if args.output.json {
        output::json(&json!({"ok": ok, "checks": findings}))?;
    } else {
        output::text(&text)?;
    }
    Ok(ExitCode::from(u8::from(!ok)))
}
