//! The pod network of a node. It is routed and has no bridge.
//!
//! A pod has a /32 address on a veth pair, and a default route through 169.254.1.1. No interface
//! has this address: a permanent neighbor entry maps it to the host end of the pair. The host has
//! a /32 route to each pod, and a route to the pod CIDR of each other node, through a VXLAN
//! tunnel or through that node's address. All changes use netlink in the agent's network namespace.
//! Existing interfaces are found by name, and routes by their protocol number.
//!
//! [`PodNetwork::set`] compares the kernel's state with the desired one, so calling it again
//! restores what other programs removed. If nothing differs, it wakes no `NetworkWatch`.

mod addresses;
mod firewall;
mod host_links;
mod host_routes;
mod host_state;
mod overlap;
mod peer_ranges;
mod pod_range;
mod removal;
mod route_plan;
mod routes;
mod tunnel;
mod veth;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use ipnet::Ipv4Net;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use self::addresses::PodAddresses;
pub use self::firewall::remove_firewall_rules;
use self::firewall::{HostFirewall, TableSettings};
pub use self::host_links::POD_LINK_PREFIX;
use self::host_state::HostState;
pub use self::overlap::check_cluster_networks;
pub use self::pod_range::count_pod_addresses;
pub use self::removal::remove_host_network;
use crate::{NodeNetwork, RuntimeError};

/// How long a pod waits for the node's range, which may arrive just after the first pods.
const RANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// The fix for a Node with an unusable pod CIDR.
const INVALID_CIDR_ADVICE: &str = "delete the Node, so that its agent registers it again with a new CIDR";

/// The node's pod network and the addresses of its pods.
pub(crate) struct PodNetwork {
    addresses: Mutex<PodAddresses>,
    /// Whether the node has a range to take addresses from.
    has_range: watch::Sender<bool>,
    /// The MTU of new pods.
    mtu: AtomicU32,
    last_sync: tokio::sync::Mutex<LastSync>,
}

/// What one call of [`PodNetwork::set`] leaves for the next.
#[derive(Default)]
struct LastSync {
    firewall: HostFirewall,
    /// A problem is logged once for as long as it lasts.
    warnings: Vec<String>,
}

impl PodNetwork {
    /// Reads the stored address assignments from `data_dir`.
    pub(crate) fn open(data_dir: &Path) -> PodNetwork {
        PodNetwork {
            addresses: Mutex::new(PodAddresses::open(&data_dir.join("addresses.json"))),
            has_range: watch::Sender::default(),
            mtu: AtomicU32::new(route_plan::DEFAULT_MTU),
            last_sync: Default::default(),
        }
    }

    /// Sets the routes, the tunnel, the sysctls and the firewall rules. Logs and skips invalid CIDRs.
    pub(crate) async fn set(&self, network: &NodeNetwork) -> Result<(), RuntimeError> {
        let mut last = self.last_sync.lock().await;
        let mut warnings = routes::enable_forwarding();
        let outcome = self.sync(network, &mut last.firewall, &mut warnings).await;
        for warning in warnings.iter().filter(|warning| !last.warnings.contains(warning)) {
            tracing::warn!("{warning}");
        }
        last.warnings = warnings;
        outcome
    }

