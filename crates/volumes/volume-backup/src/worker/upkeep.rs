//! The check and the pruning. Both begin with a survey of the repository, and bring its index in line with it.
//!
//! No backup may run meanwhile. A job that ends at any point loses nothing: a pack or an index file is removed only
//! when all that a snapshot needs of it is written elsewhere.

mod prune_plan;
mod pruning;
mod repair;
mod survey;

use anyhow::Result;
use xebec_node_rpc::v1::{CheckTask, JobResult};

pub(super) use self::pruning::prune;
use self::survey::RepositorySurvey;
use super::pack_index::StoredPack;
use super::store::RepositoryStore;

pub(super) fn check(store: &RepositoryStore, task: CheckTask) -> Result<JobResult> {
    let part = task.checked_part.checked_rem(task.parts);
    let is_in_part = |pack: &StoredPack| part.is_some_and(|part| pack.file.id.as_u32() % task.parts == part);
    let mut survey = RepositorySurvey::take(store, |index| index.find_packs(is_in_part))?;
    let mut findings = Vec::new();
    match survey.damaged_snapshots.len() {
        0 => {}
        1 => findings
            .push("1 backup cannot be restored, since the target has lost or altered its files".to_owned()),
        count => {
            findings.push(format!(
                "{count} backups cannot be restored, since the target has lost or altered their files"
            ));
        }
    }
    match repair::repair(store, &mut survey) {
        Ok(()) => {}
        // Any check finds a lost or cut pack again, but an altered one only the check of its part.
        Err(error) if survey.has_hidden_damage => {
            return Err(error.context("cannot replace an altered pack: make room at the target"));
        }
        Err(error) => findings.push(format!("the index cannot be brought up to date: {error:#}")),
    }
    let damaged_ids = survey.damaged_snapshots.iter().map(|id| id.to_hex().to_string()).collect();
    Ok(JobResult { damaged_ids, warning: findings.join(", and "), ..JobResult::default() })
}
