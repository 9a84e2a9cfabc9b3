//! Replaces a lost or damaged `meta.json` or `sealing.key` of a master that is not alone.

use std::fs;
use std::time::Duration;

use futures::future::join_all;
use xebec_cluster_backup::staging;
use xebec_raft::identity::{self, Identity, IdentityError};
use xebec_raft::proto::v1::GetSealingKeyRequest;
use xebec_raft::proto::v1::host_client::HostClient;
use xebec_raft::{MemberStatus, RaftNode};

use super::first_start::FirstStart;
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::stored_cluster_id;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// The name under which a wrong `meta.json` is kept.
const DAMAGED_IDENTITY_FILE: &str = "meta.json.damaged";

/// Writes the identity anew from the state, if it is lost. Otherwise the start goes on, and says what is wrong.
pub(crate) async fn restore_identity(config: &MasterConfig) -> Result<(), MasterError> {
    let dir = &config.data_dir;
    let name = &config.name;
    let is_lost = matches!(Identity::load(dir, name), Ok(None) | Err(IdentityError::Damaged { .. }));
    // A first start and a recovery have no identity yet.
    if !is_lost || FirstStart::is_marked(dir) || staging::is_staged(dir) {
        return Ok(());
    }
    let stored = xebec_raft::reclaim_raft_id(dir, name, config.encryption_provider_config.as_deref()).await;
    if let Some((raft_id, Some(cluster_id))) = stored.map(|(id, state)| (id, stored_cluster_id(&state))) {
        tracing::warn!("{} is missing or damaged: writing it anew from the state", identity::FILE);
        Identity::new(raft_id, &cluster_id).store(dir)?;
    }
    Ok(())
}

/// Moves a `meta.json` aside that contradicts the state, so that the next start writes it anew. Returns whether it will.
pub(super) fn discard_identity(config: &MasterConfig, node: &RaftNode) -> bool {
    let dir = &config.data_dir;
    node.is_replicated() && fs::rename(dir.join(identity::FILE), dir.join(DAMAGED_IDENTITY_FILE)).is_ok()
}

/// The sealing keys of the other masters that answer.
pub(crate) async fn ask_for_sealing_keys(node: &RaftNode, own_id: u64) -> Vec<Vec<u8>> {
    let ask = async |MemberStatus { raft_id, member, .. }| {
        let mut client = HostClient::new(node.peer_channel(raft_id, &member).ok()?);
        let request = client.get_sealing_key(GetSealingKeyRequest { envelope: node.envelope(raft_id) });
        Some(
            tokio::time::timeout(ANSWER_TIMEOUT, request).await.ok()?.ok()?.into_inner().sealing_key.to_vec(),
        )
    };
    let others = node.members().into_iter().filter(|member| member.raft_id != own_id);
    join_all(others.map(ask)).await.into_iter().flatten().collect()
}
