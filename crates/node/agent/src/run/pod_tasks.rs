//! Starts the tasks that run the pods, evict or drain them, and send their events.

use std::sync::Arc;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheSelection, Client};
use xebec_model::{object, pod};
use xebec_runtime::Runtime;

use super::container_specs::container_spec_builder;
use super::until_stopped;
use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::data_dir::DataDir;
use crate::devices::DeviceClaims;
use crate::drain::DrainLoop;
use crate::drain::requests::DrainRequests;
use crate::events::EventRecorder;
use crate::events::sender::EventSender;
use crate::eviction::EvictionLoop;
use crate::fencing::SelfFencing;
use crate::metrics::NodeMetrics;
use crate::metrics::volume_stats::VolumeMeter;
use crate::network_policy::start_gate::StartGate;
use crate::node::capacity::CapacityReader;
use crate::node::host_resources::HostMonitor;
use crate::node::reporter::NodeHealth;
use crate::node::required_lists::RequiredLists;
use crate::node::system_pods;
use crate::pod::dns_upstreams;
use crate::pod::images::credential_providers::CredentialProviders;
use crate::pod::images::garbage_collection;
use crate::pod::images::pull_slots::pull_slots;
use crate::pod::resize::allocator::RequestAllocator;
use crate::pod::runtime_spec::sandbox::SandboxSpecBuilder;
use crate::pod::static_pods::StaticPodValidator;
use crate::pod::static_pods::runner::StaticPodRunner;
use crate::pod::supervisor::PodSupervisor;
use crate::pod::volumes::ExternalVolumes;
use crate::pod::worker::factory::WorkerFactory;
use crate::replication::departure::CopyDeparture;
use crate::volume_folders::VolumeFolders;

/// The tasks that run the pods, evict or drain them, and send their events.
pub(crate) struct PodTasks {
    pub(crate) tasks: JoinSet<()>,
    pub(crate) health: NodeHealth,
    pub(crate) drains: DrainRequests,
    pub(super) is_leaving: watch::Receiver<bool>,
    pub(crate) volumes: Arc<ExternalVolumes>,
    pub(crate) folders: Arc<VolumeFolders>,
    pub(crate) devices: Arc<DeviceClaims>,
    pub(crate) fencing: SelfFencing,
    pub(crate) metrics: NodeMetrics,
    pub(crate) pods: Arc<Cache>,
    pub(super) events: EventRecorder,
}

/// What pods need besides the node's own parts: the cluster's network, and the rules for static pods.
pub(crate) struct PodInputs {
    pub(super) services: Arc<Cache>,
    pub(super) policy_gate: Option<StartGate>,
    pub(super) validate_static_pod: StaticPodValidator,
}

impl PodInputs {
    /// For a runtime whose pods have no real network.
    pub(crate) fn without_policies(services: &Arc<Cache>, validate_static_pod: StaticPodValidator) -> Self {
        Self { services: services.clone(), policy_gate: None, validate_static_pod }
    }
}

