//! Starts, runs and stops a master.
//!
//! States of a master:
//!
//! - Starting: both ports are bound. The peer port serves Raft, and answers UNAVAILABLE for everything
//!   that needs the API server.
//! - Joining: the master waits for the cluster's keys, and for its vote if it is new.
//! - Ready: both ports serve.
//! - Stopping: it transfers leadership, ends its tasks within a time limit, and closes the store.

mod access_setup;
mod address_publisher;
mod contact_monitor;
mod encryption_setup;
mod key_upkeep;
mod replica;
mod store_adapter;
mod store_metrics;
mod virtual_ip;
mod volume_metrics;

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use jiff::Timestamp;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use xebec_apiserver::clock::{Clock, SystemClock};
use xebec_apiserver::store::MajorityContact;
use xebec_apiserver::{ApiServer, ApiServerSettings, RequestContext, SecretSeal};
use xebec_model::built_in_part::BuiltInPart;
use xebec_raft::{EncryptionPlan, FeatureLevel, RaftNode};
use xebec_volume_operations::VolumeMaster;

use crate::admin;
use crate::agents::dialer::TunnelDialer;
use crate::agents::heartbeat_reports;
use crate::agents::liveness::NodeLiveness;
use crate::agents::node_sessions::NodeSessions;
use crate::bootstrap::{self, BootstrappedMaster, MembershipOrigin, successor};
use crate::cluster_settings;
use crate::config::{ClusterConfig, MasterConfig};
use crate::error::MasterError;
use crate::events::webhook_failures;
use crate::further_addresses::{self, FurtherAddresses};
use crate::ingress_rules::BuiltInIngressRules;
use crate::leader;
use crate::manifests;
use crate::master::key_upkeep::{SavedKeys, unless_disk_is_full};
use crate::master::replica::{RunningReplica, start_replica};
use crate::master::store_adapter::RaftStore;
use crate::own_threads::OwnThreads;
use crate::pki::{ClusterKeys, MasterPort, PkiFiles, PortTls, issue_front_proxy};
use crate::ports::listen;
use crate::ports::serve;
use crate::services::upgrade;
use crate::volume_host::VolumeHost;

/// How long a leadership transfer may take during shutdown.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the tasks may take to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a new master waits for the cluster's keys and for its vote.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// The delay between two requests for a vote.
const PROMOTE_RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// How long a restarted master waits for current settings. Without a leader it uses those on its disk.
const SETTINGS_TIMEOUT: Duration = Duration::from_secs(1);

/// The state that a master's services and loops share.
pub(crate) struct MasterContext {
    /// Its configuration, completed with the cluster's settings.
    pub config: Arc<MasterConfig>,
    /// The cluster's id.
    pub cluster_id: String,
    /// This master's Raft id.
    pub raft_id: u64,
    /// The local member of the replicated store.
    pub node: Arc<RaftNode>,
    /// The API server on top of the store.
    pub api: Arc<ApiServer>,
    /// The cluster's keys, as this master uses them.
    pub keys: watch::Sender<Arc<ClusterKeys>>,
    /// The key that encrypts them in the store.
    pub sealing_key: Vec<u8>,
    /// Its client port and its peer port.
    pub ports: [PortTls; 2],
    /// Where it saves their certificates.
    pub files: PkiFiles,
    /// The sessions of nodes with this master.
    pub sessions: NodeSessions,
    /// When each node was last heard from.
    pub liveness: NodeLiveness,
    /// Its part in the moves, backups and restores of volumes.
    pub volumes: Arc<VolumeMaster>,
    /// The threads that hear the nodes.
    pub node_threads: Handle,
    /// Stops all tasks.
    pub stop: CancellationToken,
}

xebec_transport::impl_send_and_sync!(MasterContext {
    config,
    cluster_id,
    raft_id,
    node,
    api,
    keys,
    sealing_key,
    ports,
    files,
    sessions,
    liveness,
    volumes,
    node_threads,
    stop
});

impl MasterContext {
    /// The current time.
    #[must_use]
    pub(crate) fn now(&self) -> Timestamp {
        SystemClock.now()
    }

