//! Follows a cluster as a client does: when its pods start, which nodes and pods it loses, how fast it answers.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use tokio::sync::watch;
use tokio::task::JoinSet;
use xebec_apimachinery::object::Object;
use xebec_client::{Client, Event, ListParams, Patch, Reason, WatchParams};
use xebec_json::json;
use xebec_model::object::metadata::DELETION_TIMESTAMP;
use xebec_model::{BuiltInKind, PodPhase, condition, namespace, node, pod};

use crate::wait::retry_overload;

/// A cluster in which no pod starts for this long has stalled.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);
const CALL_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Default)]
struct ClusterObservations {
    /// When each pod that does not run yet was first seen, by uid.
    pending_since: HashMap<String, Instant>,
    start_seconds: Vec<f64>,
    evicted_pods: HashSet<String>,
    lost_nodes: HashSet<String>,
    /// Why the observations are incomplete.
    gap: Option<String>,
}

impl ClusterObservations {
    fn record_pod(&mut self, pod: &Object, is_deleted: bool) {
        if pod.namespace() == "kube-system" {
            return;
        }
        if is_deleted || pod.is_terminating() {
            self.evicted_pods.insert(pod.uid().to_owned());
        } else if pod::phase(pod) == PodPhase::Pending {
            self.pending_since.entry(pod.uid().to_owned()).or_insert_with(Instant::now);
        } else if let Some(since) = self.pending_since.remove(pod.uid()) {
            self.start_seconds.push(since.elapsed().as_secs_f64());
        }
    }

    fn record_node(&mut self, node: &Object, is_deleted: bool) {
        if is_deleted || !condition::is_true(node, "Ready") {
            self.lost_nodes.insert(node.name().to_owned());
        }
    }
}

/// Dropping it ends its watches.
pub(super) struct ClusterObserver {
    seen: Arc<watch::Sender<ClusterObservations>>,
    _watches: JoinSet<()>,
}

impl ClusterObserver {
    pub(super) async fn start(client: &Client) -> Result<Self> {
        let params = ListParams::default();
        let revision = retry_overload(|| client.list(namespace::KIND, "", &params)).await?.resource_version;
        let seen = Arc::new(watch::Sender::default());
        let mut watches = JoinSet::new();
        let from_now =
            |fields| WatchParams { fields, resource_version: revision.clone(), ..WatchParams::default() };
        let pods = from_now(vec![pod::status::PHASE.to_string(), DELETION_TIMESTAMP.to_string()]);
        let nodes = from_now(vec![node::status::CONDITIONS.to_string()]);
        watches.spawn(follow(client.clone(), pod::KIND, pods, seen.clone(), ClusterObservations::record_pod));
        watches.spawn(follow(
            client.clone(),
            node::KIND,
            nodes,
            seen.clone(),
            ClusterObservations::record_node,
        ));
        Ok(Self { seen, _watches: watches })
    }

    pub(super) async fn wait_for_started(&self, pods: usize) -> Result<()> {
        let mut seen = self.seen.subscribe();
        loop {
            let started = self.read(|seen| seen.start_seconds.len())?;
            if started >= pods {
                return Ok(());
            }
            let progress = seen.wait_for(|seen| seen.start_seconds.len() > started || seen.gap.is_some());
            tokio::time::timeout(STALL_TIMEOUT, progress)
                .await
                .with_context(|| format!("stalled after {started} pods"))??;
        }
    }

    /// The time from each pod's creation until it ran.
    pub(super) fn start_seconds(&self) -> Result<Vec<f64>> {
        self.read(|seen| seen.start_seconds.clone())
    }

    pub(super) fn evicted_pods(&self) -> Result<usize> {
        self.read(|seen| seen.evicted_pods.len())
    }

    /// The number of nodes that were not Ready at some time since the last call.
    pub(super) fn take_lost_nodes(&self) -> Result<usize> {
        let count = self.read(|seen| seen.lost_nodes.len());
        self.seen.send_modify(|seen| seen.lost_nodes.clear());
        count
    }

    fn read<T>(&self, read: impl FnOnce(&ClusterObservations) -> T) -> Result<T> {
        let seen = self.seen.borrow();
        seen.gap.as_ref().map_or_else(|| Ok(read(&seen)), |why| anyhow::bail!("missed changes: {why}"))
    }
}

async fn follow(
    client: Client,
    kind: BuiltInKind,
    mut params: WatchParams,
    seen: Arc<watch::Sender<ClusterObservations>>,
    record: fn(&mut ClusterObservations, &Object, bool),
) {
    loop {
        let read = async {
            let mut events = client.watch(kind, "", &params).await?;
            while let Some((event, revision)) = events.next().await? {
                params.resource_version = revision;
                if let Event::Added(object) | Event::Modified(object) | Event::Deleted(object) = &event {
                    seen.send_modify(|seen| record(seen, object, matches!(event, Event::Deleted(_))));
                }
            }
            Ok::<_, xebec_client::ApiError>(())
        };
        match read.await {
            Err(error) if error.reason == Reason::Expired => {
                return seen.send_modify(|seen| seen.gap = Some(error.to_string()));
            }
            _ => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

/// The seconds that each of a steady series of gets and patches takes, until `work` ends.
pub(super) async fn time_calls_during(
    client: &Client,
    work: impl Future<Output = Result<()>>,
) -> Result<Vec<f64>> {
    let mut seconds = Vec::new();
    let calls = async {
        loop {
            let number = seconds.len();
            let started_at = Instant::now();
            if number % 2 == 0 {
                retry_overload(|| client.get(node::KIND, "", "hollow-0")).await?;
            } else {
                let patch = Patch::Merge(json!({"metadata": {"annotations": {"call": number.to_string()}}}));
                retry_overload(|| {
                    client.patch(xebec_model::service_account::KIND, "default", "default", &patch)
                })
                .await?;
            }
            seconds.push(started_at.elapsed().as_secs_f64());
            tokio::time::sleep(CALL_INTERVAL).await;
        }
    };
    tokio::select! {
        outcome = work => outcome?,
        failure = calls => return failure,
    }
    Ok(seconds)
}