pub(crate) fn spawn_pod_tasks(
    config: &AgentConfig,
    client: &Client,
    runtime: &Arc<dyn Runtime>,
    clock: &Clock,
    host: &HostMonitor,
    PodInputs { services, policy_gate, validate_static_pod }: &PodInputs,
    stop: &CancellationToken,
) -> PodTasks {
    let data_dir = DataDir::new(&config.data_dir);
    let (pods, pod_changes) =
        Cache::start_with(client.clone(), pods_on_node(&config.name), without_field_owners);
    let (events, queued_events) = EventRecorder::new(clock.clone());
    let event_sender = EventSender { node_name: config.name.clone(), client: client.clone() };
    let drains = DrainRequests::load(data_dir.drain_marker());
    let (orders, drain_orders) = watch::channel(drains.subscribe().borrow().first_order());
    let container_specs = container_spec_builder(config, client, runtime, clock, host, services, &pods);
    let devices = container_specs.devices.clone();
    let inventory = container_specs.plugin_devices.inventory.clone();
    let node_addresses = container_specs.environment.node_addresses.clone();
    let cpu_pinning = container_specs.node_policy.cpu_pinning.clone();
    let volumes = container_specs.volumes.external.clone();
    let folders = Arc::new(VolumeFolders::new(
        config,
        client.clone(),
        clock.clone(),
        events.clone(),
        node_addresses.own_node.clone(),
        volumes.clone(),
    ));
    let (leaving_sender, is_leaving) = watch::channel(false);
    let drain_loop = DrainLoop {
        requests: drains.clone(),
        orders,
        runtime: runtime.clone(),
        clock: clock.clone(),
        pods: pods.clone(),
        services: services.clone(),
        copies: CopyDeparture {
            node_name: config.name.clone(),
            volumes: folders.replicated_volumes.subscribe(),
            devices: volumes.replicated_devices().clone(),
            is_leaving: leaving_sender,
        },
    };
    let eviction = EvictionLoop::new(
        &config.eviction,
        host.clone(),
        runtime.clone(),
        data_dir.clone(),
        clock.clone(),
        pods.clone(),
        folders.clone(),
    );
    let pressure = eviction.pressure();
    let oversized_claim = eviction.oversized_claim();
    let sandbox_specs = SandboxSpecBuilder {
        data_dir: data_dir.clone(),
        services: services.clone(),
        pids_limit: config.pids_limit(),
        allowed_unsafe_sysctls: config.allowed_unsafe_sysctls.clone(),
        labels_pods: config.labels_pods(),
    };
    let fencing = SelfFencing::new(
        config,
        client.clone(),
        pods.clone(),
        runtime.clone(),
        container_specs.volumes.clone(),
    );
    let metrics =
        NodeMetrics::new(config, runtime, clock, Some(VolumeMeter::new(pods.clone(), volumes.clone())));
    let factory = WorkerFactory {
        counters: metrics.counters.clone(),
        credential_providers: Arc::new(CredentialProviders::new(config.image_credential_provider.clone())),
        pull_slots: pull_slots(),
        node_addresses: node_addresses.clone(),
        data_dir,
        client: client.clone(),
        runtime: runtime.clone(),
        clock: clock.clone(),
        events: events.clone(),
        policy_gate: policy_gate.clone(),
        pods: pods.clone(),
        services: services.clone(),
        pressure: pressure.clone(),
        drain_orders: drain_orders.clone(),
        permits: fencing.permits(),
        sources: container_specs.sources.clone(),
        volumes: container_specs.volumes.clone(),
        sandbox_specs: Arc::new(sandbox_specs),
        container_specs: Arc::new(container_specs),
        allocator: Arc::new(RequestAllocator::new(pods.clone(), CapacityReader::new(config, host))),
    };
    let dns_upkeep =
        dns_upstreams::keep_current(pods.clone(), runtime.clone(), factory.sandbox_specs.clone());
    let static_pods = StaticPodRunner::new(config, *validate_static_pod, factory.clone(), stop.clone());
    let supervisor = PodSupervisor::new(factory, stop.clone());

    let caches = [pods.clone(), services.clone()];
    let lists = RequiredLists(vec![("Pods", pods.clone()), ("Services", services.clone())]);
    let (victims, evictions) = mpsc::channel(1);
    let (outdated_runs, upgrades) = mpsc::channel(1);
    let upgrade = system_pods::upgrade(pods.clone(), runtime.clone(), outdated_runs);
    let image_collection = garbage_collection::run(runtime.clone(), pods.clone());
    let volume_upkeep = volumes.clone().maintain(pods.clone(), runtime.clone());
    let mut tasks = JoinSet::new();
    tasks.spawn(until_stopped(stop, when_synced(caches.clone(), Box::pin(volume_upkeep))));
    tasks.spawn(until_stopped(stop, when_synced(caches.clone(), Box::pin(devices.clone().maintain()))));
    tasks.spawn(until_stopped(stop, volumes.clone().grow_local_disks(pods.clone(), folders.volumes.clone())));
    tasks.spawn(until_stopped(stop, when_synced(caches.clone(), image_collection)));
    tasks.spawn(until_stopped(stop, when_synced(caches.clone(), upgrade)));
    tasks.spawn(until_stopped(stop, when_synced(caches.clone(), dns_upkeep)));
    tasks.spawn(supervisor.run(pod_changes, evictions, upgrades));
    tasks.spawn(until_stopped(stop, when_synced(caches, eviction.run(victims))));
    tasks.spawn(static_pods.run());
    if let Some(pinning) = cpu_pinning {
        tasks.spawn(pinning.run(stop.clone()));
    }
    tasks.spawn(until_stopped(stop, event_sender.run(queued_events)));
    tasks.spawn(drain_loop.run(stop.clone()));
    PodTasks {
        tasks,
        health: NodeHealth {
            pressure,
            oversized_claim,
            disk_room: folders.disk_room.subscribe(),
            drain_orders,
            lists,
            own_node: node_addresses.own_node,
            devices: inventory,
            network: watch::Sender::default(),
        },
        drains,
        is_leaving,
        volumes,
        folders,
        devices,
        fencing,
        metrics,
        pods,
        events,
    }
}

/// Runs a task once both caches have their first complete list.
async fn when_synced([pods, services]: [Arc<Cache>; 2], task: impl Future<Output = ()>) {
    if pods.synced().await && services.synced().await {
        task.await;
    }
}

fn pods_on_node(node_name: &str) -> CacheSelection {
    let field_selector = format!("{}={node_name}", pod::spec::NODE_NAME);
    CacheSelection { field_selector, ..CacheSelection::all(pod::KIND) }
}

/// The field owners take most of a decoded pod's memory, and an update without them keeps them.
fn without_field_owners(mut pod: Object) -> Object {
    object::metadata::MANAGED_FIELDS.remove(&mut pod);
    pod
}