    pub(crate) fn keys(&self) -> Arc<ClusterKeys> {
        self.keys.borrow().clone()
    }

    pub(crate) fn majority_contact(&self) -> &MajorityContact {
        &self.api.settings().majority_contact
    }

    /// The client addresses of all masters, beginning with this one's.
    #[must_use]
    pub(crate) fn master_addresses(&self) -> Vec<String> {
        let mut all = vec![self.config.client_address.clone()];
        // The membership may still have this master's previous address.
        let others = self.node.members().into_iter().filter(|known| known.member.name != self.config.name);
        let others = others.map(|known| known.member.client_address);
        all.extend(others.filter(|address| *address != self.config.client_address));
        all
    }
}

/// Runs a master until `stop`. It is ready once both ports answer.
///
/// # Errors
/// [`MasterError`]. The message says what to do.
pub fn run(config: MasterConfig, shutdown: CancellationToken) -> BoxFuture<'static, Result<(), MasterError>> {
    // A future is compiled in the crate that polls it. The box keeps that work in this crate, which
    // has already instantiated the generic code that it needs.
    Box::pin(async move {
        let raft_threads = OwnThreads::start_preferred("xebec-raft")?;
        let node_threads = OwnThreads::start_preferred("xebec-nodes")?;
        let outcome = run_master(config, shutdown, &raft_threads.handle, &node_threads.handle).await;
        node_threads.stop().await;
        raft_threads.stop().await;
        outcome
    })
}

async fn run_master(
    config: MasterConfig,
    shutdown: CancellationToken,
    raft_threads: &Handle,
    node_threads: &Handle,
) -> Result<(), MasterError> {
    // Canceled after the leadership transfer, and whenever this function returns.
    let stop = CancellationToken::new();
    let _stopped = stop.clone().drop_guard();
    let started = tokio::select! {
        started = Box::pin(start(config, stop.clone(), raft_threads, node_threads)) => started?,
        () = shutdown.cancelled() => return Ok(()),
    };
    let (shared, tasks) = started;
    // A master that is no longer a member must exit, instead of answering with errors.
    let outcome = tokio::select! {
        () = shutdown.cancelled() => Ok(()),
        why = shared.node.stopped() => Err(stop_error(&shared.node, why)),
        () = shared.node.removed() => Err(bootstrap::record_removal(&shared.config)),
        error = successor::wait_until_replaced(&shared) => Err(error),
    };
    match outcome {
        Ok(()) => transfer_leadership(&shared.node).await,
        Err(MasterError::Removed { .. }) => {
            wait_until_follower(&shared.node).await;
            address_publisher::publish_removal(&shared);
        }
        Err(_) => {}
    }
    stop.cancel();
    stop_tasks(shared, tasks).await;
    outcome
}

fn stop_error(node: &RaftNode, why: String) -> MasterError {
    if node.needs_rebuild() { MasterError::NeedsRebuild(why) } else { MasterError::Stopped(why) }
}

