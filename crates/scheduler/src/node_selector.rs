//! Node selectors of objects other than pods. They follow the rules of a pod's required node affinity.

use serde_json::Value;
use xebec_api::node_affinity::NodeAffinity;
use xebec_api::object::Object;

/// Parses a list of `nodeSelectorTerms`. Without a list, every node matches.
pub(crate) fn from_terms(terms: Option<Value>) -> NodeAffinity {
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let mut pod = Object::default();
    pod.set(&["spec", "affinity", "nodeAffinity", required, "nodeSelectorTerms"], terms);
    NodeAffinity::from_pod(&pod)
}
