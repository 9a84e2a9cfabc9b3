//! The masters' side of the moves, backups and restores of the built-in volumes.
//!
//! ```text
//!   a user ─► service ─► an order in the volume, or a request in a record
//!                                        ▼
//!   the leader:     moves          restores          backup_loop
//!   decided by:     move_step      restore_step      schedule, pruning
//!                                        ▼
//!                     the agents, and the workers of xebec-volume-backup
//! ```
//!
//! The decisions are pure, and live in [`xebec_volume_rules`] and [`xebec_backup_rules`]. The code here gathers their
//! facts and takes their steps.
//!
//! # Invariants
//!
//! - A volume has [one operation at a time](xebec_volume_records::operation), and a backup runs only while that allows it.
//! - A volume gets its new node only if it has not changed since it was closed to pods. Otherwise a pod could have
//!   written after the last copy.
//! - What a successor must know is stored before the step that depends on it, so a term may end anywhere.

mod backup_loop;
mod backups;
mod master;
mod moves;
mod restores;
mod service;
mod stored_record;
mod tasks;
#[cfg(test)]
mod tests;

pub use self::backups::restored_state::plan_restored_state;
pub use self::backups::survey::overview;
pub use self::master::{MasterHost, ObjectParts, VolumeMaster, VolumeTerm};
pub use self::service::BackupsService;

/// Runs the leader's loops. It returns only if one of them fails.
pub async fn lead(term: VolumeTerm) {
    let running_backups = tasks::RunningBackups::default();
    let mut loops = tokio::task::JoinSet::new();
    loops.spawn(Box::pin(moves::run(term.clone(), running_backups.clone())));
    loops.spawn(Box::pin(restores::run(term.clone())));
    loops.spawn(Box::pin(backup_loop::run(term, running_backups)));
    if let Some(Err(error)) = loops.join_next().await {
        tracing::error!(%error, "a loop of the volumes has failed");
    }
}
