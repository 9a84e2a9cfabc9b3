//! The pod network of a node. It is routed and has no bridge.
//!
//! A pod has a /32 address on a veth pair, and a default route through 169.254.1.1 or fe80::1. No interface
//! has this address: a permanent neighbor entry maps it to the host end of the pair. The host has
//! a /32 route to each pod, and a route to the pod CIDR of each other node, through a VXLAN
//! tunnel or through that node's address. All changes use netlink in the agent's network namespace.
//! Existing interfaces are found by name, and routes by their protocol number.
//!
//! [`PodNetwork::set`] compares the kernel's state with the desired one, so calling it again
//! restores what other programs removed. If nothing differs, it wakes no `NetworkWatch`.

mod addresses;
mod connection_tracking;
mod firewall;
mod forwarding;
mod host_links;
mod host_routes;
mod host_state;
mod obstacles;
mod overlap;
mod peer_ranges;
mod pod_range;
mod removal;
mod route_plan;
mod routes;
mod tunnel;
mod veth;
mod wireguard;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::{FutureExt as _, Stream, TryStreamExt as _};
use ipnet::IpNet;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::ip::IpFamily;

use self::addresses::PodAddresses;
pub use self::firewall::remove_firewall_rules;
use self::firewall::{HostFirewall, TableSettings};
pub use self::host_links::{POD_LINK_PREFIX, is_cluster_interface};
use self::host_state::HostState;
pub use self::obstacles::{NetworkObstacles, find_obstacles};
pub use self::overlap::check_cluster_networks;
pub use self::pod_range::count_pod_addresses;
pub use self::removal::remove_host_network;
use self::wireguard::WireGuardDevice;
pub use self::wireguard::{WIREGUARD_PORT, WireGuardKey, WireGuardNetwork};
use crate::{NodeNetwork, RuntimeError};

/// How long a pod waits for the node's range, which may arrive just after the first pods.
const RANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// The fix for a Node with an unusable pod CIDR.
const INVALID_CIDR_ADVICE: &str = "delete the Node, so that its agent registers it again with a new CIDR";

/// The node's pod network and the addresses of its pods.
pub(crate) struct PodNetwork {
    /// By IP family.
    addresses: [Mutex<PodAddresses>; 2],
    /// The node's ranges, that of the primary family first.
    ranges: watch::Sender<Vec<IpNet>>,
    /// The MTU of new pods.
    mtu: AtomicU32,
    last_sync: tokio::sync::Mutex<LastSync>,
}

/// Finds a process in the network namespace of the pod with this UID.
pub(crate) type FindPodProcess<'a> = &'a (dyn Fn(&str) -> Option<i32> + Sync);

/// What one call of [`PodNetwork::set`] leaves for the next.
#[derive(Default)]
struct LastSync {
    firewall: HostFirewall,
    wireguard: WireGuardDevice,
    /// How often the link of each pod had come up, by the pod's UID.
    carrier_gains: BTreeMap<String, u32>,
    /// A problem is logged once for as long as it lasts.
    warnings: Vec<String>,
}

impl PodNetwork {
    /// Reads the stored address assignments from `data_dir`.
    pub(crate) fn open(data_dir: &Path) -> PodNetwork {
        PodNetwork {
            addresses: ["addresses.json", "addresses6.json"]
                .map(|name| Mutex::new(PodAddresses::open(&data_dir.join(name)))),
            ranges: watch::Sender::default(),
            mtu: AtomicU32::new(route_plan::DEFAULT_MTU),
            last_sync: Default::default(),
        }
    }

