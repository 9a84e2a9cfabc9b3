//! A hollow node: the agent on a runtime that runs nothing, so that one machine can hold a large cluster.
//!
//! It joins, keeps its session, reports itself and runs its pods as any agent does. It leaves out what belongs
//! to a host: the pod network and its policies, plugins, the metrics port and the drain at shutdown.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use xebec_client::Client;
use xebec_package::PackageInstaller;
use xebec_runtime::Runtime;

use crate::clock::Clock;
use crate::cluster_caches::{watch_nodes, watch_own_node, watch_services};
use crate::config::AgentConfig;
use crate::error::AgentError;
use crate::join;
use crate::join::masters::connect;
use crate::join::pki::NodePki;
use crate::metrics::NodeMetrics;
use crate::node::host_resources::{HostMonitor, HostResources};
use crate::node::pressure::NodePressure;
use crate::node::reporter::{NodeHealth, NodeReporter};
use crate::node::required_lists::RequiredLists;
use crate::pod::static_pods::StaticPodValidator;
use crate::run::{PodInputs, PodTasks, node_reporter, node_service, spawn_pod_tasks};
use crate::session::MasterSession;
use crate::session::csi_relay::CsiRelayService;
use crate::session::image_service::ImageService;
use crate::session::stats_service::StatsService;
use crate::session::tunnel::TunnelServer;

/// All hollow nodes measure the same host, and a check that finds no change makes no request.
const CHECK_INTERVAL: Duration = Duration::from_secs(600);

/// A hollow node that has joined. It runs until its process ends.
pub struct HollowNode {
    config: AgentConfig,
    runtime: Arc<dyn Runtime>,
    validate_static_pod: StaticPodValidator,
    pki: NodePki,
    client: Client,
    host: HostMonitor,
}

impl HollowNode {
    /// Joins the cluster.
    ///
    /// # Errors
    /// The node cannot use its data folder or join the cluster.
    pub async fn join(
        config: AgentConfig,
        runtime: Arc<dyn Runtime>,
        validate_static_pod: StaticPodValidator,
    ) -> Result<Self, AgentError> {
        let pki = NodePki::open(&config.data_dir)?;
        Box::pin(join::join(&config, &pki, Clock::wall().now())).await?;
        let client = connect(&config, &pki)?;
        Ok(Self {
            config,
            runtime,
            validate_static_pod,
            pki,
            client,
            host: HostMonitor::new(HostResources::new),
        })
    }

    /// The node's connection to the masters.
    #[must_use]
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Runs the node and its pods.
    pub async fn run(self) {
        let Self { config, runtime, client, host, .. } = &self;
        let inputs = PodInputs::without_policies(&watch_services(client), self.validate_static_pod);
        let stop = CancellationToken::new();
        let PodTasks { mut tasks, mut health, volumes, folders, .. } =
            spawn_pod_tasks(config, client, runtime, &Clock::wall(), host, &inputs, &stop);
        tasks.spawn(volumes.report_to_node(health.own_node.clone()));
        tasks.spawn(folders.run());
        health.lists.0.push(("Nodes", watch_nodes(client)));
        self.report(health).await;
    }

    /// Only keeps the session and reports the node. The caller stands in for the rest.
    pub async fn run_without_pods(self) {
        let pressure = watch::channel(NodePressure::default()).1;
        let drain_orders = watch::channel(None).1;
        let own_node = watch_own_node(&self.client, &self.config.name);
        self.report(NodeHealth {
            own_node,
            pressure,
            oversized_claim: watch::channel(None).1,
            disk_room: watch::channel(Default::default()).1,
            drain_orders,
            lists: RequiredLists(Vec::new()),
            devices: Default::default(),
            network: Default::default(),
        })
        .await;
    }

    async fn report(self, health: NodeHealth) {
        let Self { config, runtime, pki, client, host, .. } = self;
        let clock = Clock::wall();
        let stop = CancellationToken::new();
        let reporter = NodeReporter {
            check_interval: CHECK_INTERVAL,
            ..node_reporter(&config, &client, &clock, &host, health, None)
        };
        let metrics = NodeMetrics::new(&config, &runtime, &clock, None);
        let node = node_service(&config, &runtime, None, &clock, &stop);
        let tunnels = TunnelServer {
            node,
            stats: StatsService { runtime, pods: None, metrics, traffic: None },
            images: ImageService::new(&config),
            folders: None,
            csi: CsiRelayService(Arc::default()),
            packages: PackageInstaller { is_allowed: false },
        };
        let session = MasterSession {
            configured_masters: config.masters,
            external_masters: watch::Sender::default(),
            node_name: config.name,
            client,
            pki,
            tunnels,
            cluster_cidr: watch::Sender::default(),
            encrypts_all: watch::Sender::default(),
            ca_certificate: watch::Sender::default(),
            stop,
        };
        tokio::join!(Box::pin(session.run()), Box::pin(reporter.run()));
    }
}
