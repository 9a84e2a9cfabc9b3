//! Wires the parts of an agent together and runs them. Each part gets only the handles that it uses, and
//! none imports this module. The pods keep running after the agent stops.

mod container_specs;
mod pod_tasks;

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use xebec_client::{Cache, Client};
use xebec_package::PackageInstaller;
use xebec_runtime::Runtime;

pub(crate) use self::pod_tasks::{PodInputs, PodTasks, spawn_pod_tasks};
use crate::clock::Clock;
use crate::cluster_caches::{watch_nodes, watch_services};
use crate::config::{AgentConfig, taints};
use crate::data_dir::DataDir;
use crate::data_dir::lock::DataDirLock;
use crate::device_plugins::registration::DeviceRegistrar;
use crate::devices::DeviceClaims;
use crate::drain;
use crate::drain::logind::ShutdownInhibitor;
use crate::error::AgentError;
use crate::join;
use crate::join::external_masters::keep_translating;
use crate::join::masters::connect;
use crate::join::pki::NodePki;
use crate::join::renewal::keep_renewed;
use crate::kubelet_port::{self, KubeletServer};
use crate::network_policy::PolicyEnforcer;
use crate::network_policy::host_sockets::HostSocketPublisher;
use crate::network_policy::start_gate::StartGate;
use crate::node::capacity::CapacityReader;
use crate::node::host_resources::HostMonitor;
use crate::node::network::NetworkSync;
use crate::node::network_check::NetworkTest;
use crate::node::reporter::{CHECK_INTERVAL, NodeHealth, NodeReporter};
use crate::node::restart_notice::RestartNotice;
use crate::node::wireguard_identity::{IdentityPublisher, new_key};
use crate::plugins::PluginWatcher;
use crate::pod::static_pods::StaticPodValidator;
use crate::pod::volumes::ExternalVolumes;
use crate::replication::{ReplicationContext, host_support};
use crate::runtime::{check_host, monitor_host, open_runtime};
use crate::session::MasterSession;
use crate::session::csi_relay::CsiRelayService;
use crate::session::folder_service::FolderService;
use crate::session::image_service::ImageService;
use crate::session::node_service::NodeService;
use crate::session::stats_service::StatsService;
use crate::session::tunnel::TunnelServer;
use crate::traffic::TrafficRecorder;
use crate::volume_backups::BackupJobs;
use crate::volume_folders::VolumeFolders;

/// How long a stop may take.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs an agent until `stop` is canceled.
///
/// # Errors
/// The node cannot use its data folder, join the cluster, or open its runtime or its watchdog.
pub fn run(
    config: AgentConfig,
    validate_static_pod: StaticPodValidator,
    stop: CancellationToken,
) -> BoxFuture<'static, Result<(), AgentError>> {
    // A future is compiled in the crate that polls it. The box keeps that work in this crate, which
    // has already instantiated the generic code that it needs.
    Box::pin(run_agent(config, validate_static_pod, stop))
}

