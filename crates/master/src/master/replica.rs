//! Starts the part of a master that the other masters talk to: Raft and the peer port.

use std::sync::Arc;

use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use xebec_raft::{RaftNode, RecordCipher};

use super::certificate_renewal::renew_port_certificate;
use super::{obtain_cluster_keys, until_stopped};
use crate::bootstrap::file_check::{SharedFile, check_against_store, check_raft_id};
use crate::bootstrap::{self, BootstrappedMaster};
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::{ClusterKeys, MasterPort, PkiFiles, ServingCertificate};
use crate::ports::ready_gate::ReadyGate;
use crate::ports::{listen, serve};

/// A master that replicates and has the cluster's keys, but serves no clients yet.
pub(super) struct RunningReplica {
    pub(super) node: Arc<RaftNode>,
    pub(super) keys: ClusterKeys,
    pub(super) ca_der: Vec<u8>,
    pub(super) peer_port: (MasterPort, Arc<ServingCertificate>),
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
) -> Result<RunningReplica, MasterError> {
    let damaged = |error| SharedFile::CaCertificate.damaged(config, error);
    let ca = membership.files.read_text("ca.crt").map_err(damaged)?;
    let ca_der = crate::pki::certificate_der(&ca).map_err(damaged)?;
    let certificate = last_peer_certificate(&membership.files, &ca);
    let peer_tls = listen::peer_connector(certificate.clone(), &ca_der).map_err(damaged)?;
    let node = Arc::new(bootstrap::start_node(config, membership, cipher, peer_tls).await?);
    check_raft_id(config, &membership.identity, &node).await?;

    // Serve Raft at once: a joining master receives the cluster's keys through it.
    let peer_port = (MasterPort::Peer, certificate.clone());
    let tls = listen::server_config(certificate, &ca_der, MasterPort::Peer)?;
    let (peer_incoming, accepting) = listen::accept(peers, tls, stop.clone());
    tasks.spawn(accepting);
    let (raft, peer) = node.services();
    let gate = ReadyGate::default();
    tasks.spawn(serve::serve_peers(peer_incoming, raft, peer, gate.clone(), stop.clone()));

    let keys = obtain_cluster_keys(config, membership, &node).await?;
    check_against_store(config, membership, &ca_der, &node, &keys)?;
    // The other masters accept this one at a new address only with a certificate for that address.
    renew_port_certificate(config, &keys, &membership.files, &peer_port)?;
    tasks.spawn(until_stopped(stop, node.clone().announce_addresses(config.join_hosts())));
    Ok(RunningReplica { node, keys, ca_der, peer_port, gate })
}

/// The certificate to use until the store has the CA's key. Only a joining master cannot do without it.
fn last_peer_certificate(files: &PkiFiles, ca: &str) -> Arc<ServingCertificate> {
    let load = || ServingCertificate::new(&files.read_text("peer.key")?, &files.read_text("peer.crt")?, ca);
    load().unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot use peer.crt and peer.key; issuing new ones");
        Arc::default()
    })
}
