//! The loops that run only on the Raft leader: the controllers, the scheduler, the hash check and the
//! expiry of events.
//!
//! Every write carries the leader's term. After a leadership change the store refuses the writes of the
//! old leader, even while its loops are still stopping.
//!
//! ```text
//! applied state ─► state changes ───────► index ─► keys ─► work queue ─► reconcile
//!        ▲                                                                  │ plan
//!        └──────────────── API server, fenced by the term ◄─ execute ◄──────┘
//! ```

mod acme;
mod api_services;
mod certificate_signer;
mod csi_calls;
mod driver;
mod event_expiry;
mod execute;
mod image_copies;
mod lease_expiry;
mod metric_fetches;
mod object_cache;
mod object_index;
mod panics;
mod queue_metrics;
mod running_plans;
mod scheduler_metrics;
mod scheduling;
mod state_changes;
pub(crate) mod upgrade_end;
mod view;
mod wakeups;
mod work_queue;

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use jiff::Timestamp;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use xebec_apiserver::clock::{Clock, SystemClock};
use xebec_apiserver::{ApiServer, RequestContext};
use xebec_controllers::{ClusterSettings, Controller, EventRecord};
use xebec_host::wakeups::next_tick;
use xebec_model::built_in_part::BuiltInPart;
use xebec_raft::Leadership;
use xebec_volume_operations::VolumeTerm;

use crate::agents::returned_nodes::ReturnedNodes;
use crate::cluster_settings;
use crate::events::EventRecorder;
use crate::further_addresses::FurtherAddresses;
use crate::leader::object_cache::ObjectCache;
use crate::leader::queue_metrics::QueueMetrics;
use crate::leader::scheduler_metrics::SchedulerMetrics;
use crate::master::{MasterContext, until_stopped};
use crate::own_threads::{OwnThreads, run_on};
use crate::pki::ClusterKeys;

/// The controllers and the scheduler can work at the same time.
pub(crate) const THREADS: usize = 2;
/// The delay before the loops restart after a failure.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// The [`LeaderContext::max_held_bytes`] of a real master.
const MAX_HELD_BYTES: usize = 16 << 20;

/// When a node was last heard from.
pub(crate) type LastSeen = Arc<dyn Fn(&str) -> Option<Timestamp> + Send + Sync>;
/// The client addresses of the masters, `host:port`, in a stable order.
pub(crate) type MasterAddresses = Arc<dyn Fn() -> Vec<String> + Send + Sync>;

/// Which loops a leader runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaderDuties {
    /// All of them.
    WholeCluster,
    /// Only what kube-apiserver does by itself.
    ApiServer,
    /// That, garbage collection and the deletion of namespaces.
    ApiServerAndDeletions,
}

impl LeaderDuties {
    fn controllers(self) -> Vec<Box<dyn Controller>> {
        match self {
            Self::WholeCluster => xebec_controllers::all(),
            Self::ApiServer => xebec_controllers::of_api_server(),
            Self::ApiServerAndDeletions => xebec_controllers::of_api_server()
                .into_iter()
                .chain(xebec_controllers::of_deletions())
                .collect(),
        }
    }
}

/// What the leader's loops work with.
pub(crate) struct LeaderContext {
    /// Which loops run.
    pub(crate) duties: LeaderDuties,
    /// The API server, for all reads and writes.
    pub(crate) api: Arc<ApiServer>,
    /// For the volumes and the end of an upgrade, which have records that are no objects.
    pub(crate) master: Weak<MasterContext>,
    /// Notified when the loops should look at the state again, see [`wakeups`].
    pub(crate) revisions: watch::Receiver<u64>,
    /// The cluster's settings.
    pub(crate) settings: ClusterSettings,
    /// The cluster's keys. The loops start anew when they change.
    pub(crate) keys: watch::Receiver<Arc<ClusterKeys>>,
    /// `cluster.disable` as it is stored. A leader with an older list would bring replaced parts back.
    pub(crate) disabled_parts: Arc<dyn Fn() -> Vec<BuiltInPart> + Send + Sync>,
    /// The clock.
    pub(crate) clock: Arc<dyn Clock>,
    /// When each node was last heard from.
    pub(crate) last_seen: LastSeen,
    /// When this master started.
    pub(crate) running_since: Instant,
    /// Since when this master could hear heartbeats without a break.
    pub(crate) listening_since: Arc<dyn Fn() -> Instant + Send + Sync>,
    /// The addresses of the masters.
    pub(crate) masters: MasterAddresses,
    /// Those of them that are silent or cut off.
    pub(crate) unavailable_masters: MasterAddresses,
    /// The addresses of their peer ports, and their further addresses with any port.
    pub(crate) peers: MasterAddresses,
    /// The nodes that were heard from for the first time, or after a silence.
    pub(crate) returned_nodes: Arc<ReturnedNodes>,
    /// How many bytes of decoded changes may wait for the controllers, which get them after the index. More changes
    /// are decoded a second time.
    pub(crate) max_held_bytes: usize,
}

