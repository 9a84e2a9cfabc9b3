//! What moves, backups and restores have in common: a task for each volume that asks for one, and their writes.

use std::collections::{BTreeMap, HashSet};
use std::convert::Infallible;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_apiserver::{ApiServer, RequestContext, Target};
use xebec_controllers::{EventRecord, EventType};
use xebec_json::json;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::storage::uses_volume;
use xebec_state::{Key, State, json_scan};
use xebec_volume_rules::sleeping_pods::list_sleeping_pods;

use crate::master::VolumeTerm;

/// The pause after each look at the state, so that other writes rarely wake the loop.
pub(crate) const PAUSE: Duration = Duration::from_millis(200);
/// Of an error that is stored in an annotation or a record.
pub(crate) const MAX_ERROR_BYTES: usize = 1024;
pub(crate) const EVICTION_RETRY_DELAY: Duration = Duration::from_secs(2);
const WORKLOADS_THAT_SLEEP: [&str; 2] = ["apps/deployments", "apps/statefulsets"];
const MAX_EDIT_ATTEMPTS: usize = 5;

/// The volumes that are being backed up. A move does not stop their pods meanwhile, since it would then have to wait.
#[derive(Clone, Default)]
pub(crate) struct RunningBackups(watch::Sender<HashSet<String>>);

impl RunningBackups {
    pub(crate) fn replace(&self, volumes: HashSet<String>) {
        self.0.send_replace(volumes);
    }

    pub(crate) fn contains(&self, volume: &str) -> bool {
        self.0.borrow().contains(volume)
    }
}

/// Keeps one task running for each request that `read` finds in a volume with this annotation. A task is dropped when
/// its request is gone, also if it has ended the request itself. Runs until the term ends.
pub(crate) async fn run_for_each<R: Ord + Clone, F: Future<Output = ()> + Send + 'static>(
    term: &VolumeTerm,
    annotation: &str,
    read: impl Fn(&Object) -> Option<R>,
    start: impl Fn(R) -> F,
) {
    let mut revisions = term.revisions.clone();
    let path = [ANNOTATIONS.path(), &[annotation]].concat();
    let mut running = BTreeMap::<R, AbortOnDropHandle<()>>::new();
    let mut seen_change = None;
    loop {
        let state = term.master.api.state();
        let change = Some(state.changed_at(VOLUMES.plural));
        if change != seen_change || running.values().any(AbortOnDropHandle::is_finished) {
            seen_change = change;
            let mut earlier = std::mem::take(&mut running);
            let entries = state.list(VOLUMES.plural, None).map(|(.., entry)| entry);
            let annotated = entries.filter(|entry| json_scan::find_rare(&entry.value, &path).is_some());
            for request in annotated.filter_map(|entry| read(&decode_entry(entry)?)) {
                let task = earlier.remove(&request).filter(|task| !task.is_finished());
                let begin = || AbortOnDropHandle::new(tokio::spawn(Box::pin(start(request.clone()))));
                let task = task.unwrap_or_else(begin);
                running.insert(request, task);
            }
        }
        drop(state);
        sleep(PAUSE).await;
        if running.is_empty() && revisions.changed().await.is_err() {
            return;
        }
    }
}

/// The pods of a node that are in the namespace of a volume's claim.
pub(crate) fn pods_beside(state: &State, node: &str, volume: &Object) -> Vec<Object> {
    let on_node = state.pods_on(node, None);
    let in_namespace = on_node.filter(|(namespace, ..)| ***namespace == *claim_ref::NAMESPACE.get(volume));
    in_namespace.filter_map(|(.., entry)| decode_entry(entry)).collect()
}

/// See [`list_sleeping_pods`].
pub(crate) fn sleeping_pods_of(state: &State, namespace: &str, volumes: &[Object]) -> Vec<Object> {
    let entries = WORKLOADS_THAT_SLEEP.into_iter().flat_map(|resource| state.list(resource, Some(namespace)));
    list_sleeping_pods(&Vec::from_iter(entries.filter_map(|(.., entry)| decode_entry(entry))), volumes)
}