async fn start(
    mut config: MasterConfig,
    stop: CancellationToken,
    raft_threads: &Handle,
    node_threads: &Handle,
) -> Result<(Arc<MasterContext>, JoinSet<()>), MasterError> {
    let access = access_setup::load_settings(&config).map_err(MasterError::Refused)?;
    // Bind both ports first, so that a port conflict leaves no half-created cluster behind.
    let clients = listen::bind("client_address", &config.client_address).await?;
    let peers = listen::bind("peer_address", &config.peer_address).await?;
    let now = SystemClock.now();
    bootstrap::file_repair::restore_identity(&config).await?;
    let encryption =
        EncryptionPlan::new(&config.data_dir, config.encryption_provider_config.as_deref()).await?;
    let membership = bootstrap::prepare_membership(&config, &encryption, now).await?;
    let membership = encryption_setup::prepare_folder(&config, membership, &encryption).await?;
    let mut tasks = JoinSet::new();
    let RunningReplica { node, keys, sealing_key, peer_port, is_saved, gate } =
        start_replica(&config, &membership, encryption.cipher(), peers, &stop, &mut tasks, raft_threads)
            .await?;
    let own_id = membership.identity.raft_id;
    let settings = complete_membership(&config, &membership, &node).await?;
    successor::check_members(&config, &node, &keys).await?;
    FeatureLevel::from_state(&node.state()).admit(&config.name, FeatureLevel::SUPPORTED)?;
    let configured = std::mem::replace(&mut config.cluster, settings);
    node.set_quota(parse_setting(config.cluster.store_quota())?);
    node.set_history_limits(parse_setting(config.cluster.history_limits())?).await;
    let api = create_api_server(&config, &node, &keys, &sealing_key, &stop, access)?;
    api.aggregator().set_front_proxy(issue_front_proxy(&keys)?);
    let (address_changes, addresses) = watch::channel(FurtherAddresses::find(&config));
    // The renewal below replaces what tells this.
    let is_new_release = !membership.files.was_last_used_by_this_release();
    let client_port = PortTls::new(MasterPort::Client);
    let renewed =
        unless_disk_is_full(client_port.renew(&config, &keys, &membership.files, SystemClock.now()))?;
    let keys = Arc::new(keys);
    let foreign_port = config.envtest.as_ref().map(|envtest| envtest.client_port()).transpose()?;
    let tls = listen::server_config(foreign_port.as_ref().unwrap_or(&client_port))?;
    let saved = (is_saved && renewed.is_some()).then(|| SavedKeys::new(keys.clone(), now));
    let shared = Arc::new_cyclic(|master| MasterContext {
        volumes: Arc::new(VolumeMaster::new(
            api.clone(),
            membership.identity.cluster_id.clone(),
            Box::new(VolumeHost(master.clone())),
            std::env::var_os("XEBEC_BACKUP_DEFAULTS").map(Into::into),
        )),
        raft_id: own_id,
        ports: [client_port, peer_port],
        files: membership.files.clone(),
        cluster_id: membership.identity.cluster_id.clone(),
        node,
        api,
        keys: watch::Sender::new(keys),
        sealing_key,
        sessions: NodeSessions::default(),
        liveness: NodeLiveness::default(),
        node_threads: node_threads.clone(),
        stop: stop.clone(),
        config: Arc::new(config),
    });
    shared.api.outbound().set_dialer(Arc::new(TunnelDialer(Arc::downgrade(&shared))));
    shared.api.set_usage(Arc::new(TunnelDialer(Arc::downgrade(&shared))));
    store_metrics::register(&shared);
    gate.open(shared.clone());
    if matches!(membership.origin, MembershipOrigin::Founder(_)) {
        create_default_objects(&shared).await?;
        // Store the identity before clients are served. Without an identity the next start creates
        // the cluster again, which would lose acknowledged writes.
        bootstrap::store_identity(&shared.config, &membership.identity)?;
    } else {
        tasks.spawn(until_stopped(&stop, access_setup::reconcile_defaults(shared.api.clone())));
    }
    if is_new_release {
        tasks.spawn(until_stopped(&stop, upgrade::cancel_countdown(shared.clone())));
    }
    write_missing_kubeconfig(&shared);
    tasks.spawn(until_stopped(&stop, further_addresses::follow_host(shared.config.clone(), address_changes)));
    tasks.spawn(until_stopped(&stop, key_upkeep::run(shared.clone(), saved, addresses.clone())));
    tasks.spawn(until_stopped(&stop, further_addresses::publish(shared.clone(), addresses)));
    let clients = match shared.config.cluster.listen_on_all_addresses {
        Some(true) => listen::extend_to_all_addresses(clients),
        Some(false) | None => vec![clients],
    };
    let (incoming, accepting) = listen::accept(clients, tls, stop.clone());
    tasks.spawn(accepting);
    tasks.spawn(serve::serve_clients(incoming, shared.clone()));
    tasks.spawn(until_stopped(&stop, address_publisher::publish_changes(shared.clone())));
    tasks.spawn(until_stopped(&stop, address_publisher::warn_if_unrecorded(shared.clone())));
    tasks.spawn(until_stopped(&stop, cluster_settings::publish(shared.clone(), own_id, configured)));
    tasks.spawn(until_stopped(&stop, webhook_failures::record(shared.api.clone())));
    if let Some(dir) = shared.config.manifests_dir.clone() {
        let node = shared.node.clone();
        let is_member = Box::new(move |name: &str| node.members().iter().any(|it| it.member.name == name));
        let applying = manifests::run(shared.api.clone(), shared.config.name.clone(), dir, is_member);
        tasks.spawn(until_stopped(&stop, applying));
    }
    tasks.spawn_on(until_stopped(&stop, contact_monitor::run(shared.clone())), raft_threads);
    tasks.spawn_on(virtual_ip::run(shared.clone()), node_threads);
    tasks.spawn_on(heartbeat_reports::run(shared.clone()), node_threads);
    tasks.spawn(leader::run(shared.clone(), OwnThreads::start("xebec-leader", leader::THREADS)?));
    tracing::info!(name = shared.config.name, address = shared.config.client_address, "ready");
    Ok((shared, tasks))
}

