//! The command `trunkline`, with the flags and the output of each verb in [`verb`]. The work of a large verb is in a module of its name.
//!
//! Exit codes are a public interface: 0 done, 1 the operation failed, 2 usage or configuration error.
//! Data goes to stdout, everything else to stderr. A failure is one line: `trunkline: what · where · fix`.
//! When the reader of stdout closes the pipe early, the command succeeds.

mod app_config;
mod child;
mod connect;
mod context;
mod cookie_change;
mod cookie_pair;
mod cookies;
mod demo;
mod doctor;
mod exec_agent;
mod exec_follow;
mod failed_dials;
mod failure;
mod fingerprint;
mod firewall;
mod flags;
mod import;
mod local_agent;
mod logging;
mod matrix;
mod node_arg;
mod open_files;
mod os;
mod other_image;
mod output;
mod panics;
mod peer;
mod probing;
mod release;
mod remote;
mod rpc;
mod runtime;
mod rust_node;
mod stderr;
mod tls;
mod top;
mod usage;
mod verb;
mod via;

use std::process::ExitCode;
use std::time::Instant;

use clap::{CommandFactory as _, FromArgMatches as _};
use trunkline_discovery::Env;

use crate::context::{Context, Globals};
use crate::verb::Verb;

/// Makes the machines of a fleet one distributed-Erlang cluster, without a change to the
/// application: they find each other, check each other, connect, stay connected, and say why when
/// they can't.
#[derive(clap::Parser)]
#[command(name = "trunkline", version, propagate_version = false)]
#[command(disable_help_subcommand = true, arg_required_else_help = true)]
#[command(
    after_help = "Exit codes: 0 done, 1 the operation failed, 2 usage or configuration error."
)]
struct Cli {
    #[command(subcommand)]
    verb: Verb,
    #[command(flatten)]
    globals: Globals,
}

fn main() -> ExitCode {
    panics::install();
    let parsed = Cli::command().try_get_matches();
    let (cli, matches) = match parsed.and_then(|it| Ok((Cli::from_arg_matches(&it)?, it))) {
        Ok(parsed) => parsed,
        Err(error) => return usage::report(&error, &Cli::command()),
    };
    if cli.verb.is_beside_application() {
        stderr::never_block();
    }
    let started = Instant::now();
    let code = run(cli);
    if code == ExitCode::FAILURE {
        flags::explain_bare_timeout(&matches, started.elapsed());
    }
    stderr::flush();
    code
}

fn run(cli: Cli) -> ExitCode {
    if let Err(failure) = logging::init(&cli.globals, cli.verb.default_log_level()) {
        return cli.verb.not_run(&failure);
    }
    let cx = Context::new(cli.globals, Env::from_process(), cli.verb.is_lenient());
    match cli.verb.run(&cx) {
        Ok(code) => code,
        Err(failure) => failure.report(),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    /// The flags of a verb are defined when it is used. A doc comment on one of their structs would then replace its description.
    #[test]
    fn verbs_keep_their_descriptions_when_they_are_built() {
        let descriptions = |command: &clap::Command| {
            let verbs = command.get_subcommands();
            Vec::from_iter(verbs.map(|verb| verb.get_about().map(ToString::to_string)))
        };
        let mut command = super::Cli::command();
        let before = descriptions(&command);
        command.build();
        assert_eq!(descriptions(&command), before);
    }

    #[test]
    fn definitions_of_the_verbs_are_consistent() {
        super::Cli::command().debug_assert();
    }
}