/// The pods of a node that have a volume's claim and have not finished.
pub(crate) fn pods_using(state: &State, node: &str, volume: &Object) -> Vec<Object> {
    let mut pods = pods_beside(state, node, volume);
    pods.retain(|pod| uses_volume(pod, volume));
    pods
}

/// Writes in the name of one of the leader's loops, and only during its term.
#[derive(Clone)]
pub(crate) struct VolumeWriter {
    pub(crate) term: VolumeTerm,
    pub(crate) component: &'static str,
}

impl VolumeWriter {
    pub(crate) fn api(&self) -> &ApiServer {
        &self.term.master.api
    }

    fn context(&self) -> RequestContext {
        RequestContext::system(self.component, self.term.number)
    }

    pub(crate) fn read(&self, name: &str) -> Option<Object> {
        self.api().state().get(&Key::new(VOLUMES.plural, "", name)).and_then(decode_entry)
    }

    /// Fails if the stored volume has another version.
    pub(crate) async fn update(&self, volume: Object) -> Result<Object, ApiError> {
        let target = Target::from_object(&volume)?;
        self.api().update(&self.context(), &target, volume).await
    }

    /// Changes the stored version of a volume, whichever it is.
    pub(crate) async fn edit(
        &self,
        known: &Object,
        change: impl Fn(&mut Object) -> anyhow::Result<()>,
    ) -> anyhow::Result<Object> {
        let mut attempts = 1;
        loop {
            let stored = self.read(known.name()).filter(|stored| stored.uid() == known.uid());
            let stored = stored.ok_or_else(|| ApiError::not_found("", VOLUMES.plural, known.name()))?;
            let mut changed = stored.clone();
            change(&mut changed)?;
            if changed == stored {
                return Ok(stored);
            }
            match self.update(changed).await {
                Err(error) if error.reason == Reason::Conflict && attempts < MAX_EDIT_ATTEMPTS => {
                    attempts += 1
                }
                outcome => return Ok(outcome?),
            }
        }
    }

    pub(crate) async fn record(&self, object: &Object, kind: EventType, reason: &str, message: String) {
        (self.term.record_event)(EventRecord::new(object, self.component, kind, reason, message)).await;
    }

    /// Reports the first refusal as an event of `subject`. Pods that come later cannot start, so they are left alone.
    /// Their controller would replace them again and again.
    pub(crate) async fn keep_evicting(&self, pods: &[Object], subject: &Object, reason: &str) -> Infallible {
        let mut is_reported = false;
        while let Some(refusal) = self.evict(pods).await {
            if !std::mem::replace(&mut is_reported, true) {
                self.record(subject, EventType::Warning, reason, refusal).await;
            }
            sleep(EVICTION_RETRY_DELAY).await;
        }
        std::future::pending().await
    }

    /// Returns why a pod stays, such as a PodDisruptionBudget.
    pub(crate) async fn evict(&self, pods: &[Object]) -> Option<String> {
        self.ask_for_evictions(&self.context(), pods).await
    }

    /// What [`Self::evict`] would return.
    pub(crate) async fn find_eviction_obstacle(&self, pods: &[Object]) -> Option<String> {
        self.ask_for_evictions(&RequestContext { dry_run: true, ..self.context() }, pods).await
    }

    async fn ask_for_evictions(&self, context: &RequestContext, pods: &[Object]) -> Option<String> {
        let mut refusal = None;
        for pod in pods.iter().filter(|pod| !pod.is_terminating()) {
            let eviction = Object::from_typed(&json!({
                "apiVersion": "policy/v1", "kind": "Eviction",
                "metadata": {"namespace": pod.namespace(), "name": pod.name()},
                "deleteOptions": {"preconditions": {"uid": pod.uid()}},
            }));
            let evicted = async {
                let target = Target::from_object(pod)?.subresource("eviction");
                self.api().create(context, &target, eviction).await
            };
            match evicted.await {
                // The pod is gone, or its name is another pod's.
                Err(error) if !matches!(error.reason, Reason::NotFound | Reason::Conflict) => {
                    refusal = Some(format!("Waiting for pod {}: {error}", pod.name()));
                }
                _ => {}
            }
        }
        refusal
    }
}
