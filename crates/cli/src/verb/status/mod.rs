//! `trunkline status`: the status of the agent on this host, problems first.

mod away;
mod link;
#[cfg(test)]
mod tests;
mod text;

use std::process::ExitCode;

use crate::context::Context;
use crate::failure::Failure;
use crate::local_agent::AgentArgs;
use crate::output::{self, JsonFlag, SyntaxFlag};
use crate::runtime::block_on;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    agent: AgentArgs,
    #[command(flatten)]
    output: JsonFlag,
    #[command(flatten)]
    syntax: SyntaxFlag,
}

pub(crate) fn run(args: &Args, cx: &Context) -> Result<ExitCode, Failure> {
    let agent = block_on(args.agent.find(cx))?;
    if args.output.json {
        output::text(&output::json_line(&agent.json))?;
    } else {
        output::text(&text::text(&agent.status, &agent.health(), args.syntax))?;
    }
    output::done()
}