/// One term of this master's leadership.
#[derive(Clone)]
pub(crate) struct LeaderTerm {
    pub(crate) number: u64,
    /// Monotonic, like the times of the nodes' heartbeats.
    pub(crate) since: Instant,
    pub(crate) context: Arc<LeaderContext>,
    /// The context's settings, with the present CAs.
    pub(crate) settings: Arc<ClusterSettings>,
    pub(crate) objects: Arc<ObjectCache>,
    pub(crate) events: Arc<EventRecorder>,
    pub(crate) queue_metrics: QueueMetrics,
    pub(crate) scheduler_metrics: Arc<SchedulerMetrics>,
    pub(crate) cancellation: CancellationToken,
}

impl LeaderTerm {
    /// Records an event in the name of its component.
    pub(crate) async fn record(&self, event: EventRecord) {
        self.events.record(&RequestContext::system(event.component, self.number), &event).await;
    }

    fn for_volumes(&self, master: &MasterContext) -> VolumeTerm {
        let term = self.clone();
        VolumeTerm {
            master: master.volumes.clone(),
            number: self.number,
            since: self.since,
            revisions: self.context.revisions.clone(),
            record_event: Arc::new(move |event| {
                let term = term.clone();
                Box::pin(async move { term.record(event).await })
            }),
        }
    }
}

/// Runs the loops whenever this master leads, until the master stops.
pub(crate) async fn run(shared: Arc<MasterContext>, threads: OwnThreads) {
    let leadership = shared.node.leadership();
    let stop = shared.stop.clone();
    let (sender, revisions) = watch::channel(0);
    let context = Arc::new(LeaderContext::from_master(&shared, revisions));
    let mut loops = pin!(run_on(&threads.handle, lead(context, leadership, stop)));
    tokio::select! {
        () = &mut loops => {}
        () = wakeups::relay(&**shared.api.store(), sender) => loops.await,
    }
}

impl LeaderContext {
    async fn wait_for_other_parts(&self, known: Vec<BuiltInPart>) {
        while (self.disabled_parts)() == known {
            next_tick(cluster_settings::CHECK_INTERVAL).await;
        }
    }

    fn from_master(shared: &Arc<MasterContext>, revisions: watch::Receiver<u64>) -> Self {
        let (node_timeout, eviction_timeout) = shared.config.node_timeouts();
        let settings = ClusterSettings {
            pod_cidr: shared.api.settings().pod_cidr,
            service_cidr: shared.api.settings().service_cidr,
            node_ports: shared.api.settings().node_ports.clone(),
            domain: shared.config.cluster.domain.clone(),
            api_names: shared.config.cluster.api_names(),
            // The master that stored it has checked it.
            load_balancer_pool: shared.config.cluster.load_balancer_pool().unwrap_or_default(),
            node_prefix: shared.config.cluster.node_cidr_mask_size(),
            node_timeout,
            eviction_timeout,
            ..ClusterSettings::default()
        };
        let for_peers = shared.clone();
        let for_parts = shared.clone();
        let for_liveness = shared.clone();
        let for_reception = shared.clone();
        let for_answers = shared.clone();
        let members = shared.clone();
        Self {
            duties: shared
                .config
                .envtest
                .as_ref()
                .map_or(LeaderDuties::WholeCluster, |envtest| envtest.duties),
            api: shared.api.clone(),
            master: Arc::downgrade(shared),
            revisions,
            settings,
            keys: shared.keys.subscribe(),
            disabled_parts: Arc::new(move || {
                let stored = cluster_settings::stored(&for_parts.node);
                stored.as_ref().unwrap_or(&for_parts.config.cluster).disabled_parts().to_vec()
            }),
            clock: Arc::new(SystemClock),
            last_seen: Arc::new(move |node| {
                Some(time_before(SystemClock.now(), for_liveness.liveness.silence(node)?))
            }),
            running_since: Instant::now(),
            listening_since: Arc::new(move || for_reception.liveness.listening_since()),
            masters: Arc::new(move || {
                let mut addresses: Vec<String> =
                    members.node.members().into_iter().map(|member| member.member.client_address).collect();
                addresses.sort();
                addresses
            }),
            unavailable_masters: Arc::new(move || {
                let answers = for_answers.node.recent_answers().into_iter();
                let unavailable = answers.filter(|(_, answer)| !answer.serves_clients());
                unavailable.map(|(status, _)| status.member.client_address).collect()
            }),
            peers: Arc::new(move || {
                let mut addresses = Vec::new();
                for known in for_peers.node.members() {
                    let further = FurtherAddresses::stored(&for_peers.node, known.raft_id).into_all();
                    addresses.extend(further.map(|address| SocketAddr::new(address, 0).to_string()));
                    addresses.push(known.member.peer_address);
                }
                addresses
            }),
            returned_nodes: shared.liveness.returned_nodes(),
            max_held_bytes: MAX_HELD_BYTES,
        }
    }
}

