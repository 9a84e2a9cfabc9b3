//! Records the `Scheduled` Events behind the bindings, so that no pod waits for one. As in Kubernetes, Events
//! that do not fit into the queue are dropped.

use futures::StreamExt as _;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use xebec_controllers::EventRecord;

use super::request_context;
use crate::leader::LeaderTerm;

const MAX_QUEUED_EVENTS: usize = 2048;
const MAX_CONCURRENT_EVENTS: usize = 32;

/// Dropping this ends the writes.
pub(super) struct EventQueue {
    sender: mpsc::Sender<EventRecord>,
    _task: JoinSet<()>,
}

impl EventQueue {
    pub(super) fn start(term: &LeaderTerm) -> Self {
        let (sender, receiver) = mpsc::channel(MAX_QUEUED_EVENTS);
        let mut task = JoinSet::new();
        task.spawn(record_all(term.clone(), receiver));
        Self { sender, _task: task }
    }

    pub(super) fn sender(&self) -> mpsc::Sender<EventRecord> {
        self.sender.clone()
    }
}

async fn record_all(term: LeaderTerm, mut receiver: mpsc::Receiver<EventRecord>) {
    let term = &term;
    let context = &request_context(term);
    let record = |event: EventRecord| async move { term.events.record(context, &event).await };
    let queued = futures::stream::poll_fn(move |task| receiver.poll_recv(task));
    queued.for_each_concurrent(MAX_CONCURRENT_EVENTS, record).await;
}
