//! Why a pod's volumes keep it from a node. `Display` prints Kubernetes' wording.

/// Why a node cannot give a pod its volumes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VolumeConflict {
    /// This claim keeps the pod from every node.
    #[error("{}", .1.describe(.0))]
    Unusable(String, ClaimProblem),
    /// Another pod uses this `ReadWriteOncePod` claim.
    #[error(
        "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already \
         in-use by another pod"
    )]
    InUse(String),
    /// The node lacks this CSI driver, which asks that no pod goes there.
    #[error("{0} CSI driver is not installed on the node")]
    DriverMissing(String),
    /// The node has as many volumes of this CSI driver as it can take.
    #[error("node(s) exceed max volume count")]
    TooManyVolumes(String),
    /// The volume of this claim does not exist.
    #[error("node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)")]
    VolumeMissing(String),
    /// The node affinity of this claim's volume excludes the node.
    #[error("node(s) didn't match PersistentVolume's node affinity")]
    NodeAffinity(String),
    /// The volume of this claim is in another zone or region.
    #[error("node(s) had no available volume zone")]
    Zone(String),
    /// The node has no free volume for this claim, and none can be provisioned there.
    #[error("node(s) didn't find available persistent volumes to bind")]
    NoVolume(String),
    /// The node lacks what the local-disk volume of this claim needs.
    #[error("node(s) cannot create local-disk volumes")]
    NoLocalDisks(String),
    /// The node cannot have a copy of a replicated volume.
    #[error("node(s) cannot have replicated volumes ({cure})")]
    NoReplication {
        /// The name of the claim.
        claim: String,
        /// What to do on the host.
        cure: &'static str,
    },
    /// The CSI driver, or the node for a local disk, reports too little capacity for this claim.
    #[error("node(s) did not have enough free storage")]
    NoCapacity(String),
}

/// Why a claim keeps its pod from every node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClaimProblem {
    /// The claim does not exist.
    Missing,
    /// The claim of an ephemeral volume does not exist yet.
    NotCreated,
    /// The claim has the name of the pod's ephemeral volume, but another owner.
    NotOwned {
        /// The pod's namespace.
        namespace: String,
        /// The pod's name.
        pod: String,
    },
    /// The claim is being deleted.
    Terminating,
    /// The claim has lost the volume of this name.
    Lost(String),
    /// The volume of the claim is about to arrive on another node.
    Moving,
    /// The claim has no volume, and does not wait for a pod to get one.
    Unbound,
}

impl ClaimProblem {
    fn describe(&self, claim: &str) -> String {
        match self {
            Self::Missing => format!("persistentvolumeclaim {claim:?} not found"),
            Self::NotCreated => {
                format!(
                    "waiting for ephemeral volume controller to create the persistentvolumeclaim {claim:?}"
                )
            }
            Self::NotOwned { namespace, pod } => {
                format!(
                    "PVC {namespace}/{claim} was not created for pod {namespace}/{pod} (pod is not owner)"
                )
            }
            Self::Terminating => format!("persistentvolumeclaim {claim:?} is being deleted"),
            Self::Lost(volume) => {
                format!("persistentvolumeclaim {claim:?} bound to non-existent persistentvolume {volume:?}")
            }
            Self::Moving => format!("persistentvolumeclaim {claim:?} is moving to another node"),
            Self::Unbound => "pod has unbound immediate PersistentVolumeClaims".to_owned(),
        }
    }
}