    /// Sets the routes, the tunnel, the sysctls and the firewall rules. Logs and skips invalid CIDRs.
    pub(crate) async fn set(
        &self,
        network: &NodeNetwork,
        find_process: FindPodProcess<'_>,
    ) -> Result<(), RuntimeError> {
        let mut last = self.last_sync.lock().await;
        let mut warnings = forwarding::enable(network.pod_cidrs.iter().any(|range| range.contains(':')));
        let outcome = self.sync(network, find_process, &mut last, &mut warnings).await;
        warnings.extend(connection_tracking::raise_limits());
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
        find_process: FindPodProcess<'_>,
        LastSync { firewall, wireguard, carrier_gains, .. }: &mut LastSync,
        warnings: &mut Vec<String>,
    ) -> Result<(), RuntimeError> {
        let own = own_ranges(network, warnings);
        let cluster = network.cluster_cidr.as_ref().and_then(|text| text.parse().ok());
        let peers = peer_ranges::select_routable(&own, cluster, &network.peers);
        for reason in &peers.rejected {
            warnings.push(format!("cannot route to {reason}: {INVALID_CIDR_ADVICE}"));
        }
        let host = HostState::read().await?;
        warnings.extend(overlap::warnings(&host, cluster));
        let mut plan = host.plan(network, &own, &peers.routed).await;
        if network.wireguard.is_some()
            && let Some(cluster) = cluster
        {
            plan.closed.extend(cluster.ranges());
        }
        self.mtu.store(plan.mtu, Ordering::Relaxed);
        for family in IpFamily::BOTH {
            self.lock(family)
                .set_ranges(own.iter().copied().filter(|range| family.has(range.addr())).collect());
        }
        self.ranges.send_replace(own.clone());

        let source = host.local_route(network.address).map(|route| route.destination.addr());
        let encrypted = network
            .wireguard
            .clone()
            .map(|it| it.within(plan.encrypted.iter().map(|(range, _)| *range).collect()));
        let device = wireguard.set(&host, encrypted.as_ref(), &own, plan.mtu).await;
        let routed = routes::set(&host, &own, source, &plan, device.as_ref().ok().copied().flatten()).await;
        let mut outcome = device.and(routed);
        // A device takes its routes with it, so it goes only after they are replaced.
        let devices = [
            (host_links::TUNNEL_NAME, plan.tunneled.is_empty() || own.is_empty()),
            (host_links::WIREGUARD_NAME, encrypted.is_none()),
        ];
        for (name, is_unused) in devices {
            if is_unused && let Some((index, _)) = host_links::find(&host.links, name) {
                outcome = outcome.and(host_links::delete(&host.handle, index).await);
            }
        }
        // The private address of a node behind NAT may be anybody's here.
        let endpoints =
            encrypted.iter().flat_map(|it| it.peers.values()).filter_map(|peer| Some(peer.endpoint?.ip()));
        let nodes: Vec<IpAddr> =
            plan.direct.iter().chain(&plan.tunneled).map(|(_, node)| *node).chain(endpoints).collect();
        outcome = outcome.and(self.restore_pod_links(&host, &own, find_process, carrier_gains).await);
        let settings = IpFamily::BOTH.map(|family| {
            // The pod network is unknown until a master has answered.
            let ranges = own
                .iter()
                .chain(peers.routed.iter().map(|(range, _)| range))
                .copied()
                .filter(|range| family.has(range.addr()));
            TableSettings {
                family,
                pods: cluster
                    .and_then(|cluster| cluster.range(family))
                    .or_else(|| ranges.reduce(pod_range::common_supernet)),
                publishes_ports: family == IpFamily::V6 && network.publishes_ipv6,
                has_wireguard: encrypted.is_some(),
                nodes: nodes.iter().copied().filter(|node| family.has(*node)).collect(),
                has_direct_routes: plan.direct.iter().any(|(range, _)| family.has(range.addr())),
                manage_firewall: network.manage_firewall,
                metrics_ports: network.metrics_ports.clone(),
                volume_links: network
                    .volume_links
                    .iter()
                    .copied()
                    .filter(|it| family.has(it.own.ip()))
                    .collect(),
            }
        });
        outcome.and(firewall.sync(settings, warnings).await)
    }

    async fn restore_pod_links(
        &self,
        host: &HostState,
        own: &[IpNet],
        find_process: FindPodProcess<'_>,
        carrier_gains: &mut BTreeMap<String, u32>,
    ) -> Result<(), RuntimeError> {
        let mut outcome = Ok(());
        let known_gains = std::mem::take(carrier_gains);
        let assigned = IpFamily::BOTH.map(|family| self.lock(family).assigned());
        for pod_uid in assigned.iter().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
            let ips: Vec<IpAddr> = assigned.iter().filter_map(|pods| pods.get(pod_uid).copied()).collect();
            let name = veth::host_name(pod_uid);
            outcome = outcome.and(veth::restore_host_end(host, &name, &ips, own).await);
            // The first gain is that of the pod's start.
            let gains = host_links::find(&host.links, &name).map_or(1, |(_, link)| link.carrier_gains.max(1));
            carrier_gains.insert(pod_uid.clone(), gains);
            if gains > known_gains.get(pod_uid).copied().unwrap_or(1)
                && let Some(pid) = find_process(pod_uid)
                && let Err(error) = veth::restore_pod_end(pid, &ips).await
            {
                tracing::warn!(pod_uid, %error, "cannot restore the gateway of a pod whose link was down");
            }
        }
        outcome
    }

    /// Returns the pod's address of each family, or assigns them.
    pub(crate) async fn allocate(&self, pod_uid: &str) -> Result<Vec<IpAddr>, RuntimeError> {
        // After the timeout, the allocation says what is missing.
        let _ = tokio::time::timeout(
            RANGE_TIMEOUT,
            self.ranges.subscribe().wait_for(|ranges| !ranges.is_empty()),
        )
        .await;
        let ranges = self.ranges.borrow().clone();
        let primary = ranges.first().map(|range| IpFamily::of(range.addr())).unwrap_or_default();
        let secondary = ranges.iter().any(|range| !primary.has(range.addr())).then(|| primary.other());
        std::iter::once(primary).chain(secondary).map(|family| self.lock(family).allocate(pod_uid)).collect()
    }

    /// Connects the network namespace of a process to the pod network.
    pub(crate) async fn attach(&self, pod_uid: &str, pid: i32, ips: &[IpAddr]) -> Result<(), RuntimeError> {
        let ranges = self.ranges.borrow().clone();
        veth::attach(&veth::host_name(pod_uid), pid, ips, &ranges, self.mtu.load(Ordering::Relaxed)).await
    }

    /// Disconnects a pod and releases its addresses. Idempotent.
    pub(crate) async fn detach(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        veth::detach(&veth::host_name(pod_uid)).await?;
        IpFamily::BOTH.map(|family| self.lock(family).release(pod_uid)).into_iter().collect()
    }

    /// Replaces the address assignments with those of the existing sandboxes.
    pub(crate) fn adopt(&self, sandboxes: &BTreeMap<String, Vec<IpAddr>>) -> Result<(), RuntimeError> {
        let adopt = |family: IpFamily| {
            let held = sandboxes
                .iter()
                .map(|(uid, ips)| (uid.clone(), ips.iter().copied().find(|ip| family.has(*ip))));
            self.lock(family).adopt(&held.collect())
        };
        IpFamily::BOTH.map(adopt).into_iter().collect()
    }

    fn lock(&self, family: IpFamily) -> std::sync::MutexGuard<'_, PodAddresses> {
        self.addresses[family as usize].lock().expect("lock is not poisoned")
    }
}

