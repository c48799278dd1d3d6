//! `trunkline tls check`: the files of this host, and a handshake with a node.

use std::path::PathBuf;
use std::process::ExitCode;

use serde_json::json;
use trunkline_tls::Tls;

use crate::console::failure::Failure;
use crate::console::output::{self, JsonFlag};
use crate::context::Context;
use crate::doctor::finding::{Finding, Status};
use crate::reach::peer::{ConnectionArgs, PeerArgs};
use crate::runtime::block_on;
use crate::tls::check::{self, FILES};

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
    let mut findings = check::files(&tls, host.as_deref());
    if args.node.is_some() {
        let named = PeerArgs {
            node: args.node.clone(),
            connection: args.connection.clone(),
        };
        findings.extend(block_on(check::handshake(&named, tls, cx))?);
    }
    report(args, &findings)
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