async fn run_agent(
    config: AgentConfig,
    validate_static_pod: StaticPodValidator,
    stop: CancellationToken,
) -> Result<(), AgentError> {
    let clock = Clock::wall();
    let pki = NodePki::open(&config.data_dir)?;
    let _lock = DataDirLock::acquire(&config.data_dir).await?;
    // Sandboxes reach the volumes by this path, where a symbolic link would point back to the host.
    let data_dir = std::fs::canonicalize(&config.data_dir).map_err(AgentError::at(&config.data_dir))?;
    let config = AgentConfig { data_dir, ..config };
    let reserve = DataDir::new(&config.data_dir).reserve();
    reserve.release_if_full();
    // Before the join, which ties the node's name to the key in this folder.
    let limits = check_host(&config)?;
    join::join(&config, &pki, clock.now()).await?;
    let client = connect(&config, &pki)?;
    let runtime = open_runtime(&config, limits).await?;
    let host = monitor_host(&config, limits);

    let (policy_gate, gate_requests) = StartGate::new(&client);
    let pod_inputs =
        PodInputs { services: watch_services(&client), policy_gate: Some(policy_gate), validate_static_pod };
    let PodTasks {
        mut tasks,
        mut health,
        drains,
        is_leaving,
        volumes,
        folders,
        devices,
        fencing,
        metrics,
        pods,
        events,
    } = spawn_pod_tasks(&config, &client, &runtime, &clock, &host, &pod_inputs, &stop);
    let (policies_found, has_policies) = watch::channel(None);
    let enforcer = PolicyEnforcer::new(gate_requests, runtime.clone(), pods.clone(), events.clone());
    tasks.spawn(until_stopped(&stop, enforcer.run(policies_found)));
    tasks.spawn(until_stopped(&stop, reserve.keep_filled()));
    spawn_storage_tasks(&mut tasks, &config, &volumes, &folders, &devices, &health, &stop);
    let (listener, kubelet_port) = kubelet_port::bind(config.address, config.kubelet.port).await.unzip();
    if let Some(listener) = listener {
        let server = KubeletServer::new(&config, &client, &pki, &clock, metrics.clone());
        tasks.spawn(until_stopped(&stop, server.run(listener)));
    }
    let traffic = TrafficRecorder::new(&config.name, &runtime, &pods, &clock);
    tasks.spawn(until_stopped(&stop, traffic.clone().run()));
    let tunnels = TunnelServer {
        node: node_service(&config, &runtime, Some(pods.clone()), &clock, &stop),
        stats: StatsService {
            runtime: runtime.clone(),
            pods: Some(pods.clone()),
            metrics,
            traffic: Some(traffic),
        },
        images: ImageService::new(&config),
        folders: Some(FolderService {
            backups: BackupJobs { folders: folders.clone(), runtime: runtime.clone(), pods: pods.clone() },
            folders: folders.clone(),
        }),
        csi: CsiRelayService(volumes.csi_drivers()),
        packages: PackageInstaller { is_allowed: config.allow_upgrades },
    };
    let session = MasterSession {
        node_name: config.name.clone(),
        client: client.clone(),
        pki: pki.clone(),
        tunnels,
        configured_masters: config.masters.clone(),
        external_masters: watch::Sender::default(),
        cluster_cidr: watch::Sender::default(),
        encrypts_all: watch::Sender::default(),
        ca_certificate: watch::Sender::default(),
        stop: stop.clone(),
    };
    let nodes = watch_nodes(&client);
    health.lists.0.push(("Nodes", nodes.clone()));
    let (key, wireguard_key) = watch::channel(new_key());
    let identity = IdentityPublisher {
        node_name: config.name.clone(),
        client: client.clone(),
        nodes: nodes.clone(),
        nat: join::nat::site(&config, &pki),
        external_masters: session.external_masters.subscribe(),
        encrypts_all: session.encrypts_all.subscribe(),
        key,
    };
    let sockets = HostSocketPublisher {
        node_name: config.name.clone(),
        client: client.clone(),
        nodes: nodes.clone(),
        is_behind_nat: identity.nat.is_some(),
        has_policies,
    };
    tasks.spawn(until_stopped(&stop, sockets.run()));
    tasks.spawn(until_stopped(&stop, identity.run()));
    tasks.spawn(until_stopped(&stop, keep_translating(session.external_masters.subscribe())));
    let network_test = NetworkTest {
        node_name: config.name.clone(),
        nodes: nodes.clone(),
        own_node: health.own_node.clone(),
        services: pod_inputs.services.clone(),
        pods,
        runtime: runtime.clone(),
        cluster_cidr: session.cluster_cidr.subscribe(),
        events,
        finding: health.network.clone(),
    };
    tasks.spawn(until_stopped(&stop, network_test.run()));
    let (current_network, network) = watch::channel(None);
    let replication = ReplicationContext {
        node_name: config.name.clone(),
        client: client.clone(),
        runtime: runtime.clone(),
        folders,
        devices: volumes.replicated_devices().clone(),
        nodes: nodes.clone(),
        network,
        is_leaving,
        numbering: Mutex::default(),
    };
    tasks.spawn(until_stopped(&stop, replication.run()));
    let network = NetworkSync {
        replicated_devices: volumes.replicated_devices().subscribe(),
        current: current_network,
        wireguard_key,
        encrypts_all: session.encrypts_all.subscribe(),
        node_name: config.name.clone(),
        nodes,
        runtime,
        cluster_cidr: session.cluster_cidr.subscribe(),
        manage_firewall: config.network.manage_firewall,
        metrics_ports: kubelet_port.into_iter().chain([xebec_metrics::PROXY_PORT]).collect(),
    };
    let announced_ca = session.ca_certificate.subscribe();
    let notice =
        RestartNotice { node_name: config.name.clone(), client: client.clone(), clock: clock.clone() };
    tasks.spawn(until_stopped(&stop, notice.clone().withdraw(session.opened(), health.own_node.clone())));
    tasks.spawn(notice.give_at_upgrade(stop.clone(), health.drain_orders.clone()));
    tasks.spawn(session.run());
    let reporter = node_reporter(&config, &client, &clock, &host, health, kubelet_port);
    tasks.spawn(until_stopped(&stop, reporter.run()));
    tasks.spawn(network.run(stop.clone()));
    tasks.spawn(until_stopped(&stop, drain::socket::serve(config.data_dir.clone(), drains.clone())));
    let inhibitor = ShutdownInhibitor::new(drains, clock.clone());
    match zbus::Address::system() {
        Ok(bus) => drop(tasks.spawn(until_stopped(&stop, inhibitor.run(bus)))),
        Err(error) => tracing::warn!(%error, "DBUS_SYSTEM_BUS_ADDRESS is invalid: correct or unset it"),
    }
    tasks.spawn(until_stopped(&stop, keep_renewed(config, client, pki, clock, announced_ca)));

    Box::pin(fencing.run(Clock::since_boot(), stop.clone())).await?;
    stop.cancelled().await;
    let all = async { while tasks.join_next().await.is_some() {} };
    if tokio::time::timeout(STOP_TIMEOUT, all).await.is_err() {
        tracing::warn!("some tasks did not stop in time");
    }
    Ok(())
}

