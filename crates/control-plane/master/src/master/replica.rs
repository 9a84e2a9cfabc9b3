//! Starts the part of a master that the other masters talk to: Raft and the peer port.

use std::net::SocketAddr;
use std::sync::Arc;

use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;
use xebec_apiserver::clock::{Clock as _, SystemClock};
use xebec_raft::{FeatureLevel, RaftNode, RecordCipher};

use super::key_upkeep::unless_disk_is_full;
use super::{JOIN_TIMEOUT, PROMOTE_RETRY_INTERVAL, retry_join_step, stop_error, until_stopped};
use crate::bootstrap::file_check::{check_against_store, check_raft_id, damaged_sealing_key};
use crate::bootstrap::{self, BootstrappedMaster, MembershipOrigin, file_repair};
use crate::cluster_settings;
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::own_threads::run_on;
use crate::pki::{ClusterKeys, MasterPort, PortTls, SealingKey};
use crate::ports::ready_gate::ReadyGate;
use crate::ports::{listen, serve};

/// A master that replicates and has the cluster's keys, but serves no clients yet.
pub(super) struct RunningReplica {
    pub(super) node: Arc<RaftNode>,
    pub(super) keys: ClusterKeys,
    pub(super) sealing_key: Vec<u8>,
    pub(super) peer_port: PortTls,
    /// Whether the disk had room for the port's new files.
    pub(super) is_saved: bool,
    /// Opens the peer services that need the API server.
    pub(super) gate: ReadyGate,
}

pub(super) async fn start_replica(
    config: &MasterConfig,
    membership: &BootstrappedMaster,
    cipher: RecordCipher,
    peers: TcpListener,
    stop: &CancellationToken,
    tasks: &mut JoinSet<()>,
    threads: &Handle,
) -> Result<RunningReplica, MasterError> {
    // Only a master that joins or rebuilds cannot do without these files.
    let peer_port = PortTls::load_peer(&membership.files).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot use the saved certificates of the peer port; issuing new ones");
        PortTls::new(MasterPort::Peer)
    });
    let connector = listen::peer_connector(&peer_port)?;
    let options = bootstrap::node_options(config, membership, cipher, connector);
    let node = Arc::new(run_on(threads, RaftNode::start(options)).await?);
    check_raft_id(config, &membership.identity, &node).await?;

    // Serve Raft at once: a joining master receives the cluster's keys through it.
    let peers = run_on(threads, async { TcpListener::from_std(peers.into_std()?) }).await;
    let peers = peers.map_err(|source| MasterError::Listen {
        field: "peer_address",
        address: config.peer_address.clone(),
        source,
    })?;
    let (peer_incoming, accepting) =
        listen::accept(vec![peers], listen::server_config(&peer_port)?, stop.clone());
    tasks.spawn_on(accepting, threads);
    let gate = ReadyGate::default();
    tasks.spawn_on(
        serve::serve_peers(peer_incoming, Arc::downgrade(&node), gate.clone(), stop.clone()),
        threads,
    );

    // Both come before the wait: the leader sends its data only to an address that it knows and can verify, and only
    // an announcement tells a copy of a running master that nothing will come.
    certify_new_address(config, membership, &node, &peer_port)?;
    tasks.spawn_on(until_stopped(stop, node.clone().announce_addresses(config.join_hosts())), threads);

    wait_for_state(config, membership, &node).await?;
    check_against_store(config, membership, &node)?;
    let (keys, sealing_key) = unseal_keys(config, membership, &node).await?;
    let renewed = unless_disk_is_full(peer_port.renew(config, &keys, &membership.files, SystemClock.now()))?;
    Ok(RunningReplica { node, keys, sealing_key, peer_port, is_saved: renewed.is_some(), gate })
}

/// Gives a master that has moved a certificate for its new address, if its own state has the cluster's keys. Those may
/// be outdated, so a certificate that fits the address is kept.
fn certify_new_address(
    config: &MasterConfig,
    membership: &BootstrappedMaster,
    node: &RaftNode,
    peer_port: &PortTls,
) -> Result<(), MasterError> {
    if let Ok(address) = config.peer_address.parse::<SocketAddr>()
        && peer_port.certificate.is_for_another_address(address.ip())
        && let Ok(Some(keys)) = ClusterKeys::load(&node.state(), &membership.sealing_key)
    {
        tracing::debug!(%address, "issuing a certificate for the new peer address");
        unless_disk_is_full(peer_port.renew(config, &keys, &membership.files, SystemClock.now()))?;
    }
    Ok(())
}

