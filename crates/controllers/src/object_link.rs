//! The relations by which controllers find objects without a scan. The driver indexes them.
//! [`crate::storage_link`] has those of volumes and claims.

use xebec_api::object::Object;

use crate::daemon_set::target_node;
use crate::owner::controller_name;
use crate::resources::PODS;

/// A set of objects that have something in common.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectLink {
    /// The pods of the DaemonSet with this uid that run on this node or wait for it.
    DaemonPodsOfNode(String, String),
}

impl ObjectLink {
    /// The sets that an object belongs to.
    #[must_use]
    pub fn from_object(resource: &str, object: &Object) -> Vec<Self> {
        match resource {
            PODS => daemon_pod_link(object).into_iter().collect(),
            _ => Vec::new(),
        }
    }
}

fn daemon_pod_link(pod: &Object) -> Option<ObjectLink> {
    controller_name(pod, "DaemonSet")?;
    Some(ObjectLink::DaemonPodsOfNode(pod.controller_uid()?.into(), target_node(pod)?))
}
