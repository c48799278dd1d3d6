//! `trunkline reload`: makes the agent on this host read its configuration again.

use std::process::ExitCode;

use serde::Deserialize;

use crate::console::failure::Failure;
use crate::console::output::{self, JsonFlag, visible};
use crate::context::Context;
use crate::local_agent::AgentArgs;
use crate::runtime::block_on;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    agent: AgentArgs,
    #[command(flatten)]
    output: JsonFlag,
}

pub(crate) fn run(args: &Args, cx: &Context) -> Result<ExitCode, Failure> {
    block_on(async {
        let agent = args.agent.find_to_change(cx).await?;
        let lost = |error: std::io::Error| {
            let what = format!("the agent did not report the result: {error}");
            Failure::operation(what, agent.node.to_string(), "look at its log")
        };
        let json = match agent.reload().await.map_err(lost)? {
            Ok(json) => json,
            Err(mistake) => {
                let what =
                    format!("the new configuration is not applied, the old one stays: {mistake}");
                return Err(Failure::usage(what, "", ""));
            }
        };
        if args.output.json {
            output::text(&output::json_line(&json))?;
        } else {
            let changed: Changed = serde_json::from_str(&json).map_err(|e| lost(e.into()))?;
            output::text(&changed.text())?;
        }
        output::done()
    })
}

/// The agent's answer.
#[derive(Default, Deserialize)]
struct Changed {
    added: Vec<String>,
    changed: Vec<String>,
    removed: Vec<String>,
    settings: bool,
    #[serde(default)]
    cookie: bool,
    restart: Vec<String>,
}

impl Changed {
    fn text(&self) -> String {
        let settings = self
            .settings
            .then(|| "[engine], [hooks] or [admin]".to_owned());
        let settings = settings.into_iter().collect();
        let cookie = self
            .cookie
            .then(|| "the one that the node uses now".to_owned());
        let cookie = cookie.into_iter().collect();
        let lists = [
            ("new topologies", &self.added),
            ("changed topologies", &self.changed),
            ("removed topologies", &self.removed),
            ("changed settings", &settings),
            ("changed cookie", &cookie),
            ("needs a restart of the agent", &self.restart),
        ];
        let lists = lists.iter().filter(|(_, names)| !names.is_empty());
        let lines =
            lists.map(|(what, names)| visible(&format!("{what}: {}", names.join(", "))) + "\n");
        match lines.collect::<String>() {
            text if text.is_empty() => "nothing changed\n".to_owned(),
            text => text,
        }
    }
}