    /// A part that fails does not hold up the others.
    async fn sync(
        &self,
        network: &NodeNetwork,
        firewall: &mut HostFirewall,
        warnings: &mut Vec<String>,
    ) -> Result<(), RuntimeError> {
        let own = own_ranges(network, warnings);
        let cluster =
            network.cluster_cidr.as_ref().and_then(|text| text.parse().ok()).as_ref().map(Ipv4Net::trunc);
        let peers = peer_ranges::select_routable(&own, cluster, &network.peers);
        for reason in &peers.rejected {
            warnings.push(format!("cannot route to {reason}: {INVALID_CIDR_ADVICE}"));
        }
        let host = HostState::read().await?;
        warnings.extend(overlap::warnings(&host, cluster));
        let plan = host.plan(network, &peers.routed).await;
        self.mtu.store(plan.mtu, Ordering::Relaxed);
        self.lock().set_ranges(own.clone());
        self.has_range.send_replace(!own.is_empty());

        let source = host.local_route(network.address).map(|route| route.destination.addr());
        let mut outcome = routes::set(&host, &own, source, &plan).await;
        let pods = self.lock().assigned();
        for (pod_uid, ip) in pods {
            outcome = outcome.and(veth::restore_host_end(&host, &veth::host_name(&pod_uid), ip).await);
        }
        // Masters of version 0.1.0 do not send the pod network.
        let ranges = own.iter().chain(peers.routed.iter().map(|(range, _)| range)).copied();
        let Some(pods) = cluster.or_else(|| ranges.reduce(pod_range::common_supernet)) else {
            return outcome;
        };
        let settings = TableSettings {
            pods,
            nodes: peers.routed.iter().map(|(_, node)| *node).collect(),
            has_direct_routes: !plan.direct.is_empty(),
            manage_firewall: network.manage_firewall,
            metrics_ports: network.metrics_ports.clone(),
        };
        outcome.and(firewall.sync(settings, warnings).await)
    }

    /// Returns the pod's address, or assigns one.
    pub(crate) async fn allocate(&self, pod_uid: &str) -> Result<Ipv4Addr, RuntimeError> {
        // After the timeout, the allocation says what is missing.
        let _ =
            tokio::time::timeout(RANGE_TIMEOUT, self.has_range.subscribe().wait_for(|has_range| *has_range))
                .await;
        self.lock().allocate(pod_uid)
    }

    /// Connects the network namespace of a process to the pod network.
    pub(crate) async fn attach(&self, pod_uid: &str, pid: i32, ip: Ipv4Addr) -> Result<(), RuntimeError> {
        veth::attach(&veth::host_name(pod_uid), pid, ip, self.mtu.load(Ordering::Relaxed)).await
    }

    /// Disconnects a pod and releases its address. Idempotent.
    pub(crate) async fn detach(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        veth::detach(&veth::host_name(pod_uid)).await?;
        self.lock().release(pod_uid)
    }

    /// Replaces the address assignments with those of the existing sandboxes.
    pub(crate) fn adopt(&self, sandboxes: &BTreeMap<String, Option<Ipv4Addr>>) -> Result<(), RuntimeError> {
        self.lock().adopt(sandboxes)
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, PodAddresses> {
        self.addresses.lock().expect("lock is not poisoned")
    }
}

/// Parses this node's IPv4 pod CIDRs.
fn own_ranges(network: &NodeNetwork, warnings: &mut Vec<String>) -> Vec<Ipv4Net> {
    let mut own = Vec::new();
    for text in network.pod_cidrs.iter().filter(|range| !range.contains(':')) {
        match pod_range::parse(text) {
            Ok(range) => own.push(range),
            Err(reason) => {
                warnings.push(format!("this node's pod CIDR is invalid: {reason}: {INVALID_CIDR_ADVICE}"))
            }
        }
    }
    own
}

/// Serves an rtnetlink connection until it is dropped.
type ConnectionTask = AbortOnDropHandle<()>;

/// Opens an rtnetlink connection and runs it in a task.
fn connect() -> Result<(rtnetlink::Handle, ConnectionTask), RuntimeError> {
    let (connection, handle, _) = rtnetlink::new_connection()
        .map_err(|error| RuntimeError::Network(format!("opening rtnetlink: {error}")))?;
    Ok((handle, AbortOnDropHandle::new(tokio::spawn(connection))))
}

/// Adds the failed operation to an error.
fn network_error(operation: &str) -> impl Fn(rtnetlink::Error) -> RuntimeError + '_ {
    move |error| RuntimeError::Network(format!("{operation}: {error}"))
}

/// Treats one errno as success.
fn ignore_errno(outcome: Result<(), rtnetlink::Error>, errno: i32) -> Result<(), rtnetlink::Error> {
    match outcome {
        Err(rtnetlink::Error::NetlinkError(message)) if message.raw_code() == -errno => Ok(()),
        other => other,
    }
}
