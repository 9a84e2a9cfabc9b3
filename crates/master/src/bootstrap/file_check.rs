//! Compares the small files of a data folder with the replicated store. They have no checksum, so a damaged
//! one may still parse.

use std::io;

use xebec_raft::RaftNode;
use xebec_raft::identity::{self, Identity};

use super::BootstrappedMaster;
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::{ClusterKeys, certificate_der, stored_cluster_id};

/// A file in `pki/` that is the same on all masters of a cluster.
#[derive(Clone, Copy)]
pub(crate) enum SharedFile {
    CaCertificate,
    SealingKey,
}

impl SharedFile {
    /// Adds the file and the cure to an error of reading or using it.
    pub(crate) fn damaged(self, config: &MasterConfig, error: MasterError) -> MasterError {
        let why = match error {
            MasterError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound => source.to_string(),
            MasterError::Certificate(why) => why,
            // The file may be intact, for example if this user may not read it.
            other => return other,
        };
        let (file, cure) = match self {
            Self::CaCertificate => (
                "pki/ca.crt",
                "copy this file from another master or a node, or decode it from certificate-authority-data \
                 of the admin's kubeconfig",
            ),
            Self::SealingKey => ("pki/sealing.key", "copy this file from another master"),
        };
        damaged_file(config, file, why, cure)
    }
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
    match other.filter(|_| members.iter().any(|known| known.member.name == config.name)) {
        Some(other) => {
            Err(wrong_identity(config, &format!("raft_id is that of master {}", other.member.name)))
        }
        None => Ok(()),
    }
}

/// Checks that the identity and the CA's certificate belong to the cluster in the store.
///
/// # Errors
/// [`MasterError::Damaged`].
pub(crate) fn check_against_store(
    config: &MasterConfig,
    membership: &BootstrappedMaster,
    ca_der: &[u8],
    node: &RaftNode,
    keys: &ClusterKeys,
) -> Result<(), MasterError> {
    let own = &membership.identity;
    if stored_cluster_id(&node.state()).is_some_and(|id| id != own.cluster_id) {
        return Err(wrong_identity(config, "cluster_id is not that of the cluster in the databases"));
    }
    // A joining master replays memberships from before its time, perhaps with a predecessor of its name.
    if matches!(membership.origin, super::MembershipOrigin::Member) {
        let members = node.members();
        if members.iter().all(|known| known.raft_id != own.raft_id)
            && members.iter().any(|known| known.member.name == config.name)
        {
            return Err(wrong_identity(
                config,
                "raft_id is not the one that the databases have for this master",
            ));
        }
    }
    if certificate_der(keys.authority.certificate())? != ca_der {
        let error = MasterError::Certificate("this is not the certificate of the cluster's CA".to_owned());
        return Err(SharedFile::CaCertificate.damaged(config, error));
    }
    Ok(())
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
