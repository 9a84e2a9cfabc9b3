//! The proxy's data path: transparent sockets, nftables sets, routes and worker threads.
//!
//! The engine knows nothing of the API. The caller compiles Services into [`ServicePort`]s and
//! passes them to [`Engine::apply`]. [`Engine::stop`] removes the engine's state from the kernel;
//! dropping the engine does not.

mod state;

use std::collections::BTreeSet;
use std::io;
use std::mem::take;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::os::fd::OwnedFd;
use std::sync::Arc;

use ipnet::IpNet;
use tokio_util::task::AbortOnDropHandle;
use xebec_announcer::AddressAnnouncer;
use xebec_apimachinery::ip::{DualStackCidr, IpFamily};
use xebec_client::Client;
use xebec_netlink::nftables::{ListedTable, find_table, policy_table, proxy_table};
use xebec_netlink::{NetlinkError, PacketLog, local_routes};
use xebec_service_routes::{ProxyNode, ServicePort};

pub(crate) use self::state::EngineState;
use crate::connection_counts::ConnectionCounts;
use crate::forward::Forwarder;
use crate::nft::{self, InstalledTable, SetElements};
use crate::raw_packets::RawSender;
use crate::routes::Routes;
use crate::sleep::reports::UseReporter;
use crate::tenants::ConnectionShares;
use crate::time_wait_reuse::{self, TimeWaitReuse};
use crate::udp::UdpWorker;
use crate::workers::Workers;
use crate::{handshake, host_networks};

/// The maximum number of UDP flows at once. Each takes a file descriptor.
const MAX_FLOWS: usize = 22_000;

/// Why the engine cannot run.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    /// A transparent socket did not open.
    #[error("cannot open the transparent listener (is CAP_NET_ADMIN missing?): {0}")]
    Listener(#[from] io::Error),
    /// A raw socket did not open, so the engine could not ask for the verdict of NetworkPolicies.
    #[error(
        "cannot open the raw socket by which NetworkPolicies apply to Services (is CAP_NET_RAW missing?): {0}"
    )]
    RawSocket(#[source] io::Error),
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
    table: Option<InstalledTable>,
    /// The agent's table at the last check.
    policy_table: Option<ListedTable>,
    settings: nft::TableSettings,
    /// It differs from that of the clients in an [edge for IPv6](xebec_service_routes::ipv6_edge).
    endpoint_family: IpFamily,
    workers: Workers,
    udp_worker: UdpWorker,
    announcer: AddressAnnouncer,
    time_wait_reuse: TimeWaitReuse,
    use_reporter: Option<AbortOnDropHandle<()>>,
    /// The threads have copies of the listeners, and the rest of it.
    state: EngineState,
}

impl Engine {
    /// Checks that an engine could enforce policies. A successor does so before it takes any connection.
    pub(crate) fn check_capabilities(family: IpFamily) -> Result<(), EngineError> {
        RawSender::open(family, family).map(drop).map_err(EngineError::RawSocket)
    }

    /// Opens the sockets, installs the routes and starts the workers. The nftables table of an
    /// earlier proxy stays in place until the first [`Engine::apply`]. There may be as many UDP flows
    /// as connections.
    pub(crate) async fn start(
        services: IpNet,
        pods: IpNet,
        shares: ConnectionShares,
        counts: ConnectionCounts,
    ) -> Result<Self, EngineError> {
        match host_networks::find_overlap(services) {
            Ok(None) => {}
            Ok(Some((interface, network))) => {
                return Err(EngineError::NetworkOverlap { interface, network, services });
            }
            Err(error) => tracing::warn!(%error, "cannot list the node's networks"),
        }
        let state = EngineState::open(IpFamily::of(services.addr()))?;
        run_blocking(move || local_routes::install_routes(services)).await?;
        Self::resume(services, pods, shares, counts, state, Routes::default()).await
    }

