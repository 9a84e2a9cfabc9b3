//! The built-in class `replicated`, as far as it is a [local disk](crate::local_disk) with a second copy.
//!
//! The volume's node affinity and its node label name the node of the *primary* copy, and follow each failover. So pods,
//! backups and exports find it like any other local disk. [`replication`](crate::replication) has the record of the copies.

use xebec_apimachinery::object::Object;
use xebec_model::storage::PROVISIONED_BY;

use crate::local_path::local_path_node_label;

/// The name of the StorageClass.
pub const REPLICATED_CLASS: &str = "replicated";
/// Its provisioner.
pub const REPLICATED_PROVISIONER: &str = "xebec.io/replicated";
/// The one parameter of such a class: how many seconds the node of a copy may be away before another node gets the copy.
pub const REBUILD_AFTER: &str = "rebuildAfterSeconds";
/// How the two labels of a volume start by which nodes find their copies. The label of the node follows.
pub const COPY_LABEL_PREFIX: &str = "copy.xebec.io/";
/// The value of such a label.
pub const HAS_COPY: &str = "true";
/// The annotation of a Node with its [`ReplicationSupport`].
pub const REPLICATION_SUPPORT: &str = "xebec.io/replication-support";

/// Whether a host can have copies of replicated volumes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReplicationSupport {
    /// It lacks DRBD's programs. Such a Node has no annotation.
    #[default]
    NoTools,
    /// Its kernel lacks DRBD.
    NoModule,
    /// Somebody else uses its DRBD, whose helper program is one setting for the whole host.
    OtherUser,
    /// It can.
    Ready,
}

impl ReplicationSupport {
    /// What a Node reports.
    #[must_use]
    pub fn from_node(node: &Object) -> Self {
        let mut reported = [Self::NoModule, Self::OtherUser, Self::Ready].into_iter();
        reported.find(|it| it.annotation() == node.annotation(REPLICATION_SUPPORT)).unwrap_or_default()
    }

    /// The value of [`REPLICATION_SUPPORT`].
    #[must_use]
    pub fn annotation(self) -> Option<&'static str> {
        match self {
            Self::NoTools => None,
            Self::NoModule => Some("NoModule"),
            Self::OtherUser => Some("OtherUser"),
            Self::Ready => Some("Ready"),
        }
    }

    /// A clause that says what to do on the host, unless it is ready.
    #[must_use]
    pub fn cure(self) -> Option<&'static str> {
        match self {
            Self::NoTools => Some("install drbd-utils"),
            Self::NoModule => {
                Some("install a kernel with the module drbd of version 8.4, or its extra modules")
            }
            Self::OtherUser => {
                Some("remove the DRBD resources that Xebec has not made, also from /etc/drbd.d")
            }
            Self::Ready => None,
        }
    }
}

/// Whether the provisioner `replicated` has made a volume.
#[must_use]
pub fn is_replicated(volume: &Object) -> bool {
    volume.annotation(PROVISIONED_BY) == Some(REPLICATED_PROVISIONER)
}

/// The key of the label that a volume has if this node has one of its copies.
#[must_use]
pub fn copy_label(node: &str) -> String {
    format!("{COPY_LABEL_PREFIX}{}", local_path_node_label(node))
}

/// The label selector for the volumes that have a copy on this node.
#[must_use]
pub fn copy_selector(node: &str) -> String {
    format!("{}={HAS_COPY}", copy_label(node))
}
