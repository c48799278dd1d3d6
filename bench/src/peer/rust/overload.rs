//! A bounded pool, and more calls than it can do.

use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::task::JoinSet;
use trunkline_node::{Node, Target};
use trunkline_proto::NodeName;

use super::say;
use crate::line::Line;

/// Exports `bench:work(Milliseconds)`, which sleeps and returns the nanoseconds that it took.
pub(super) fn pool(node: &trunkline::Node, line: &Line) -> Result<()> {
    node.export_blocking("bench", "work", line.number("threads")?, |millis| {
        let begun = Instant::now();
        std::thread::sleep(Duration::from_millis(millis));
        begun.elapsed().as_nanos() as u64
    });
    node.max_waiting("bench", "work", line.number("waiting")?);
    say(&Line::new("serving"))
}

pub(super) async fn call(node: Node, line: &Line) -> Result<()> {
    let to: NodeName = line.text("to")?.parse()?;
    let work: u64 = line.number("work")?;
    let limit = Duration::from_millis(line.number("timeout")?);
    node.connect(&Target::new(to.clone())).await?;
    let mut ticks = tokio::time::interval(Duration::from_millis(line.number("every")?));
    let (begun, mut calls) = (Instant::now(), JoinSet::new());
    for _ in 0..line.number("count")? {
        ticks.tick().await;
        let (node, to, args) = (node.clone(), to.clone(), vec![work.into()]);
        calls.spawn(async move {
            let answer = node.erpc(&to, "bench", "work", args, limit).await;
            answer.ok()?.as_u64()
        });
    }
    let times = calls.join_all().await;
    say(&Line::new("overloaded")
        .with("ns", begun.elapsed().as_nanos())
        .with("useful", times.iter().flatten().sum::<u64>())
        .with("failed", times.iter().filter(|it| it.is_none()).count()))
}
