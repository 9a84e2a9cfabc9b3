//! A restore must not let anybody back in. The data folder that was moved aside knows who was shut out since the backup.

use std::fs;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use xebec_apiserver::authentication::certificate_revocation::Revocation;
use xebec_apiserver::node_lock::NodeLock;
use xebec_state::{Operation, State, Transaction};

use super::stopped_master::{DataSource, read_stopped_master};
use crate::config::MasterConfig;
use crate::pki::revocation_copy;

/// Adds to a restored state the revocations and the locks of nodes from this master's earlier folders.
pub(super) async fn keep_shut_out(
    config: &MasterConfig,
    sealing_key: &[u8],
    taken_at_us: i64,
    state: &mut State,
) {
    for folder in find_folders(&config.data_dir) {
        let earlier = MasterConfig { data_dir: folder.clone(), ..config.clone() };
        let content = match read_stopped_master(&earlier, DataSource::StateAndLog).await {
            Ok(content) => Ok(content),
            Err(_) => read_stopped_master(&earlier, DataSource::StateOnly).await,
        };
        match content {
            Ok(content) if content.sealing_key == sealing_key => {
                let mut operations = revocation_copy::plan_missing(state, Revocation::list(&content.state));
                operations.extend(plan_later_locks(&content.state, taken_at_us));
                tracing::info!(
                    ?folder,
                    count = operations.len(),
                    "took revocations and locks from an earlier folder"
                );
                state.apply(&Transaction { operations, ..Transaction::default() }, 0);
            }
            Ok(_) => {}
            Err(error) => tracing::warn!(?folder, %error, "cannot read the revocations of an earlier folder"),
        }
    }
}

/// The folders of masters beside the data folder whose names begin with its own, such as `master.old`.
fn find_folders(data_dir: &Path) -> Vec<PathBuf> {
    let Ok(data_dir) = std::path::absolute(data_dir) else { return Vec::new() };
    let Some((parent, name)) = data_dir.parent().zip(data_dir.file_name()) else { return Vec::new() };
    let siblings = fs::read_dir(parent).into_iter().flatten().flatten();
    siblings
        .filter(|entry| entry.file_name().as_encoded_bytes().starts_with(name.as_encoded_bytes()))
        .map(|entry| entry.path())
        .filter(|folder| *folder != data_dir && folder.join(xebec_raft::identity::FILE).exists())
        .collect()
}

/// A lock from before the backup that the backup lacks was lifted.
fn plan_later_locks(earlier: &State, taken_at_us: i64) -> impl Iterator<Item = Operation> {
    let taken_at_second = taken_at_us / 1_000_000;
    let is_later = move |lock: &NodeLock| {
        lock.locked_at.parse::<Timestamp>().is_ok_and(|locked_at| locked_at.as_second() >= taken_at_second)
    };
    let later = NodeLock::list(earlier).filter(move |(_, lock)| is_later(lock));
    later.map(|(node, lock)| Operation::Put(NodeLock::key(node), lock.encode().into()))
}
