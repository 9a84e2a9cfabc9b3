//! Calls the controller service of CSI drivers, as `xebec_controllers::csi` plans it.
//!
//! This loop is apart from the controllers, because a call may take minutes and must delay none of their plans.

mod attempt;
mod call_queue;
mod driver_connection;
mod live_view;
mod messages;

use std::sync::Arc;

use futures::StreamExt as _;
use futures::future::{BoxFuture, OptionFuture};
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, sleep_until};
use xebec_controllers::ObjectKey;
use xebec_controllers::csi::{self, CsiView as _, CsiWork};
use xebec_state::State;

use self::attempt::attempt;
use self::call_queue::{AttemptOutcome, CallQueue};
use self::live_view::LiveView;
use crate::leader::state_changes::latest_changes;
use crate::leader::{LeaderTerm, panics};

/// Runs until the term ends. Calls in progress are dropped then, and the next leader repeats them.
pub(crate) async fn run(term: LeaderTerm) {
    let view = LiveView::new(&term);
    let mut queue = CallQueue::new();
    let mut revisions = term.context.revisions.clone();
    let mut seen = Arc::new(State::default());
    let mut attempts = FuturesUnordered::new();
    loop {
        revisions.borrow_and_update();
        let state = term.context.api.state();
        for resource in csi::WATCHED_RESOURCES {
            for change in latest_changes(&seen, &state, resource, &term.objects) {
                let keys = panics::contain(csi::COMPONENT, &change.object, || {
                    view.apply_change(&change);
                    csi::affected_keys(&view, resource, &change.object)
                });
                keys.into_iter().flatten().for_each(|key| queue.add(key));
            }
        }
        seen = state;
        while let Some(key) = queue.pop(Instant::now()) {
            attempts.extend(start(&term, &view, &mut queue, key));
            tokio::task::coop::consume_budget().await;
        }
        let due = queue.next_due();
        tokio::select! {
            Some((key, outcome)) = attempts.next() => queue.finish(key, outcome, Instant::now()),
            changed = revisions.changed() => if changed.is_err() { return },
            Some(()) = OptionFuture::from(due.map(sleep_until)) => {}
        }
    }
}

/// The attempt for a key, unless its object needs nothing or has to wait.
fn start<'a>(
    term: &'a LeaderTerm,
    view: &'a LiveView<'a>,
    queue: &mut CallQueue,
    key: ObjectKey,
) -> Option<BoxFuture<'a, (ObjectKey, AttemptOutcome)>> {
    let Some(found) = panics::catch(|| csi::find_work(view, &key)) else {
        let outcome = report_panic(&key);
        queue.finish(key, outcome, Instant::now());
        return None;
    };
    let Some(work) = found else {
        let exists = view.find(&key.resource, &key.namespace, &key.name).is_some();
        queue.finish(key, if exists { AttemptOutcome::Idle } else { AttemptOutcome::Done }, Instant::now());
        return None;
    };
    if let CsiWork::Task(task) = &work
        && !queue.begin_call(&key, &task.volume_name, Instant::now())
    {
        return None;
    }
    Some(Box::pin(async move {
        let outcome =
            panics::catch_async(attempt(term, view, &key, work)).await.unwrap_or_else(|| report_panic(&key));
        (key, outcome)
    }))
}

fn report_panic(key: &ObjectKey) -> AttemptOutcome {
    let ObjectKey { resource, namespace, name } = key;
    tracing::error!(resource, namespace, name, "the work for a CSI driver panicked; will retry");
    AttemptOutcome::Failed
}
