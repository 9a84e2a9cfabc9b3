//! The data types that the parts of a pod share, and accessors for its spec.

use std::borrow::Cow;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Container, Pod, PodSpec};
use serde_json::json;
use xebec_api::object::Object;

use super::admission::isolation::PodRejection;
use super::admission::spec_size;
use super::ephemeral::find_ephemeral;

/// The pod as the API wants it on this node.
#[derive(Clone, Debug)]
pub(crate) enum DesiredPod {
    /// The pod is bound to this node.
    Bound(Arc<Object>),
    /// The API no longer has the pod.
    Deleted,
}

impl DesiredPod {
    /// The pod, while the API has it.
    pub(crate) fn object(&self) -> Option<&Arc<Object>> {
        match self {
            Self::Bound(object) => Some(object),
            Self::Deleted => None,
        }
    }

    /// Whether nobody has asked to delete the pod.
    pub(crate) fn is_wanted(&self) -> bool {
        matches!(self, Self::Bound(object) if !object.is_terminating())
    }
}

/// A pod that is bound to this node, as an object and as a typed value.
#[derive(Clone)]
pub(crate) struct BoundPod {
    pub(crate) object: Arc<Object>,
    pub(crate) pod: Arc<Pod>,
    /// Set if the pod is [too large](spec_size). The typed pod then has an empty spec.
    pub(crate) size_rejection: Option<PodRejection>,
}

impl BoundPod {
    /// Parses a pod from the API. Logs the error and returns `None` if the pod is malformed.
    pub(crate) fn parse(object: &Arc<Object>) -> Option<Self> {
        let size_rejection = spec_size::find_rejection(object);
        let typed = match size_rejection {
            None => object.typed(),
            Some(_) => {
                let (metadata, status) = (object.get(&["metadata"]), object.get(&["status"]));
                Object::from_typed(
                    &json!({"metadata": metadata, "spec": {"containers": []}, "status": status}),
                )
                .typed()
            }
        };
        match typed {
            Ok(pod) => Some(Self { object: object.clone(), pod: Arc::new(pod), size_rejection }),
            Err(error) => {
                tracing::error!(%error, pod = object.name(), "failed to parse pod");
                None
            }
        }
    }

    /// Finds a container of any kind by name, also an ephemeral one.
    pub(crate) fn container(&self, name: &str) -> Option<Cow<'_, Container>> {
        let regular = find_container(&self.pod, name).map(Cow::Borrowed);
        regular.or_else(|| find_ephemeral(&self.pod, name).map(Cow::Owned))
    }

    /// The volumes in the pod's spec.
    pub(crate) fn volumes(&self) -> impl Iterator<Item = &xebec_model::Volume> {
        xebec_model::pod::spec::VOLUMES.get(&self.object).filter(|_| self.size_rejection.is_none())
    }
}

/// Converts between a part and its `k8s-openapi` type, while the crate has both.
pub(crate) fn bridge<T: serde::de::DeserializeOwned>(value: &impl serde::Serialize) -> T {
    serde_json::from_value(json!(value)).expect("the pod has been parsed")
}

/// A message to a pod's worker from its probes, hooks, volumes or the eviction loop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WorkerMessage {
    /// The run's `postStart` hook has succeeded.
    PostStartSucceeded { run: String },
    /// The run got its SIGTERM, after its `preStop` hook.
    SigtermSent { run: String },
    /// The run's startup probe has succeeded.
    StartupSucceeded { run: String },
    /// The run became ready or unready.
    ReadinessChanged { run: String, ready: bool },
    /// One attempt of a probe failed.
    ProbeFailed { run: String, message: String },
    /// The run failed a liveness probe, a startup probe or a hook, and must stop. `check` names which.
    RunFailed { run: String, check: &'static str, grace_seconds: Option<i64> },
    /// The pod's volumes no longer follow the API.
    VolumesNotUpdated { message: String },
    /// The pod must be evicted. `is_disruption` is true when the node is under pressure, false when the pod
    /// exceeds its own limit.
    Evict { message: String, is_disruption: bool },
    /// The pod must be evicted for a soft threshold, and may take this long to stop.
    EvictGracefully { message: String, grace_seconds: i64 },
}

/// The pod to evict, and the reason in the words of the kubelet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EvictionVictim {
    pub(crate) uid: String,
    pub(crate) name: String,
    pub(crate) message: String,
    pub(crate) cause: EvictionCause,
}

/// Why a pod is evicted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EvictionCause {
    HardThreshold,
    SoftThreshold {
        grace_seconds: i64,
    },
    /// The pod exceeds its own limit.
    OwnLimit,
}

/// Finds an init container or a main container by name.
pub(crate) fn find_container<'a>(pod: &'a Pod, name: &str) -> Option<&'a Container> {
    regular_containers(pod).find(|container| container.name == name)
}

/// The init containers, then the main containers.
pub(crate) fn regular_containers(pod: &Pod) -> impl Iterator<Item = &Container> {
    pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten().chain(&spec.containers))
}

/// Whether an init container keeps running beside the main containers.
pub(crate) fn is_sidecar(container: &Container) -> bool {
    container.restart_policy.as_deref() == Some("Always")
}

/// The `restartPolicy` of the pod.
pub(crate) fn pod_restart_policy(pod: &Pod) -> &str {
    pod.spec.as_ref().and_then(|spec| spec.restart_policy.as_deref()).unwrap_or("Always")
}

/// The main containers, then the sidecars.
pub(crate) fn long_running_containers(spec: &PodSpec) -> impl Iterator<Item = &Container> {
    let sidecars = spec.init_containers.iter().flatten().filter(|container| is_sidecar(container));
    spec.containers.iter().chain(sidecars)
}