    /// Goes on where another engine has paused. Clients may be waiting, so it needs its routes at once.
    pub(crate) async fn resume(
        services: IpNet,
        pods: IpNet,
        shares: ConnectionShares,
        counts: ConnectionCounts,
        mut state: EngineState,
        routes: Routes,
    ) -> Result<Self, EngineError> {
        // First, because the leases of the pool's addresses run out within a second.
        let announcer = AddressAnnouncer::resume(take(&mut state.leases));
        let family = IpFamily::of(services.addr());
        let endpoint_family = IpFamily::of(pods.addr());
        let raw_sender = Arc::new(RawSender::open(family, endpoint_family).map_err(EngineError::RawSocket)?);
        let forwarder = Arc::new(Forwarder::new(pods, raw_sender.clone(), shares, counts));
        routes.update_backends();
        forwarder.set_routes(Arc::new(routes));
        for entry in take(&mut state.affinities) {
            forwarder.affinities().assign(entry.key, entry.endpoint, entry.at_ms);
        }
        let listeners = state.tcp_listeners.iter().map(TcpListener::try_clone).collect::<Result<_, _>>()?;
        let for_workers = forwarder.clone();
        let connections = take(&mut state.connections);
        let workers =
            tokio::task::spawn_blocking(move || Workers::start(listeners, for_workers, connections))
                .await??;
        state.syn_log = state.syn_log.or_else(|| open_syn_log(family));
        if let Some(log) = &state.syn_log {
            let _on_worker = workers.enter_first();
            tokio::spawn(handshake::run(PacketLog::new(log.try_clone()?)?, raw_sender, forwarder.clone()));
        }
        let settings = nft::TableSettings {
            listener: state.address,
            services,
            // The table of an edge sees no packet of a pod.
            pods: if family == endpoint_family { pods } else { services },
            holds_handshakes: state.syn_log.is_some(),
        };
        let udp_worker = UdpWorker::start(
            state.udp_listener.try_clone()?,
            forwarder.clone(),
            forwarder.shares.total.min(MAX_FLOWS),
            take(&mut state.flows),
        )?;
        let mut time_wait_reuse = TimeWaitReuse::enable();
        time_wait_reuse.changed |= state.has_changed_port_reuse;
        Ok(Self {
            forwarder,
            elements: None,
            table: None,
            policy_table: find_table(policy_table(endpoint_family)).unwrap_or_default(),
            settings,
            endpoint_family,
            workers,
            udp_worker,
            time_wait_reuse,
            use_reporter: None,
            announcer,
            state,
        })
    }

    /// Joins the threads, and leaves every socket and the kernel's state as they are.
    pub(crate) fn pause(mut self) -> EngineState {
        self.workers.stop();
        EngineState {
            flows: self.udp_worker.stop(),
            connections: take(&mut self.forwarder.detached.lock().expect("lock is not poisoned")),
            affinities: self.forwarder.affinities().entries().collect(),
            leases: self.announcer.pause(),
            has_changed_port_reuse: take(&mut self.time_wait_reuse.changed),
            ..self.state
        }
    }

    /// A function that returns the addresses of load balancers for which this node answers.
    pub(crate) fn announced_addresses(&self) -> impl Fn() -> Vec<IpAddr> + use<> {
        self.announcer.held_addresses()
    }

    /// Reports the use of workloads that may sleep, for as long as the engine runs. Further calls change nothing.
    pub(crate) fn report_uses_to(&mut self, client: &Client, node: &str) {
        self.use_reporter.get_or_insert_with(|| {
            let reporter = UseReporter {
                forwarder: self.forwarder.clone(),
                client: client.clone(),
                node: node.to_owned(),
            };
            AbortOnDropHandle::new(tokio::spawn(reporter.run()))
        });
    }

    pub(crate) fn family(&self) -> IpFamily {
        self.settings.family()
    }

    pub(crate) fn is_edge(&self) -> bool {
        self.family() != self.endpoint_family
    }

