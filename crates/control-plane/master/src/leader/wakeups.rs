//! Tells the leader's loops that the state has changed.
//!
//! Waking their threads costs more than what they do for a ConfigMap or a custom object. So a stream of such changes
//! wakes them only now and then. Every other change, and any change after a quiet time, wakes them at once.

use std::pin::pin;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use xebec_apiserver::Store;
use xebec_kinds::resource_table;
use xebec_state::State;

/// The longest time for which routine changes gather.
const GATHERING_TIME: Duration = Duration::from_millis(20);
/// The built-in kinds that change often, and on which no pod's start waits in the leader.
const ROUTINE_RESOURCES: [&str; 4] = ["configmaps", "coordination.k8s.io/leases", "events", "secrets"];

/// Passes on the revisions of a store until it stops. Must run on the store's threads.
pub(super) async fn relay(store: &dyn Store, loops: watch::Sender<u64>) {
    let mut revisions = store.revisions();
    let mut gathering = pin!(sleep(Duration::ZERO));
    loop {
        let state = store.state();
        let now = Instant::now();
        let known = *loops.borrow();
        let is_new = state.revision() != known;
        let is_held = is_new && now < gathering.deadline() && is_routine(&state, known);
        if is_new && !is_held {
            loops.send_replace(state.revision());
            gathering.as_mut().reset(now + GATHERING_TIME);
        }
        drop(state);
        tokio::select! {
            () = &mut gathering, if is_held => {}
            changed = revisions.changed() => if changed.is_err() { return },
        }
    }
}

fn is_routine(state: &State, after: u64) -> bool {
    state.changed_resources(after).is_ok_and(|mut resources| {
        resources.all(|resource| {
            ROUTINE_RESOURCES.contains(&&**resource) || resource_table::by_storage_name(resource).is_none()
        })
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use xebec_apiserver::fake::MemoryStore;
    use xebec_state::{Key, Operation, Transaction};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_stream_of_routine_changes_gathers() {
        let store = Arc::new(MemoryStore::default());
        let (sender, mut loops) = watch::channel(0);
        let followed = store.clone();
        tokio::spawn(async move { relay(&*followed, sender).await });
        let mut delays = Vec::new();
        for resource in ["configmaps", "configmaps", "pods", "example.com/ships", "pods"] {
            let operations = vec![Operation::Put(Key::new(resource, "default", "a"), "{}".into())];
            let started = Instant::now();
            store.propose(Transaction { operations, ..Transaction::default() }).await.expect("applied");
            loops.changed().await.expect("the relay runs");
            delays.push(started.elapsed().as_millis());
        }
        assert_eq!(delays, [0, 20, 0, 20, 0]);
    }
}
