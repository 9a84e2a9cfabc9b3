//! The proxy's data path: transparent sockets, nftables sets, routes and worker threads.
//!
//! The engine knows nothing of the API. The caller compiles Services into [`ServicePort`]s and
//! passes them to [`Engine::apply`]. [`Engine::stop`] removes the engine's state from the kernel;
//! dropping the engine does not.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::sync::Arc;

use ipnet::IpNet;
use xebec_api::ip::{DualStackCidr, IpFamily};
use xebec_dataplane::{ProxyNode, ServicePort};
use xebec_netlink::nftables::{TableVersion, find_table, proxy_table};
use xebec_netlink::{NetlinkError, PacketLog, policy_routing};

use crate::forward::Forwarder;
use crate::nft::{self, SetElements};
use crate::raw_packets::RawSender;
use crate::routes::Routes;
use crate::time_wait_reuse::{self, TimeWaitReuse};
use crate::udp::{self, UdpWorker};
use crate::workers::{Listeners, Workers};
use crate::{handshake, host_networks};

/// The maximum number of UDP flows at once. Each takes a file descriptor.
const MAX_FLOWS: usize = 1 << 14;
/// How many ports to try. The TCP and UDP sockets need the same port number.
const MAX_PORT_ATTEMPTS: usize = 16;

/// Why the engine cannot run.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    /// A transparent socket did not open.
    #[error("cannot open the transparent listener (is CAP_NET_ADMIN missing?): {0}")]
    Listener(#[source] io::Error),
    /// A network of the node lies inside the Service network.
    #[error(
        "network {network} of interface {interface} is inside the Service network {services} and would become \
         unreachable from this node: choose a different cluster.service_cidr"
    )]
    NetworkOverlap {
        /// The node's interface.
        interface: String,
        /// The interface's network.
        network: IpNet,
        /// The Service network.
        services: IpNet,
    },
    /// The kernel refused a table, a rule or a route.
    #[error(transparent)]
    Netlink(#[from] NetlinkError),
    /// A blocking task that talks to the kernel panicked.
    #[error("a task that configures the kernel failed: {0}")]
    Task(#[from] tokio::task::JoinError),
}

/// A running engine.
pub(crate) struct Engine {
    forwarder: Arc<Forwarder>,
    /// The elements in the kernel's sets. `None` at the start and after a failure.
    elements: Option<SetElements>,
    /// The table that this engine installed.
    table: Option<TableVersion>,
    settings: nft::TableSettings,
    workers: Workers,
    udp_worker: UdpWorker,
    time_wait_reuse: TimeWaitReuse,
}

impl Engine {
    /// Opens the sockets, installs the routes and starts the workers. The nftables table of an
    /// earlier proxy stays in place until the first [`Engine::apply`]. `limit` bounds the open
    /// connections, and also the UDP flows.
    pub(crate) async fn start(services: IpNet, pods: IpNet, limit: usize) -> Result<Self, EngineError> {
        match host_networks::find_overlap(services) {
            Ok(None) => {}
            Ok(Some((interface, network))) => {
                return Err(EngineError::NetworkOverlap { interface, network, services });
            }
            Err(error) => tracing::warn!(%error, "cannot list the node's networks"),
        }
        let family = IpFamily::of(services.addr());
        let (listeners, udp_socket) = open_sockets(family).map_err(EngineError::Listener)?;
        let listener = listeners.address;
        run_blocking(move || policy_routing::install_routes(services)).await?;
        let raw_sender = open_raw_sender(family);
        let forwarder = Arc::new(Forwarder::new(pods, raw_sender.clone()));
        let worker_forwarder = Arc::clone(&forwarder);
        let workers = tokio::task::spawn_blocking(move || Workers::start(listeners, worker_forwarder, limit));
        let workers = workers.await?.map_err(EngineError::Listener)?;
        let holds_handshakes =
            raw_sender.is_some_and(|sender| hold_handshakes(family, &workers, sender, &forwarder));
        let settings = nft::TableSettings { listener, services, pods, holds_handshakes };
        let udp_worker = UdpWorker::start(udp_socket, Arc::clone(&forwarder), limit.min(MAX_FLOWS));
        let udp_worker = udp_worker.map_err(EngineError::Listener)?;
        let time_wait_reuse = TimeWaitReuse::enable();
        Ok(Self { forwarder, elements: None, table: None, settings, workers, udp_worker, time_wait_reuse })
    }

    pub(crate) fn family(&self) -> IpFamily {
        self.settings.family()
    }

    /// Switches to new routes and node addresses. Writes only the changed elements to the kernel's
    /// sets; if that fails, rebuilds the table.
    pub(crate) async fn apply(&mut self, ports: &[ServicePort], node: &ProxyNode) -> Result<(), EngineError> {
        let previous = self.forwarder.routes();
        let routes = Routes::build(&previous, ports).with_nodes(&node.host_addresses());
        let routes = Arc::new(routes.with_pod_range(node.pod_range));
        let further = self.further_addresses(ports, node);
        let (old, new) = (self.elements.take(), SetElements { further, ..routes.elements() });
        // Routes come first, so that the sets never redirect a packet that has no route.
        self.forwarder.set_routes(Arc::clone(&routes));
        self.udp_worker.wake();
        previous.abort_removed_endpoints(&routes);
        let (new_elements, settings) = (new.clone(), self.settings);
        let table = self.table;
        self.table = run_blocking(move || {
            if old.as_ref().is_none_or(|old| old.further != new.further) {
                policy_routing::set_address_routes(settings.family(), &new.further)?;
            }
            match old.map(|old| nft::update_sets(settings.family(), &old, &new)) {
                Some(Ok(())) => return Ok(table),
                Some(Err(error)) => {
                    tracing::warn!(%error, "cannot update the nftables sets; rebuilding the table")
                }
                None => {}
            }
            nft::install_table(&settings, &new).map(Some)
        })
        .await?;
        self.elements = Some(new_elements);
        Ok(())
    }

    /// The ClusterIPs outside the Service network. That of a node is left out, so that it stays reachable.
    fn further_addresses(&self, ports: &[ServicePort], node: &ProxyNode) -> BTreeSet<IpAddr> {
        let is_host =
            |address: &IpAddr| node.own_addresses.contains(address) || node.node_addresses.contains(address);
        let addresses = ports.iter().flat_map(|port| &port.addresses).map(|address| address.ip());
        addresses.filter(|address| !self.settings.services.contains(address) && !is_host(address)).collect()
    }

    /// Restores kernel state that others removed: a firewall restart flushes every table, and a
    /// network daemon drops rules and routes that it does not know. After a failure, the next
    /// [`Engine::apply`] rebuilds everything.
    pub(crate) async fn restore_kernel_state(&mut self) -> Result<(), EngineError> {
        let Some(elements) = self.elements.take() else { return Ok(()) };
        let (new_elements, settings) = (elements.clone(), self.settings);
        let table = self.table;
        self.table = run_blocking(move || {
            policy_routing::install_routes(settings.services)?;
            if !new_elements.further.is_empty() {
                policy_routing::set_address_routes(settings.family(), &new_elements.further)?;
            }
            if table.map_or(Ok(false), TableVersion::is_intact)? {
                return Ok(table);
            }
            tracing::warn!("the nftables table was changed by another program; recreating it");
            nft::install_table(&settings, &new_elements).map(Some)
        })
        .await?;
        self.elements = Some(elements);
        Ok(())
    }

    /// Closes every connection, then removes the proxy's state from the kernel. There is no
    /// draining: connections cannot outlive the rules that deliver their packets.
    pub(crate) async fn stop(self) -> Result<(), EngineError> {
        let Self { settings, workers, udp_worker, time_wait_reuse, .. } = self;
        run_blocking(move || {
            workers.stop();
            udp_worker.stop();
            drop(time_wait_reuse);
            remove_kernel_state(settings.services)
        })
        .await
    }
}

/// Removes the kernel state of a proxy that was killed. If its nftables table still exists, this
/// also resets `tcp_tw_reuse`. A proxy that stops by itself uses `Engine::stop`.
///
/// # Errors
/// The kernel refused a request.
pub fn clean_up(service_cidr: DualStackCidr) -> Result<(), NetlinkError> {
    service_cidr.ranges().try_for_each(|services| {
        if find_table(proxy_table(IpFamily::of(services.addr())))?.is_some() {
            time_wait_reuse::restore_default();
        }
        remove_kernel_state(services)
    })
}

/// Removes the table, the rule and the routes. It is not an error if they do not exist.
///
/// # Errors
/// The kernel refused a request.
fn remove_kernel_state(service_cidr: IpNet) -> Result<(), NetlinkError> {
    proxy_table(IpFamily::of(service_cidr.addr())).delete().and(policy_routing::remove_routes(service_cidr))
}

async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, NetlinkError> + Send + 'static,
) -> Result<T, EngineError> {
    Ok(tokio::task::spawn_blocking(work).await??)
}

