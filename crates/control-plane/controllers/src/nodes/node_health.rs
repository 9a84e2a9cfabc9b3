//! The health of nodes, by the heartbeats of their agents. Heartbeats cause no writes: the leader
//! remembers the last one of each node in memory. A leader that is new or was stalled waits for
//! heartbeats before it considers a node lost.
//!
//! A node without an agent, such as one of kwok or virtual-kubelet, is heard for as long as its Lease is valid.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::fencing::FENCED;
use xebec_model::object::metadata;
use xebec_model::taint::taints;
use xebec_model::well_known::{AGENT_RESTART_TIME, AGENT_RESTARTS_UNTIL};
use xebec_model::{condition, lease};

use crate::conditions;
use crate::resources::{LEASES, NODES};
use crate::view::ClusterView;

/// The taint by which an administrator states that a host is off.
pub(crate) const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";
/// The namespace of the Leases that have the names of nodes.
pub(crate) const LEASE_NAMESPACE: &str = "kube-node-lease";
/// A heartbeat is sent every second, and takes up to another second to reach the leader.
const RECENT_HEARTBEAT: Duration = Duration::from_secs(3);
/// How long a master that has just started waits for a node's first heartbeat. After a power
/// failure, hosts boot at different speeds.
const BOOT_TIMEOUT: Duration = Duration::from_secs(60);
/// A longer Lease would keep the pods of a dead node from moving.
const MAX_LEASE_DURATION: Duration = Duration::from_secs(600);

/// The time since the last heartbeat of a node, limited by the time for which this leader has
/// listened and by the age of the node. An announced restart of its agent does not count.
pub(crate) fn time_since_heartbeat(view: &dyn ClusterView, node: &Object, now: Timestamp) -> Duration {
    let created = metadata::CREATION_TIMESTAMP.find(node);
    let times = [Some(view.listening_since()), last_seen(view, node.name(), now), created];
    let latest = times.into_iter().flatten().max().unwrap_or(now);
    let restart_end = node.annotation(AGENT_RESTARTS_UNTIL).and_then(|text| text.parse().ok());
    // The limit holds whatever the node's clock says.
    let excused = restart_end.map_or(Duration::ZERO, |end| time_since(latest, end).min(AGENT_RESTART_TIME));
    time_since(latest, now).saturating_sub(excused)
}

/// How much longer a node may stay silent, unless its time is up. It counts only heartbeats.
pub(crate) fn time_until_timeout(view: &dyn ClusterView, node: &str, now: Timestamp) -> Option<Duration> {
    let latest = last_seen(view, node, now)?.max(view.listening_since());
    view.settings().node_timeout.checked_sub(time_since(latest, now)).filter(|left| !left.is_zero())
}

fn last_seen(view: &dyn ClusterView, node: &str, now: Timestamp) -> Option<Timestamp> {
    view.last_seen(node).or_else(|| Some(lease_end(view, node, now)?.min(now)))
}

/// When the Lease of a node expires. A renewal in the far future is a clock's error, and counts for nothing.
fn lease_end(view: &dyn ClusterView, node: &str, now: Timestamp) -> Option<Timestamp> {
    let lease = view.get(LEASES, LEASE_NAMESPACE, node)?;
    let renewed_at: Timestamp = lease::spec::RENEW_TIME.text(&lease).parse().ok()?;
    let seconds = lease::spec::LEASE_DURATION_SECONDS.get(&lease).try_into().ok()?;
    let duration = MAX_LEASE_DURATION.min(Duration::from_secs(seconds));
    if time_since(now, renewed_at) > duration {
        return None;
    }
    renewed_at.checked_add(duration).ok()
}

fn time_since(time: Timestamp, now: Timestamp) -> Duration {
    Duration::try_from(now.duration_since(time)).unwrap_or_default()
}

/// Whether the heartbeats of the node with this name arrive now.
pub(crate) fn is_heard(view: &dyn ClusterView, node: &str, now: Timestamp) -> bool {
    last_seen(view, node, now).is_some_and(|seen| time_since(seen, now) < RECENT_HEARTBEAT)
}

/// Whether this leader has itself seen the node stay silent. Its taint may be older than that.
pub(crate) fn is_lost(view: &dyn ClusterView, node: &Object, now: Timestamp) -> bool {
    let may_be_booting =
        last_seen(view, node.name(), now).is_none() && time_since(view.running_since(), now) < BOOT_TIMEOUT;
    !may_be_booting && time_since_heartbeat(view, node, now) >= view.settings().node_timeout
}

/// The other nodes that are ready and heard. Without any, the fault may well be the leader's.
/// Each is read only when the iterator reaches it.
pub(crate) fn healthy_peers<'a>(
    view: &'a dyn ClusterView,
    node: &'a Object,
    now: Timestamp,
) -> impl Iterator<Item = Object> + 'a {
    let others = std::iter::once(NODES).flat_map(move |resource| view.names(resource));
    let heard = others.filter(move |name| name != node.name() && is_heard(view, name, now));
    heard.filter_map(move |name| view.get(NODES, "", &name)).filter(is_ready)
}

/// Whether the node's agent stops its pods, for a shutdown of the host or for `xebec drain`.
pub(crate) fn is_shutting_down(node: &Object) -> bool {
    conditions::reason(node, "Ready") == "NodeShutdown"
}

/// Whether the node is not ready and declared to be off, so that none of its pods runs.
pub(crate) fn is_out_of_service(node: &Object) -> bool {
    !is_ready(node) && taints(node).iter().any(|taint| taint.key == OUT_OF_SERVICE)
}

/// Whether the node is not ready and has fenced itself, so that no pod of a StatefulSet runs on it.
pub(crate) fn is_fenced(node: &Object) -> bool {
    !is_ready(node) && taints(node).iter().any(|taint| taint.key == FENCED)
}

/// Whether the node's `Ready` condition is true.
#[must_use]
pub fn is_ready(node: &Object) -> bool {
    condition::is_true(node, "Ready")
}

/// How many nodes are not ready. This determines how fast pods are evicted from lost nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DisruptionState {
    /// Few nodes are not ready. Nodes are evicted one by one, 10 s apart.
    Normal,
    /// More than two nodes and at least 55% are not ready. A large cluster evicts slowly, a small
    /// one not at all.
    Partial,
    /// No node is ready. This suggests a failure of the masters' network, so nothing is evicted.
    Full,
}

/// The percentage of nodes from which [`DisruptionState::Partial`] applies.
const PARTIAL_DISRUPTION_PERCENT: usize = 55;
/// The number of nodes up to which a cluster is small.
const MAX_SMALL_CLUSTER_NODES: usize = 50;

impl DisruptionState {
    pub(crate) fn from_counts(not_ready: usize, nodes: usize) -> Self {
        if not_ready > 0 && not_ready == nodes {
            Self::Full
        } else if not_ready > 2 && not_ready * 100 >= PARTIAL_DISRUPTION_PERCENT * nodes {
            Self::Partial
        } else {
            Self::Normal
        }
    }

    /// The time between evictions of two nodes. `None` disables eviction.
    pub(crate) fn eviction_interval(self, nodes: usize) -> Option<Duration> {
        match self {
            Self::Normal => Some(Duration::from_secs(10)),
            Self::Partial if nodes > MAX_SMALL_CLUSTER_NODES => Some(Duration::from_secs(100)),
            Self::Partial | Self::Full => None,
        }
    }
}
