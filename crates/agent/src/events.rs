//! Records Kubernetes Events about pods. Best effort: workers put events into a bounded queue without
//! waiting, and one task sends them.

mod correlator;
pub(crate) mod sender;

use jiff::Timestamp;
use tokio::sync::mpsc;
use xebec_api::excerpt::shorten;
use xebec_api::object::Object;
use xebec_model::container;
use xebec_model::pod::spec::{CONTAINERS, EPHEMERAL_CONTAINERS, INIT_CONTAINERS};

use crate::clock::Clock;

/// The length of the queue. Further events are dropped.
const QUEUE_LEN: usize = 256;

/// The size limit of a message, as in Kubernetes.
const MAX_MESSAGE_BYTES: usize = 1024;

/// An event about a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PodEvent {
    namespace: String,
    pod: String,
    uid: String,
    /// For example `spec.containers{web}`; `""` for the pod itself.
    field_path: String,
    warning: bool,
    reason: &'static str,
    message: String,
    at: Timestamp,
}

/// Queues events without waiting.
#[derive(Clone)]
pub(crate) struct EventRecorder {
    queue: mpsc::Sender<PodEvent>,
    clock: Clock,
}

impl EventRecorder {
    /// Returns a recorder, and the queue for the [`sender`].
    pub(crate) fn new(clock: Clock) -> (Self, mpsc::Receiver<PodEvent>) {
        let (queue, receiver) = mpsc::channel(QUEUE_LEN);
        (Self { queue, clock }, receiver)
    }

    pub(crate) fn normal(&self, pod: &Object, container: &str, reason: &'static str, message: String) {
        self.record(pod, container, false, reason, message);
    }

    pub(crate) fn warning(&self, pod: &Object, container: &str, reason: &'static str, message: String) {
        self.record(pod, container, true, reason, message);
    }

    fn record(&self, pod: &Object, container: &str, warning: bool, reason: &'static str, message: String) {
        let event = PodEvent {
            namespace: pod.namespace().to_owned(),
            pod: pod.name().to_owned(),
            uid: pod.uid().to_owned(),
            field_path: field_path(pod, container),
            warning,
            reason,
            message: shorten(message, MAX_MESSAGE_BYTES),
            at: self.clock.now(),
        };
        if self.queue.try_send(event).is_err() {
            tracing::debug!(pod = pod.name(), reason, "dropping event: the queue is full");
        }
    }
}

fn field_path(pod: &Object, container: &str) -> String {
    if container.is_empty() {
        return String::new();
    }
    let mut lists = [INIT_CONTAINERS, EPHEMERAL_CONTAINERS].into_iter();
    let list = lists.find(|list| list.get(pod).any(|other| container::NAME.get(other) == container));
    format!("{}{{{container}}}", list.unwrap_or(CONTAINERS))
}