/// Creates the cluster if necessary, and waits until this master's state has the keys that its peers use.
async fn wait_for_state(
    config: &MasterConfig,
    membership: &BootstrappedMaster,
    node: &RaftNode,
) -> Result<(), MasterError> {
    if let MembershipOrigin::Founder(keys) = &membership.origin {
        let identity = &membership.identity;
        let cipher = SealingKey::new(&membership.sealing_key)?;
        node.bootstrap(bootstrap::member_from_config(config)).await?;
        let mut transaction = keys.bootstrap_transaction(&identity.cluster_id, &cipher)?;
        transaction.operations.push(cluster_settings::initial_record(identity.raft_id, config)?);
        transaction.operations.push(FeatureLevel::SUPPORTED.to_operation());
        node.propose(&transaction).await?;
    }
    let was_rebuilding = node.is_rebuilding();
    wait_until_rebuilt(node).await?;
    wait_for_first_entries(node).await?;
    if was_rebuilding || matches!(membership.origin, MembershipOrigin::Joiner) {
        // The first entries of the log may have keys that were replaced since. No later start may find those.
        retry_join_step(|| node.barrier()).await?;
        retry_join_step(|| node.persist_state()).await?;
    }
    Ok(())
}

/// A master that has lost data serves no client until it has caught up.
async fn wait_until_rebuilt(node: &RaftNode) -> Result<(), MasterError> {
    if node.is_rebuilding() {
        tracing::warn!(
            "waiting for the data of the other masters; this needs a majority without this one, and pki/peer.crt \
             must be valid for this address; if this master was removed or has been off for a week, replace it"
        );
    }
    while node.is_rebuilding() {
        if let Ok(why) = timeout(PROMOTE_RETRY_INTERVAL, node.stopped()).await {
            return Err(stop_error(node, why));
        }
    }
    Ok(())
}

async fn wait_for_first_entries(node: &RaftNode) -> Result<(), MasterError> {
    let mut revisions = node.revisions();
    let mut deadline = Instant::now() + JOIN_TIMEOUT;
    while timeout_at(deadline, revisions.wait_for(|revision| *revision > 0)).await.is_err() {
        if !node.is_receiving_snapshot() {
            let why = format!(
                "the cluster's state did not arrive within {JOIN_TIMEOUT:?}: are the other masters up?"
            );
            return Err(MasterError::Join(why));
        }
        deadline += JOIN_TIMEOUT;
    }
    Ok(())
}

/// Decrypts the cluster's keys. If this master's sealing key does not fit, it takes that of another one.
async fn unseal_keys(
    config: &MasterConfig,
    membership: &BootstrappedMaster,
    node: &RaftNode,
) -> Result<(ClusterKeys, Vec<u8>), MasterError> {
    let unseal = |sealing_key: Vec<u8>| {
        let keys = ClusterKeys::load(&node.state(), &sealing_key)?;
        Ok((
            keys.ok_or_else(|| MasterError::Refused("the cluster's state has no CA".to_owned()))?,
            sealing_key,
        ))
    };
    let error = match unseal(membership.sealing_key.clone()) {
        Ok(unsealed) => return Ok(unsealed),
        Err(error) => error,
    };
    let deadline = Instant::now() + JOIN_TIMEOUT;
    while node.members().len() > 1 && Instant::now() < deadline {
        let keys = file_repair::ask_for_sealing_keys(node, membership.identity.raft_id).await;
        if let Some((keys, sealing_key)) = keys.into_iter().find_map(|key| unseal(key).ok()) {
            tracing::warn!(%error, "replacing pki/sealing.key with that of another master");
            unless_disk_is_full(membership.files.write("sealing.key", &sealing_key))?;
            return Ok((keys, sealing_key));
        }
        sleep(PROMOTE_RETRY_INTERVAL).await;
    }
    Err(damaged_sealing_key(config, error))
}
