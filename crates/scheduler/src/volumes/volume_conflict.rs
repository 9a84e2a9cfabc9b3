//! Why a pod's volumes keep it from a node. `Display` prints Kubernetes' wording.

use std::fmt;

/// Why a node cannot give a pod its volumes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VolumeConflict {
    /// This claim keeps the pod from every node.
    Unusable(String, ClaimProblem),
    /// Another pod uses this `ReadWriteOncePod` claim.
    InUse(String),
    /// The node lacks this CSI driver, which asks that no pod goes there.
    DriverMissing(String),
    /// The node has as many volumes of this CSI driver as it can take.
    TooManyVolumes(String),
    /// The volume of this claim does not exist.
    VolumeMissing(String),
    /// The node affinity of this claim's volume excludes the node.
    NodeAffinity(String),
    /// The volume of this claim is in another zone or region.
    Zone(String),
    /// The node has no free volume for this claim, and none can be provisioned there.
    NoVolume(String),
    /// The CSI driver reports too little capacity for this claim.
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
    /// The claim has no volume, and does not wait for a pod to get one.
    Unbound,
}

impl fmt::Display for VolumeConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unusable(claim, problem) => return problem.describe(claim, f),
            Self::DriverMissing(driver) => {
                return write!(f, "{driver} CSI driver is not installed on the node");
            }
            Self::InUse(_) => {
                "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already \
                 in-use by another pod"
            }
            Self::TooManyVolumes(_) => "node(s) exceed max volume count",
            Self::VolumeMissing(_) => {
                "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)"
            }
            Self::NodeAffinity(_) => "node(s) didn't match PersistentVolume's node affinity",
            Self::Zone(_) => "node(s) had no available volume zone",
            Self::NoVolume(_) => "node(s) didn't find available persistent volumes to bind",
            Self::NoCapacity(_) => "node(s) did not have enough free storage",
        })
    }
}

impl ClaimProblem {
    fn describe(&self, claim: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing => write!(f, "persistentvolumeclaim {claim:?} not found"),
            Self::NotCreated => {
                write!(
                    f,
                    "waiting for ephemeral volume controller to create the persistentvolumeclaim {claim:?}"
                )
            }
            Self::NotOwned { namespace, pod } => {
                write!(
                    f,
                    "PVC {namespace}/{claim} was not created for pod {namespace}/{pod} (pod is not owner)"
                )
            }
            Self::Terminating => write!(f, "persistentvolumeclaim {claim:?} is being deleted"),
            Self::Lost(volume) => {
                write!(f, "persistentvolumeclaim {claim:?} bound to non-existent persistentvolume {volume:?}")
            }
            Self::Unbound => f.write_str("pod has unbound immediate PersistentVolumeClaims"),
        }
    }
}
