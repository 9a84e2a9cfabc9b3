//! Compares the small files of a data folder with the replicated store. They have no checksum, so a damaged
//! one may still parse.

use xebec_raft::RaftNode;
use xebec_raft::identity::{self, Identity};

use super::{BootstrappedMaster, file_repair};
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::stored_cluster_id;

/// Adds the file and the cure to an error of using the sealing key.
pub(crate) fn damaged_sealing_key(config: &MasterConfig, error: MasterError) -> MasterError {
    let MasterError::Certificate(why) = error else { return error };
    damaged_file(config, "pki/sealing.key", why, "copy this file from another master")
}

/// Checks that the Raft id is not that of another master, whose log and vote this one lacks. It must pass before
/// Raft is served, when the known members may still be out of date.
///
/// # Errors
/// [`MasterError::Damaged`].
pub(crate) async fn check_raft_id(
    config: &MasterConfig,
    own: &Identity,
    node: &RaftNode,
) -> Result<(), MasterError> {
    let members = node.logged_members().await;
    let other = members.iter().find(|known| known.raft_id == own.raft_id && known.member.name != config.name);
    if let Some(other) = other
        && members.iter().any(|known| known.member.name == config.name)
    {
        return Err(wrong_identity(config, &format!("raft_id is that of master {}", other.member.name)));
    }
    Ok(())
}

/// Checks that the identity belongs to the cluster in the store.
///
/// # Errors
/// [`MasterError::NeedsRebuild`] if the next start writes it anew, and else [`MasterError::Damaged`].
pub(crate) fn check_against_store(
    config: &MasterConfig,
    membership: &BootstrappedMaster,
    node: &RaftNode,
) -> Result<(), MasterError> {
    let own = &membership.identity;
    let members = node.members();
    let why = if stored_cluster_id(&node.state()).is_some_and(|id| id != own.cluster_id) {
        "cluster_id is not that of the cluster in the databases"
    } else if members.iter().all(|known| known.raft_id != own.raft_id)
        && members.iter().any(|known| known.member.name == config.name)
    {
        "raft_id is not the one that the databases have for this master"
    } else {
        return Ok(());
    };
    if file_repair::discard_identity(config, node) {
        return Err(MasterError::NeedsRebuild(format!("in {}, {why}", identity::FILE)));
    }
    Err(wrong_identity(config, why))
}

fn wrong_identity(config: &MasterConfig, why: &str) -> MasterError {
    damaged_file(
        config,
        identity::FILE,
        why.to_owned(),
        "put back this master's own file, never that of another",
    )
}

fn damaged_file(config: &MasterConfig, file: &'static str, why: String, cure: &'static str) -> MasterError {
    MasterError::Damaged { file, why, cure, name: config.name.clone(), data_dir: config.data_dir.clone() }
}
