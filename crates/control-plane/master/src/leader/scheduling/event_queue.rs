//! Records the `Scheduled` Events behind the bindings, so that no pod waits for one. As in Kubernetes, Events
//! that do not fit into their namespace's share of the queue are dropped.

use futures::StreamExt as _;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use xebec_controllers::EventRecord;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};

use super::request_context;
use crate::leader::LeaderTerm;

const MAX_QUEUED_EVENTS: usize = 4096;
const MAX_CONCURRENT_EVENTS: usize = 32;

type QueuedEvent = (EventRecord, SharePermit);

/// Adds Events to an [`EventQueue`].
#[derive(Clone)]
pub(super) struct EventSender {
    channel: mpsc::UnboundedSender<QueuedEvent>,
    places: SharedLimit,
}

impl EventSender {
    pub(super) fn send_or_drop(&self, event: EventRecord) {
        if let Ok(place) = self.places.try_take(&event.involved.namespace, 1) {
            // The queue ends with the term.
            let _ = self.channel.send((event, place));
        }
    }
}

/// Dropping this ends the writes.
pub(super) struct EventQueue {
    sender: EventSender,
    _task: JoinSet<()>,
}

impl EventQueue {
    pub(super) fn start(term: &LeaderTerm) -> Self {
        let (channel, receiver) = mpsc::unbounded_channel();
        let places = SharedLimit::new("scheduler's unwritten Events", MAX_QUEUED_EVENTS, TenantShare::Half);
        let mut task = JoinSet::new();
        task.spawn(record_all(term.clone(), receiver));
        Self { sender: EventSender { channel, places }, _task: task }
    }

    pub(super) fn sender(&self) -> EventSender {
        self.sender.clone()
    }
}

async fn record_all(term: LeaderTerm, mut receiver: mpsc::UnboundedReceiver<QueuedEvent>) {
    let term = &term;
    let context = &request_context(term);
    let record = |(event, _): QueuedEvent| async move { term.events.record(context, &event).await };
    let queued = futures::stream::poll_fn(move |task| receiver.poll_recv(task));
    queued.for_each_concurrent(MAX_CONCURRENT_EVENTS, record).await;
}
