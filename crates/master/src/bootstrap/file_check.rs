//! Compares the small files of a data folder with the replicated store. They have no checksum, so a damaged
//! one may still parse.

use std::io;

use xebec_raft::{RaftNode, identity};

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
    let wrong_identity = |why: &str| {
        let cure = "put back this master's own file, never that of another";
        Err(damaged_file(config, identity::FILE, why.to_owned(), cure))
    };
    if stored_cluster_id(&node.state()).is_some_and(|id| id != own.cluster_id) {
        return wrong_identity("cluster_id is not that of the cluster in the databases");
    }
    // A joining master replays memberships from before its time, perhaps with a predecessor of its name.
    if matches!(membership.origin, super::MembershipOrigin::Member) {
        let members = node.members();
        if members.iter().all(|known| known.raft_id != own.raft_id)
            && members.iter().any(|known| known.member.name == config.name)
        {
            return wrong_identity("raft_id is not the one that the databases have for this master");
        }
    }
    if certificate_der(keys.authority.certificate())? != ca_der {
        let error = MasterError::Certificate("this is not the certificate of the cluster's CA".to_owned());
        return Err(SharedFile::CaCertificate.damaged(config, error));
    }
    Ok(())
}

fn damaged_file(config: &MasterConfig, file: &'static str, why: String, cure: &'static str) -> MasterError {
    MasterError::Damaged { file, why, cure, name: config.name.clone(), data_dir: config.data_dir.clone() }
}