/// Parses this node's pod CIDRs.
fn own_ranges(network: &NodeNetwork, warnings: &mut Vec<String>) -> Vec<IpNet> {
    let mut own = Vec::new();
    for text in &network.pod_cidrs {
        match pod_range::parse(text) {
            Ok(range) if range.addr().is_ipv6() && !forwarding::kernel_has_ipv6() => warnings.push(
                "this node's pods get no IPv6: remove ipv6.disable from the kernel's options".to_owned(),
            ),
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
pub(crate) fn connect() -> Result<(rtnetlink::Handle, ConnectionTask), RuntimeError> {
    let (connection, handle, _) = rtnetlink::new_connection()
        .map_err(|error| RuntimeError::Network(format!("opening rtnetlink: {error}")))?;
    // If the connection fails, its requests report that.
    let task = tokio::spawn(connection.map(drop));
    Ok((handle, AbortOnDropHandle::new(task)))
}

/// Reads a whole table of the kernel, and begins again if the table changes meanwhile.
async fn dump<T, S>(
    operation: &str,
    request: impl Fn(&rtnetlink::Handle) -> S,
) -> Result<Vec<T>, RuntimeError>
where
    S: Stream<Item = Result<T, rtnetlink::Error>>,
{
    const MAX_ATTEMPTS: usize = 64;
    for _ in 0..MAX_ATTEMPTS {
        // A socket refuses a new dump while the rest of the last one waits.
        let (handle, _connection) = connect()?;
        match request(&handle).try_collect().await {
            Err(rtnetlink::Error::IncompleteDump) => tracing::debug!(operation, "the table has changed"),
            outcome => return outcome.map_err(network_error(operation)),
        }
    }
    Err(network_error(operation)(rtnetlink::Error::IncompleteDump))
}

/// Adds the failed operation to an error.
fn network_error(operation: &str) -> impl Fn(rtnetlink::Error) -> RuntimeError + '_ {
    move |error| RuntimeError::Network(format!("{operation}: {error}"))
}

/// Treats one errno as success.
fn ignore_errno(outcome: Result<(), rtnetlink::Error>, errno: i32) -> Result<(), rtnetlink::Error> {
    match outcome {
        Err(rtnetlink::Error::NetlinkError(message)) if message.to_io().raw_os_error() == Some(errno) => {
            Ok(())
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Dumps a table that changes during the first `changes` attempts. Its one row is the number of the attempt.
    async fn dump_changing_table(changes: usize) -> Result<Vec<usize>, RuntimeError> {
        let attempts = Cell::new(0);
        let request = |_: &rtnetlink::Handle| {
            attempts.update(|count| count + 1);
            let interruption = (attempts.get() <= changes).then_some(Err(rtnetlink::Error::IncompleteDump));
            futures::stream::iter([Ok(attempts.get())].into_iter().chain(interruption))
        };
        dump("listing rows", request).await
    }

    #[tokio::test]
    async fn an_interrupted_dump_begins_again_but_not_forever() {
        assert_eq!(dump_changing_table(2).await.expect("a whole table"), [3]);

        let error = dump_changing_table(usize::MAX).await.expect_err("no attempt is whole");
        assert!(error.to_string().contains("listing rows"), "{error}");
    }
}
