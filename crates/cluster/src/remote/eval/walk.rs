//! Reaches every node of a mesh from one of them, breadth first.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use futures_util::{StreamExt as _, stream};
use trunkline_proto::NodeName;

/// How far a [`walk`] goes.
#[derive(Clone, Copy, Debug)]
pub struct WalkLimits {
    /// The most nodes that are read.
    pub nodes: usize,
    /// The most links between the first node and one that is read.
    pub hops: usize,
    /// The most reads that run at once.
    pub at_once: usize,
}

impl WalkLimits {
    /// Reads all nodes, and all of one distance at once.
    pub const NONE: Self = Self {
        nodes: usize::MAX,
        hops: usize::MAX,
        at_once: usize::MAX,
    };
}

/// Reads `first` and all nodes that it reaches, each once. `read` gets the hops from `first` to a
/// node, which are none for `first` itself. `links` gives the links to follow from an answer.
pub async fn walk<T, F: Future<Output = T>>(
    first: &NodeName,
    limits: WalkLimits,
    read: impl Fn(Vec<NodeName>) -> F,
    links: impl Fn(&T) -> Option<&BTreeSet<NodeName>>,
) -> BTreeMap<NodeName, T> {
    let mut answers = BTreeMap::new();
    for _ in 0..=limits.hops {
        let mut round = routes(
            first,
            limits.nodes,
            |node| links(answers.get(node)?),
            |_, _| true,
        );
        round.retain(|node, _| !answers.contains_key(node));
        if round.is_empty() {
            break;
        }

        let reads = stream::iter(round).map(|(node, hops)| {
            let answer = read(hops);
            async move { (node, answer.await) }
        });
        answers.extend(
            reads
                .buffer_unordered(limits.at_once)
                .collect::<Vec<_>>()
                .await,
        );
    }
    answers
}

/// The shortest hops from `first` to each node that it reaches over known links, for the nearest
/// `max_nodes` nodes. `is_open` says whether a node may relay to a peer.
pub fn routes<'a, N: Clone + Ord>(
    first: &'a N,
    max_nodes: usize,
    links: impl Fn(&N) -> Option<&'a BTreeSet<N>>,
    is_open: impl Fn(&N, &N) -> bool,
) -> BTreeMap<N, Vec<N>> {
    let mut routes = BTreeMap::from([(first.clone(), Vec::new())]);
    let mut queue = VecDeque::from([(first, Vec::new())]);
    while let Some((node, hops)) = queue.pop_front() {
        for next in links(node).into_iter().flatten() {
            if routes.len() >= max_nodes {
                return routes;
            }
            if !routes.contains_key(next) && is_open(node, next) {
                let hops: Vec<_> = hops.iter().chain([next]).cloned().collect();
                routes.insert(next.clone(), hops.clone());
                queue.push_back((next, hops));
            }
        }
    }
    routes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Walks from `a`, and returns the hops to each node that was read. `b` is silent.
    async fn hops(limits: WalkLimits) -> Vec<String> {
        let name = |alive: char| format!("{alive}@h").parse::<NodeName>().unwrap();
        let read = async |hops: Vec<NodeName>| {
            let links = match hops.last().map_or("a", NodeName::alive) {
                "a" => Some("bc"),
                "c" => Some("abd"),
                "d" => Some("ce"),
                _ => None,
            };
            let links = links.map(|links| BTreeSet::from_iter(links.chars().map(name)));
            (String::from_iter(hops.iter().map(NodeName::alive)), links)
        };
        let answers = walk(&name('a'), limits, read, |(_, links)| links.as_ref()).await;
        answers.into_values().map(|(hops, _)| hops).collect()
    }

    #[tokio::test]
    async fn walk_takes_the_shortest_routes_within_its_limits() {
        let all = WalkLimits::NONE;
        assert_eq!(hops(all).await, ["", "b", "c", "cd", "cde"]);
        assert_eq!(
            hops(WalkLimits { hops: 2, ..all }).await,
            ["", "b", "c", "cd"]
        );
        assert_eq!(hops(WalkLimits { nodes: 2, ..all }).await, ["", "b"]);
    }
}
