//! The pods that belong together with our own one, where no selector says which.

use super::server::Server;
use crate::DiscoverError;

/// Labels that the pods of one application share: those that Kubernetes recommends, and older
/// habits. The first set of which a pod has all is used.
const SETS: [&[&str]; 6] = [
    &["app.kubernetes.io/name", "app.kubernetes.io/instance"],
    &["app.kubernetes.io/name"],
    &["app.kubernetes.io/instance"],
    &["app"],
    &["k8s-app"],
    &["run"],
];

/// The selector for them.
pub(super) async fn selector(
    server: &Server,
    namespace: &str,
    own_pod: &str,
) -> Result<String, DiscoverError> {
    let unknown = |what: String| DiscoverError::NotReady {
        what,
        cure: "set kubernetes_selector to the labels of the pods or their service".into(),
    };
    let labels = server.labels(namespace, own_pod).await?;
    let labels = labels.ok_or_else(|| {
        unknown(format!(
            "kubernetes_selector is not set, and there is no pod {own_pod} in {namespace}"
        ))
    })?;
    let selectors = SETS.into_iter().filter_map(|set| {
        let pairs = set
            .iter()
            .map(|key| Some(format!("{key}={}", labels.get(*key)?)));
        Some(pairs.collect::<Option<Vec<_>>>()?.join(","))
    });
    selectors.into_iter().next().ok_or_else(|| {
        unknown(format!(
            "kubernetes_selector is not set, and the pod {own_pod} has no label app.kubernetes.io/name or app"
        ))
    })
}