/// Starts the tasks that register plugins, report the CSI drivers and look after local-path volumes.
pub(crate) fn spawn_storage_tasks(
    tasks: &mut JoinSet<()>,
    config: &AgentConfig,
    volumes: &Arc<ExternalVolumes>,
    folders: &Arc<VolumeFolders>,
    devices: &DeviceClaims,
    health: &NodeHealth,
    stop: &CancellationToken,
) {
    let kubelet_dir = DataDir::new(&config.data_dir).kubelet_dir();
    let registrar = DeviceRegistrar::new(kubelet_dir.device_plugins(), health.devices.clone());
    tasks.spawn(until_stopped(stop, registrar.clone().serve()));
    let plugins = PluginWatcher::new(kubelet_dir, vec![volumes.csi_drivers(), devices.handler(), registrar]);
    tasks.spawn(until_stopped(stop, plugins.run()));
    tasks.spawn(until_stopped(stop, volumes.clone().report_to_node(health.own_node.clone())));
    tasks.spawn(until_stopped(stop, volumes.clone().remember_volumes_in_use()));
    tasks.spawn(until_stopped(stop, folders.clone().run()));
}

/// Drops a task when the agent stops. A task that must finish something first takes the token itself.
pub(crate) fn until_stopped<F: Future>(
    stop: &CancellationToken,
    task: F,
) -> impl Future<Output = ()> + use<F> {
    stop.clone().run_until_cancelled_owned(Box::pin(task)).map(drop)
}

pub(crate) fn node_reporter(
    config: &AgentConfig,
    client: &Client,
    clock: &Clock,
    host: &HostMonitor,
    health: NodeHealth,
    kubelet_port: Option<u16>,
) -> NodeReporter {
    NodeReporter {
        name: config.name.clone(),
        address: config.address,
        external_address: config.external_address,
        kubelet_port,
        network: config.network,
        local_path_root: DataDir::new(&config.data_dir).local_path_root(),
        deleted_volume_hours: config.deleted_volume_hours,
        configured_labels: config.labels.clone(),
        first_taints: taints::parse_all(&config.taints).unwrap_or_default(),
        client: client.clone(),
        clock: clock.clone(),
        resources: CapacityReader::new(config, host),
        find_replication_support: host_support::find,
        health,
        check_interval: CHECK_INTERVAL,
    }
}

pub(crate) fn node_service(
    config: &AgentConfig,
    runtime: &Arc<dyn Runtime>,
    pods: Option<Arc<Cache>>,
    clock: &Clock,
    stop: &CancellationToken,
) -> NodeService {
    NodeService {
        pods,
        runtime: runtime.clone(),
        data_dir: DataDir::new(&config.data_dir),
        clock: clock.clone(),
        quota: Default::default(),
        stop: stop.clone(),
    }
}
