//! The leader's loop that deletes the aggregated objects of terminating namespaces.
//!
//! The Namespace controller requests a sweep and reads its result. Results live only in memory, so a new
//! leader sweeps again. Without a request, the loop sleeps.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use tokio::sync::Notify;
use xebec_apimachinery::object::Object;
use xebec_kinds::remaining_content::RemainingContent;

use super::remote_content::{NamespaceId, RemoteContent};
use super::resource_list::deletable_plural;
use super::{ApiAggregator, RemoteApi};
use crate::Store;

/// The time between the sweeps of a namespace that is not empty yet.
const SWEEP_INTERVAL: Duration = Duration::from_secs(3);
const MAX_CONCURRENT_SWEEPS: usize = 16;

/// The result of the last sweep of each namespace. Once a namespace is gone, the next pass drops its entry.
type SweepResults = BTreeMap<NamespaceId, Option<RemainingContent>>;
/// The plurals to delete in an API, or `None` while its server is down.
type SweptApi<'a> = (&'a RemoteApi, Option<Vec<String>>);

/// The requested sweeps.
#[derive(Default)]
pub(super) struct SweepQueue {
    results: Mutex<SweepResults>,
    requested: Notify,
}

impl SweepQueue {
    fn results(&self) -> MutexGuard<'_, SweepResults> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn unfinished(&self, store: &dyn Store) -> Vec<NamespaceId> {
        let mut results = self.results();
        results.retain(|namespace, _| namespace.is_terminating(store));
        let unfinished = results.iter().filter(|(_, result)| result.as_ref().is_none_or(|it| !it.is_empty()));
        unfinished.map(|(namespace, _)| namespace.clone()).collect()
    }
}

impl ApiAggregator {
    /// Requests the deletion of the aggregated objects in a terminating namespace. Returns what the last
    /// sweep left, or `None` before the first.
    pub fn request_sweep(&self, namespace: &Object) -> Option<RemainingContent> {
        if self.remote_apis(&self.store.state()).is_empty() {
            return Some(RemainingContent::default());
        }
        let sweeps = &self.sweeps;
        let wake = || {
            sweeps.requested.notify_one();
            None
        };
        sweeps.results().entry(NamespaceId::new(namespace)).or_insert_with(wake).clone()
    }

    /// Serves [`ApiAggregator::request_sweep`] until the future is dropped. Only the leader runs it.
    pub fn sweep_namespaces(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            loop {
                let had_work = self.sweep_unfinished().await;
                tokio::select! {
                    () = self.sweeps.requested.notified() => {}
                    () = tokio::time::sleep(SWEEP_INTERVAL), if had_work => {}
                }
            }
        })
    }

    /// One pass. Returns whether any namespace needed it.
    pub(crate) async fn sweep_unfinished(&self) -> bool {
        let namespaces = self.sweeps.unfinished(&*self.store);
        if namespaces.is_empty() {
            return false;
        }
        let remotes = self.remote_apis(&self.store.state());
        // The versions of a kind share their objects, so one of them is enough.
        let mut apis = Vec::new();
        let mut seen = BTreeSet::new();
        for remote in remotes.values().filter(|remote| remote.is_in_charge()) {
            let version = remote.describe(&self.outbound).await;
            let kinds = version.resources.iter().filter_map(deletable_plural);
            let kinds = kinds.filter(|plural| seen.insert((&remote.group, plural.clone())));
            apis.push((&**remote, (!version.stale).then(|| kinds.collect())));
        }
        for batch in namespaces.chunks(MAX_CONCURRENT_SWEEPS) {
            join_all(batch.iter().map(|namespace| self.sweep(namespace, &apis).boxed())).await;
        }
        true
    }

    async fn sweep(&self, namespace: &NamespaceId, apis: &[SweptApi<'_>]) {
        let mut remaining = RemainingContent::default();
        for (remote, kinds) in apis {
            if let Some(kinds) = kinds {
                RemoteContent { store: &*self.store, outbound: &self.outbound, remote, namespace }
                    .delete_all(kinds, &mut remaining)
                    .await;
            } else {
                remaining.stale_versions.insert(format!("{}/{}", remote.group, remote.version));
            }
        }
        self.sweeps.results().insert(namespace.clone(), Some(remaining));
    }
}