/// Masters of release 0.2.0 do not grant the capability, and Services must work during their upgrade.
fn open_raw_sender(family: IpFamily) -> Option<Arc<RawSender>> {
    let opened = RawSender::open(family).inspect_err(|error| {
        tracing::error!(%error, "without CAP_NET_RAW, NetworkPolicies miss some connections to Services");
    });
    opened.ok().map(Arc::new)
}

/// Starts [`handshake::run`] on a worker. Returns whether it could.
fn hold_handshakes(
    family: IpFamily,
    workers: &Workers,
    sender: Arc<RawSender>,
    forwarder: &Arc<Forwarder>,
) -> bool {
    let _on_worker = workers.enter_first();
    let log = PacketLog::bind(nft::log_group(family)).inspect_err(|error| {
        tracing::warn!(%error, "cannot hold handshakes: load the kernel module nfnetlink_log");
    });
    log.map(|log| tokio::spawn(handshake::run(log, sender, forwarder.clone()))).is_ok()
}

/// Opens the TCP and UDP sockets on one port, so that one nftables rule serves both.
fn open_sockets(family: IpFamily) -> io::Result<(Listeners, OwnedFd)> {
    let mut failure = io::Error::other("no port was tried");
    for _ in 0..MAX_PORT_ATTEMPTS {
        let listeners = Listeners::open(family)?;
        match udp::listener(listeners.address) {
            Ok(udp_socket) => return Ok((listeners, udp_socket)),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

#[cfg(test)]
mod tests;
