//! Runs one agent, from joining the cluster until it stops. The pods keep running after that.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use xebec_api::resource_table;
use xebec_client::{Cache, Client, Selection, Server};
use xebec_runtime::image::ImageStore;
use xebec_runtime::{NodeNetwork, NodeRuntime, Runtime, RuntimeConfig};

use crate::clock::Clock;
use crate::config::Config;
use crate::error::AgentError;
use crate::events::{self, EventRecorder};
use crate::folder_lock::FolderLock;
use crate::join::{self, NodePki};
use crate::node::host_resources::HostMonitor;
use crate::node::pressure::NodePressure;
use crate::node::reporter;
use crate::pod::references::config_sources::SourceCache;
use crate::pod::{self, volumes};
use crate::{eviction, session};

/// How long a stop may take.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the certificate is checked. It is valid for 30 days. The check is frequent because a sleeping
/// host does not count the hours, and masters may be away when a renewal is due.
const CERTIFICATE_CHECK_INTERVAL: Duration = Duration::from_secs(3600);

/// What the parts of an agent share.
pub(crate) struct Agent {
    pub(crate) config: Config,
    pub(crate) client: Client,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) stop: CancellationToken,
    /// All Services of the cluster: pods get variables for those of their namespace.
    pub(crate) services: Arc<Cache>,
    pub(crate) clock: Clock,
    pub(crate) events: EventRecorder,
    pub(crate) sources: SourceCache,
    pub(crate) volumes: volumes::VolumeState,
    /// Measures the host's resources.
    pub(crate) host: HostMonitor,
    /// The current node pressure.
    pub(crate) pressure: watch::Sender<NodePressure>,
    /// The range of all pod addresses; "" until a master sends it.
    pub(crate) cluster_cidr: watch::Sender<String>,
}

/// Runs an agent until `stop` is cancelled.
///
/// # Errors
/// [`AgentError`]: what happened, to what, and what to do.
pub async fn run(config: Config, stop: CancellationToken) -> Result<(), AgentError> {
    let clock = Clock::wall();
    let pki = NodePki::open(&config.data_dir)?;
    let _lock = FolderLock::take(&config.data_dir).await?;
    // Sandboxes reach the volumes by this path, where a symbolic link would point back to the host.
    let data_dir = std::fs::canonicalize(&config.data_dir);
    let data_dir = data_dir.map_err(|source| AgentError::Io { path: config.data_dir.clone(), source })?;
    let config = Config { data_dir, ..config };
    join::join(&config, &pki, clock.now()).await?;
    let client = connect(&config, &pki)?;
    import_images(&config)?;
    let runtime = NodeRuntime::open(RuntimeConfig {
        data_dir: config.data_dir.clone(),
        run_dir: config.data_dir.join("run"),
        cgroup_root: format!("/xebec/{}", config.name),
        system_version: Some(env!("CARGO_PKG_VERSION").to_owned()),
    });
    let runtime: Arc<dyn Runtime> = Arc::new(runtime.await?);
    let row = |group, plural| resource_table::find(group, plural).expect("a built-in kind");
    let (services, _) = Cache::start(client.clone(), Selection::all(row("", "services")));
    let (events, queued_events) = EventRecorder::new(clock.clone());
    let (sources, volumes) = Default::default();
    let host = HostMonitor::for_data_dir(&config.data_dir);
    let pressure = watch::Sender::new(eviction::initial_pressure(&config.eviction, &host, clock.now()));
    let agent = Agent {
        config,
        client,
        runtime,
        stop: stop.clone(),
        services,
        clock,
        events,
        sources,
        volumes,
        host,
        pressure,
        cluster_cidr: watch::Sender::default(),
    };
    let agent = Arc::new(agent);
    let mut tasks = JoinSet::new();
    tasks.spawn(session::run(agent.clone()));
    tasks.spawn(reporter::run(agent.clone()));
    tasks.spawn(sync_network(agent.clone()));
    tasks.spawn(pod::supervisor::run(agent.clone()));
    tasks.spawn(events::run(agent.clone(), queued_events));
    tasks.spawn(keep_renewed(agent.clone(), pki));
    stop.cancelled().await;
    let all = async { while tasks.join_next().await.is_some() {} };
    if tokio::time::timeout(STOP_TIMEOUT, all).await.is_err() {
        tracing::warn!("some tasks did not stop in time");
    }
    Ok(())
}

/// Returns a client with the identity of this node, which must have joined.
///
/// # Errors
/// The certificate cannot be used.
pub fn client(config: &Config) -> Result<Client, AgentError> {
    connect(config, &NodePki::open(&config.data_dir)?)
}

fn connect(config: &Config, pki: &NodePki) -> Result<Client, AgentError> {
    let client = Client::new(servers(&config.masters)?, &pki.credentials()?);
    client.map_err(|error| AgentError::Certificate(error.to_string()))
}

pub(crate) fn servers(addresses: &[String]) -> Result<Vec<Server>, AgentError> {
    let parse = |address: &String| {
        let url = format!("https://{address}");
        url.parse().map_err(|error| AgentError::Join(format!("masters: {address:?}: {error}")))
    };
    addresses.iter().map(parse).collect()
}

fn import_images(config: &Config) -> Result<(), AgentError> {
    let Some(dir) = &config.images_dir else { return Ok(()) };
    let store = ImageStore::open(&config.data_dir)?;
    for (path, outcome) in store.import_dir(dir) {
        match outcome {
            Ok(names) => tracing::info!(path = %path.display(), ?names, "imported"),
            // A broken archive must not stop the node.
            Err(error) => tracing::warn!(path = %path.display(), %error, "not imported"),
        }
    }
    Ok(())
}

/// Keeps the runtime informed about the pod network: the ranges of this node and the routes to the others.
async fn sync_network(agent: Arc<Agent>) {
    let nodes = resource_table::find("", "nodes").expect("a built-in kind");
    let (cache, mut changes) = Cache::start(agent.client.clone(), Selection::all(nodes));
    let mut known = NodeNetwork::default();
    let mut cluster_cidr = agent.cluster_cidr.subscribe();
    loop {
        let range = cluster_cidr.borrow_and_update().clone();
        let now = reporter::network(&agent.config.name, &range, &cache.list());
        if cache.is_synced() && now != known {
            match agent.runtime.set_network(now.clone()).await {
                Ok(()) => known = now,
                Err(error) => tracing::error!(%error, "the pod network was not set"),
            }
        }
        tokio::select! {
            // The whole list is read again, even if changes were missed.
            _ = changes.recv() => {}
            Ok(()) = cluster_cidr.changed() => {}
            () = tokio::time::sleep(Duration::from_secs(1)), if !cache.is_synced() || known.pod_cidrs.is_empty() => {}
            () = agent.stop.cancelled() => return,
        }
    }
}

/// Checks the certificate at the start and then every hour, so that agents which restart often renew it too.
async fn keep_renewed(agent: Arc<Agent>, pki: NodePki) {
    loop {
        let look = async {
            let now = agent.clock.now();
            if let Err(error) = join::renew_if_due(&agent.config, &agent.client, &pki, now).await {
                tracing::error!(%error, "the certificate was not renewed; tried again in an hour");
            }
            tokio::time::sleep(CERTIFICATE_CHECK_INTERVAL).await;
        };
        if agent.stop.run_until_cancelled(look).await.is_none() {
            return;
        }
    }
}
