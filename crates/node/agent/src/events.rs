//! Records Kubernetes Events about pods and the node. Best effort: workers put events into a bounded queue without
//! waiting, and one task sends them.

mod correlator;
pub(crate) mod sender;

use jiff::Timestamp;
use tokio::sync::mpsc;
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_model::container;
use xebec_model::pod::spec::{CONTAINERS, EPHEMERAL_CONTAINERS, INIT_CONTAINERS};

use crate::clock::Clock;

/// The length of the queue. Further events are dropped.
const QUEUE_LEN: usize = 256;

/// The size limit of a message, as in Kubernetes.
const MAX_MESSAGE_BYTES: usize = 1024;

/// An event about a pod or the Node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AgentEvent {
    /// Empty for the Node.
    namespace: String,
    name: String,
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
    queue: mpsc::Sender<AgentEvent>,
    clock: Clock,
}

impl EventRecorder {
    /// Returns a recorder, and the queue for the [`sender`].
    pub(crate) fn new(clock: Clock) -> (Self, mpsc::Receiver<AgentEvent>) {
        let (queue, receiver) = mpsc::channel(QUEUE_LEN);
        (Self { queue, clock }, receiver)
    }

    pub(crate) fn normal(&self, subject: &Object, container: &str, reason: &'static str, message: String) {
        self.record(subject, container, false, reason, message);
    }

    pub(crate) fn warning(&self, subject: &Object, container: &str, reason: &'static str, message: String) {
        self.record(subject, container, true, reason, message);
    }

    fn record(
        &self,
        subject: &Object,
        container: &str,
        warning: bool,
        reason: &'static str,
        message: String,
    ) {
        let event = AgentEvent {
            namespace: subject.namespace().to_owned(),
            name: subject.name().to_owned(),
            uid: subject.uid().to_owned(),
            field_path: field_path(subject, container),
            warning,
            reason,
            message: shorten(message, MAX_MESSAGE_BYTES),
            at: self.clock.now(),
        };
        if self.queue.try_send(event).is_err() {
            tracing::debug!(subject = subject.name(), reason, "dropping event: the queue is full");
        }
    }
}

fn field_path(subject: &Object, container: &str) -> String {
    if container.is_empty() {
        return String::new();
    }
    let mut lists = [INIT_CONTAINERS, EPHEMERAL_CONTAINERS].into_iter();
    let list = lists.find(|list| list.get(subject).any(|other| container::NAME.get(other) == container));
    format!("{}{{{container}}}", list.unwrap_or(CONTAINERS))
}
