//! Checks this host, the route to each node, and the cluster. It changes nothing.
//!
//! `examination.rs` collects what the checks read. Each check has a file in `checks/`, and a row in
//! `checks/all.rs`. `links/verdict/` judges a link or a silent member. A question to a member goes
//! through `ask` in `cluster.rs`, which avoids bad links.

mod absent;
pub(crate) mod checks;
mod cluster;
mod each_member;
mod examination;
mod facts;
pub(crate) mod finding;
mod links;
mod load;
mod local_nodes;
mod member;
mod process;
pub(crate) mod report;
mod route;
pub(crate) mod summary;
mod targets;
mod wanted;
mod way;

use self::examination::Examination;
use self::process::Processes;
use self::report::Report;
use crate::console::failure::Failure;
use crate::context::Context;
use crate::reach::peer::ConnectionArgs;

/// What to examine.
pub(crate) struct Request<'a> {
    /// Nodes that should be one cluster. Without any, those of this host are examined.
    pub(crate) nodes: &'a [String],
    pub(crate) connection: &'a ConnectionArgs,
    /// Whether to send a large message over each link.
    pub(crate) large: bool,
    /// Whether to look for the processes that fill a saturated link.
    pub(crate) senders: bool,
    /// Whether to show the fingerprint of an accepted cookie.
    pub(crate) fingerprints: bool,
}

pub(crate) async fn examine(request: &Request<'_>, cx: &Context) -> Result<Report, Failure> {
    let mut exam = Examination::collect(request, cx).await?;
    let (asked, processes) = tokio::join!(
        checks::all::ask(&exam),
        Processes::describe(&exam.cluster, &exam.survey),
    );
    exam.processes = processes;
    // A large message can cost a link, so it comes after all other requests.
    if request.large {
        let limit = request.connection.timeout;
        exam.survey.send_large(&exam.cluster, limit).await;
    }
    Ok(checks::all::report(&exam, asked))
}