/// Ends a task at `stop`, wherever it waits.
pub(crate) fn until_stopped<F: Future>(
    stop: &CancellationToken,
    task: F,
) -> impl Future<Output = ()> + use<F> {
    stop.clone().run_until_cancelled_owned(task).map(drop)
}

/// Catches up with the cluster, and returns the settings to run with. A new master gets its vote only
/// if they agree with its configuration.
async fn complete_membership(
    config: &MasterConfig,
    membership: &BootstrappedMaster,
    node: &RaftNode,
) -> Result<ClusterConfig, MasterError> {
    let id = membership.identity.raft_id;
    let is_joiner = matches!(membership.origin, MembershipOrigin::Joiner);
    if is_joiner {
        // Store the identity before the vote: a master that may have voted must remember that.
        bootstrap::store_identity(config, &membership.identity)?;
    }
    // An earlier start may have ended between joining and the vote.
    if is_joiner || node.members().iter().any(|member| member.raft_id == id && !member.voter) {
        retry_join_step(|| node.barrier()).await?;
        let settings = cluster_settings::resolve(node, id, &config.cluster)?;
        retry_join_step(|| node.promote(id)).await?;
        return Ok(settings);
    }
    let _ = tokio::time::timeout(SETTINGS_TIMEOUT, node.barrier()).await;
    let settings = cluster_settings::resolve(node, id, &config.cluster)?;
    bootstrap::update_own_address(config, node, id).await?;
    Ok(settings)
}

/// Retries while there is no leader, or another membership change is in progress.
async fn retry_join_step<F>(step: impl Fn() -> F) -> Result<(), MasterError>
where
    F: Future<Output = Result<(), xebec_raft::ProposeError>>,
{
    let deadline = tokio::time::Instant::now() + JOIN_TIMEOUT;
    loop {
        match step().await {
            Ok(()) => return Ok(()),
            Err(error) if tokio::time::Instant::now() >= deadline => return Err(error.into()),
            Err(error) => tracing::debug!(%error, "promotion to voter failed; will retry"),
        }
        tokio::time::sleep(PROMOTE_RETRY_INTERVAL).await;
    }
}

fn create_api_server(
    config: &MasterConfig,
    node: &Arc<RaftNode>,
    keys: &ClusterKeys,
    sealing_key: &[u8],
    stop: &CancellationToken,
    access: ApiServerSettings,
) -> Result<Arc<ApiServer>, MasterError> {
    let mut settings = ApiServerSettings {
        service_cidr: parse_setting(config.cluster.service_cidr().parse())?,
        pod_cidr: parse_setting(config.cluster.pod_cidr().parse())?,
        node_ports: parse_setting(config.cluster.node_ports())?,
        shared_addresses: config.cluster.shared_addresses(),
        external_ip_ranges: parse_setting(config.cluster.external_ip_ranges())?,
        pod_security: config.cluster.pod_security.clone().unwrap_or_default(),
        serves_metrics: !config.cluster.disabled_parts().contains(&BuiltInPart::Metrics),
        ingress_rules: Some(Arc::new(BuiltInIngressRules::default())),
        token_keys: Some(keys.token_keys()?),
        secret_seal: Some(SecretSeal::new(sealing_key)),
        is_upgraded: |state| FeatureLevel::from_state(state) >= FeatureLevel::SUPPORTED,
        shutdown: stop.clone(),
        ..access
    };
    if let Some(envtest) = &config.envtest {
        envtest.apply_to(&mut settings);
    }
    let store = RaftStore { node: node.clone(), contact: settings.majority_contact.clone() };
    Ok(Arc::new(ApiServer::new(Arc::new(store), settings)))
}

