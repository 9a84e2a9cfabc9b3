//! The data types that the parts of a pod share, and accessors for its spec.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::{Container, Volume, container, pod, volume};
use xebec_runtime::Sandbox;

use super::admission::isolation::PodRejection;
use super::admission::{field_types, spec_size};

/// The limit for a message that quotes a pod or its output, in its status, a queue or the log.
pub(crate) const MAX_MESSAGE_BYTES: usize = 2048;

/// What the worker knows about a run when its probes start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct InitialProbeState {
    /// Its startup probe has succeeded.
    pub(crate) started: bool,
    /// It was ready before the agent restarted.
    pub(crate) ready: bool,
    /// How long it has been running.
    pub(crate) age: Duration,
}

/// The pod as the API wants it on this node.
#[derive(Clone, Debug)]
pub(crate) enum DesiredPod {
    /// The pod is bound to this node.
    Bound(Arc<Object>),
    /// The API no longer has the pod, but the node saw no deletion, as after the restore of a backup. The pod stops
    /// gracefully, by its last known spec.
    Vanished(Arc<Object>),
    /// The API no longer has the pod.
    Deleted,
}

impl DesiredPod {
    pub(crate) fn vanished(mut pod: Object, now: Timestamp) -> Self {
        metadata::DELETION_TIMESTAMP.set(&mut pod, now);
        Self::Vanished(Arc::new(pod))
    }

    pub(crate) fn has_vanished(&self) -> bool {
        matches!(self, Self::Vanished(_))
    }

    /// The pod, unless it is deleted.
    pub(crate) fn object(&self) -> Option<&Arc<Object>> {
        match self {
            Self::Bound(object) | Self::Vanished(object) => Some(object),
            Self::Deleted => None,
        }
    }

    /// Whether nobody has asked to delete the pod.
    pub(crate) fn is_wanted(&self) -> bool {
        matches!(self, Self::Bound(object) if !object.is_terminating())
    }
}

/// A pod that is bound to this node, after the checks of its size and its fields' types.
#[derive(Clone)]
pub(crate) struct BoundPod {
    pub(crate) object: Arc<Object>,
    /// Set if the pod is [too large](spec_size). The object then has no spec, so its size costs no work.
    pub(crate) size_rejection: Option<PodRejection>,
}

impl BoundPod {
    /// Checks a pod from the API. Logs the error and returns `None` if the pod is malformed.
    pub(crate) fn parse(object: &Arc<Object>) -> Option<Self> {
        let size_rejection = spec_size::find_rejection(object);
        let object = if size_rejection.is_some() { Arc::new(without_spec(object)) } else { object.clone() };
        if let Some(field) = field_types::find_mistyped_field(&object) {
            tracing::error!(field, pod = object.name(), "failed to parse pod: a field has the wrong type");
            return None;
        }
        Some(Self { object, size_rejection })
    }

    /// Finds a container of any kind by name, also an ephemeral one.
    pub(crate) fn container(&self, name: &str) -> Option<&Container> {
        pod::find_container(&self.object, name)
    }

    /// The volumes in the pod's spec.
    pub(crate) fn volumes(&self) -> impl Iterator<Item = &Volume> {
        pod::spec::VOLUMES.get(&self.object)
    }
}

/// Copies the other fields. Removing the spec from a clone would copy it first.
fn without_spec(pod: &Object) -> Object {
    let fields = pod.as_map().iter().filter(|(name, _)| *name != pod::SPEC.name());
    Object::from_map(fields.map(|(name, value)| (name.clone(), value.clone())).collect())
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
    /// One attempt of a probe could not run, or passed but proves little.
    ProbeWarning { run: String, message: String },
    /// The run failed a liveness probe, a startup probe or a hook, and must stop. `check` names which.
    RunFailed { run: String, check: &'static str, grace_seconds: Option<i64> },
    /// The run is a system container of an earlier build, and must make way for a new one.
    RunOutdated { run: String },
    /// The pod's volumes no longer follow the API.
    VolumesNotUpdated { message: String },
    /// The pod must be evicted.
    Evict { message: String, cause: EvictionCause },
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

impl EvictionCause {
    /// How long the pod may take to stop. Only a soft threshold leaves it any time.
    pub(crate) fn grace_seconds(self) -> i64 {
        match self {
            Self::SoftThreshold { grace_seconds } => grace_seconds,
            Self::HardThreshold | Self::OwnLimit => 0,
        }
    }
}

/// Finds an init container or a main container by name.
pub(crate) fn find_regular_container<'a>(pod: &'a Object, name: &str) -> Option<&'a Container> {
    pod::regular_containers(pod).find(|container| container::NAME.get(container) == name)
}

pub(crate) fn find_image_volume<'a>(pod: &'a Object, image: &str) -> Option<&'a Volume> {
    pod::spec::VOLUMES.get(pod).find(|volume| volume::image::REFERENCE.find(volume) == Some(image))
}

/// Enough of a pod to stop it with the default grace period.
pub(crate) fn pod_without_spec(sandbox: &Sandbox) -> Object {
    let metadata = json!({"namespace": sandbox.namespace, "name": sandbox.name, "uid": sandbox.pod_uid});
    Object::from_typed(&json!({"metadata": metadata}))
}
