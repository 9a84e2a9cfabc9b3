//! Explains a PersistentVolumeClaim: whether it is bound, and which pods wait for it.

use xebec_api::object::Object;

use super::generic;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::pod_references::references;
use crate::explanation::Explanation;
use crate::wording::{kind_and_name, list};

/// Explains the state of a PersistentVolumeClaim.
pub(crate) fn explain(facts: &ClusterFacts, claim: &Object) -> Explanation {
    if claim.text(&["status", "phase"]) == "Bound" {
        let volume = claim.text(&["spec", "volumeName"]);
        return Explanation::healthy(
            claim,
            format!("{} is healthy: it is bound to the volume {volume}.", kind_and_name(claim)),
        );
    }
    let users = facts.in_namespace("Pod", claim.namespace()).into_iter().filter(|pod| {
        references(pod).iter().any(|it| it.kind == "PersistentVolumeClaim" && it.name == claim.name())
    });
    let users: Vec<&str> = users.map(Object::name).collect();
    let waiting = (!users.is_empty()).then(|| format!("Pods waiting for it: {}.", list(&users)));
    generic::explain(facts, claim).reason_if_some(waiting)
}
