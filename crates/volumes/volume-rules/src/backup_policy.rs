//! The backups that a claim asks for.

use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_model::storage::is_ephemeral_claim;

/// The annotation of a claim that opts out of scheduled backups with `false`.
pub const BACKUP: &str = "xebec.io/backup";
/// The annotation of a claim with the longest pause of its pods. With `0` they are never paused.
pub const BACKUP_PAUSE_SECONDS: &str = "xebec.io/backup-pause-seconds";

const DEFAULT_PAUSE_SECONDS: u64 = 10;
const MAX_PAUSE_SECONDS: u64 = 300;

/// Whether a claim is backed up on the schedule.
#[must_use]
pub fn is_scheduled(claim: &Object) -> bool {
    claim.annotation(BACKUP) != Some("false") && !is_ephemeral_claim(claim)
}

/// A value of [`BACKUP_PAUSE_SECONDS`] that is not allowed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the claim's annotation {BACKUP_PAUSE_SECONDS} is invalid: give a number from 0 to {MAX_PAUSE_SECONDS}"
)]
pub struct InvalidPause;

/// How long a backup may pause the pods of a claim.
///
/// # Errors
/// If its annotation is no such time.
pub fn pause_limit(claim: &Object) -> Result<Duration, InvalidPause> {
    match claim.annotation(BACKUP_PAUSE_SECONDS).map_or(Ok(DEFAULT_PAUSE_SECONDS), |text| text.trim().parse())
    {
        Ok(seconds @ ..=MAX_PAUSE_SECONDS) => Ok(Duration::from_secs(seconds)),
        _ => Err(InvalidPause),
    }
}