fn parse_setting<T>(parsed: Result<T, impl std::fmt::Display>) -> Result<T, MasterError> {
    parsed.map_err(|error| MasterError::Refused(error.to_string()))
}

/// Creates the objects that every cluster has, and the admin's kubeconfig.
async fn create_default_objects(shared: &Arc<MasterContext>) -> Result<(), MasterError> {
    let mut leadership = shared.node.leadership();
    let leading = leadership.wait_for(|leadership| leadership.leading.is_some()).await;
    let term = leading.ok().and_then(|leadership| leadership.leading).unwrap_or_default();
    let context = RequestContext::system("bootstrap", term);
    let created = access_setup::write_defaults(&shared.api, &context).await;
    created.map_err(|error| MasterError::Refused(format!("bootstrap: {error}")))?;
    write_kubeconfig(shared)
}

/// Writes `admin_kubeconfig` if it is set and missing. The master can serve without it.
fn write_missing_kubeconfig(shared: &MasterContext) {
    if shared.config.admin_kubeconfig.as_ref().is_some_and(|path| !path.exists())
        && let Err(error) = write_kubeconfig(shared)
    {
        tracing::warn!(%error, "failed to write the admin kubeconfig");
    }
}

fn write_kubeconfig(shared: &MasterContext) -> Result<(), MasterError> {
    admin::issue_kubeconfig(&shared.config, &shared.master_addresses(), &shared.keys(), shared.now())
}

/// Transfers leadership before shutdown, so that writes pause only briefly instead of for an
/// election. Best effort.
async fn transfer_leadership(node: &RaftNode) {
    let mut leadership = node.leadership();
    let others = node.members().iter().filter(|member| member.voter).count() > 1;
    if leadership.borrow().leading.is_none() || !others {
        return;
    }
    let transfer = async {
        node.transfer(None).await?;
        // An error means that the store has stopped, so there is no leadership left to transfer.
        let _ = leadership.wait_for(|leadership| leadership.leading.is_none()).await;
        Ok::<(), xebec_raft::ProposeError>(())
    };
    match tokio::time::timeout(TRANSFER_TIMEOUT, transfer).await {
        Ok(Ok(())) => tracing::info!("transferred leadership"),
        Ok(Err(error)) => tracing::warn!(%error, "failed to transfer leadership"),
        Err(_) => tracing::warn!("leadership transfer timed out"),
    }
}

/// Waits until another master leads. A removed leader transfers leadership by itself, and serves
/// until then.
async fn wait_until_follower(node: &RaftNode) {
    let mut leadership = node.leadership();
    let stepped_down = leadership.wait_for(|leadership| leadership.leading.is_none());
    if tokio::time::timeout(TRANSFER_TIMEOUT, stepped_down).await.is_err() {
        tracing::warn!("leadership transfer timed out");
    }
}

async fn stop_tasks(shared: Arc<MasterContext>, mut tasks: JoinSet<()>) {
    let all = async { while tasks.join_next().await.is_some() {} };
    if tokio::time::timeout(STOP_TIMEOUT, all).await.is_err() {
        tracing::warn!("some tasks did not stop in time");
        tasks.abort_all();
    }
    let node = shared.node.clone();
    drop(shared);
    match Arc::try_unwrap(node) {
        Ok(node) => node.shutdown().await,
        // Open connections may still hold the store. The process exits anyway.
        Err(node) => node.stop().await,
    }
}

#[cfg(test)]
mod tests;