    /// Switches to new routes and node addresses. Writes only the changed elements to the kernel's
    /// sets; if that fails, rebuilds the table.
    pub(crate) async fn apply(
        &mut self,
        ports: &[Arc<ServicePort>],
        node: &ProxyNode,
    ) -> Result<(), EngineError> {
        let routes = Arc::new(Routes::build(&self.forwarder.routes(), ports).on_node(node));
        let further = self.further_addresses(ports, node);
        let of_pool = |port: &Arc<ServicePort>| {
            Vec::from_iter(port.pool_addresses.iter().map(|address| (port.protocol, *address)))
        };
        let pool = ports
            .iter()
            .filter(|port| !port.inside_endpoints.is_empty() || port.is_dormant)
            .flat_map(of_pool)
            .collect();
        let old = self.elements.take();
        let new = SetElements { further, pool, ..routes.elements() };
        // Routes come first, so that the sets never redirect a packet that has no route.
        self.forwarder.set_routes(Arc::clone(&routes));
        self.udp_worker.wake();
        routes.update_backends();
        let new_elements = new.clone();
        let settings = self.settings;
        let table = self.table;
        self.table = run_blocking(move || {
            if old.as_ref().is_none_or(|old| old.further != new.further) {
                local_routes::set_address_routes(settings.family(), &new.further)?;
            }
            match old.map(|old| nft::update_sets(settings.family(), &old, &new)) {
                Some(Ok(())) => return Ok(table),
                Some(Err(error)) => {
                    tracing::warn!(%error, "cannot update the nftables sets; rebuilding the table")
                }
                None => {}
            }
            local_routes::install_routes(settings.services)?;
            let table = nft::install_table(&settings, &new)?;
            local_routes::remove_mark_routing(settings.family())?;
            Ok(Some(table))
        })
        .await?;
        self.elements = Some(new_elements);
        let served = ports.iter().filter(|port| !port.outside_endpoints.is_empty() || port.is_dormant);
        self.announcer
            .set_addresses(served.flat_map(|port| &port.pool_addresses).map(SocketAddr::ip).collect());
        Ok(())
    }

    /// The ClusterIPs outside the Service network. That of a node is left out, so that it stays reachable.
    fn further_addresses(&self, ports: &[Arc<ServicePort>], node: &ProxyNode) -> BTreeSet<IpAddr> {
        let is_host =
            |address: &IpAddr| node.own_addresses.contains(address) || node.node_addresses.contains(address);
        let addresses = ports.iter().flat_map(|port| &port.addresses).map(|address| address.ip());
        addresses.filter(|address| !self.settings.services.contains(address) && !is_host(address)).collect()
    }

    /// Restores kernel state that others removed: a firewall restart flushes every table, and a
    /// network daemon drops routes that it does not know. After a failure, the next
    /// [`Engine::apply`] rebuilds everything.
    pub(crate) async fn restore_kernel_state(&mut self) -> Result<(), EngineError> {
        let Some(elements) = self.elements.take() else { return Ok(()) };
        let new_elements = elements.clone();
        let settings = self.settings;
        let table = self.table;
        self.table = run_blocking(move || {
            local_routes::install_routes(settings.services)?;
            if !new_elements.further.is_empty() {
                local_routes::set_address_routes(settings.family(), &new_elements.further)?;
            }
            if table.map_or(Ok(false), InstalledTable::is_in_force)? {
                return Ok(table);
            }
            nft::install_table(&settings, &new_elements).map(Some)
        })
        .await?;
        self.elements = Some(elements);
        self.judge_again_after_lapse().await
    }

    /// Ends the forbidden connections and flows that were opened while the agent's policy table was missing.
    async fn judge_again_after_lapse(&mut self) -> Result<(), EngineError> {
        let table = policy_table(self.endpoint_family);
        let listed = run_blocking(move || find_table(table)).await?;
        if listed != self.policy_table && listed.is_some_and(|table| table.is_restored) {
            tracing::info!("the policy table was restored; judging all connections again");
            self.forwarder.record_policy_lapse();
            self.udp_worker.wake();
        }
        self.policy_table = listed;
        Ok(())
    }

    /// Closes every connection, then removes the proxy's state from the kernel. There is no
    /// draining: connections cannot outlive the rules that deliver their packets.
    pub(crate) async fn stop(self) -> Result<(), EngineError> {
        let settings = self.settings;
        run_blocking(move || {
            if self.pause().has_changed_port_reuse {
                time_wait_reuse::restore_default();
            }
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

/// Removes the table and the routes. It is not an error if they do not exist.
///
/// # Errors
/// The kernel refused a request.
fn remove_kernel_state(service_cidr: IpNet) -> Result<(), NetlinkError> {
    proxy_table(IpFamily::of(service_cidr.addr())).delete().and(local_routes::remove_routes(service_cidr))
}

async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, NetlinkError> + Send + 'static,
) -> Result<T, EngineError> {
    Ok(tokio::task::spawn_blocking(work).await??)
}

fn open_syn_log(family: IpFamily) -> Option<OwnedFd> {
    let log = PacketLog::bind(nft::log_group(family)).inspect_err(|error| {
        tracing::warn!(%error, "cannot hold handshakes: load the kernel module nfnetlink_log");
    });
    log.ok()
}

#[cfg(test)]
mod tests;