/// The time `age` before `now`.
pub(crate) fn time_before(now: Timestamp, age: Duration) -> Timestamp {
    now.checked_sub(age).unwrap_or(now)
}

/// Runs the loops whenever this master leads, until `stop`. All loops of a term end before those of
/// the next term start, and before this function returns.
pub(crate) async fn lead(
    context: Arc<LeaderContext>,
    mut leadership: watch::Receiver<Leadership>,
    stop: CancellationToken,
) {
    let queue_metrics = QueueMetrics::new(&mut context.api.prometheus_metrics().registry());
    let scheduler_metrics = Arc::new(SchedulerMetrics::new(&mut context.api.prometheus_metrics().registry()));
    let mut keys = context.keys.clone();
    loop {
        let term = tokio::select! {
            biased;
            () = stop.cancelled() => return,
            elected = leadership.wait_for(|leadership| leadership.leading.is_some()) => match elected {
                Ok(elected) => elected.leading.expect("checked by wait_for"),
                Err(_) => return,
            },
        };
        let cancellation = stop.child_token();
        let ca_pem = keys.borrow_and_update().client_bundle();
        let disabled_parts = (context.disabled_parts)();
        let parts_change = context.wait_for_other_parts(disabled_parts.clone());
        let mut loops = start(&LeaderTerm {
            settings: Arc::new(ClusterSettings { ca_pem, disabled_parts, ..context.settings.clone() }),
            number: term,
            since: Instant::now(),
            context: context.clone(),
            objects: Arc::default(),
            events: Arc::new(EventRecorder::new(context.api.clone())),
            queue_metrics: queue_metrics.clone(),
            scheduler_metrics: scheduler_metrics.clone(),
            cancellation: cancellation.clone(),
        });
        tracing::info!(term, "became leader; started the leader loops");
        // The order matters: loops that end because of a stop have not failed.
        let failed = tokio::select! {
            biased;
            () = stop.cancelled() => false,
            _ = leadership.wait_for(|leadership| leadership.leading != Some(term)) => false,
            Ok(()) = keys.changed() => false,
            () = parts_change => false,
            ended = loops.join_next() => {
                tracing::error!(term, ?ended, "a leader loop failed; restarting all loops");
                true
            }
        };
        cancellation.cancel();
        while loops.join_next().await.is_some() {}
        scheduler_metrics.set_pending(0, 0);
        tracing::info!(term, "stopped the leader loops");
        if failed {
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(RESTART_DELAY) => {}
            }
        }
    }
}

fn start(term: &LeaderTerm) -> JoinSet<()> {
    let mut loops = JoinSet::new();
    let stop = &term.cancellation;
    // The driver stops by itself, because it must wait until its plans have ended.
    loops.spawn(driver::run(term.clone(), term.context.duties.controllers()));
    loops.spawn(until_stopped(stop, api_services::run(term.clone())));
    loops.spawn(until_stopped(stop, event_expiry::run(term.clone())));
    loops.spawn(until_stopped(stop, term.objects.clone().expire()));
    if term.context.duties == LeaderDuties::WholeCluster {
        loops.spawn(until_stopped(stop, scheduling::run(term.clone())));
        loops.spawn(until_stopped(stop, certificate_signer::run(term.clone())));
        loops.spawn(until_stopped(stop, acme::run(term.clone())));
        loops.spawn(until_stopped(stop, lease_expiry::run(term.clone())));
        loops.spawn(until_stopped(stop, image_copies::run(term.clone())));
        loops.spawn(until_stopped(stop, csi_calls::run(term.clone())));
        if let Some(master) = term.context.master.upgrade() {
            loops.spawn(until_stopped(stop, upgrade_end::run(master.clone(), term.number)));
            loops.spawn(until_stopped(stop, xebec_volume_operations::lead(term.for_volumes(&master))));
        }
    }
    loops
}

#[cfg(test)]
mod tests;
