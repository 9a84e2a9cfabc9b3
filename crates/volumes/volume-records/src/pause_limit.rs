//! How long a backup or an export may pause the pods of a claim.

use std::time::Duration;

use xebec_apimachinery::object::Object;

/// The annotation of a claim with the longest pause of its pods. With `0` they are never paused.
pub const BACKUP_PAUSE_SECONDS: &str = "xebec.io/backup-pause-seconds";

const DEFAULT_PAUSE_SECONDS: u64 = 10;
const MAX_PAUSE_SECONDS: u64 = 300;

/// A value of [`BACKUP_PAUSE_SECONDS`] that is not allowed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the claim's annotation {BACKUP_PAUSE_SECONDS} is invalid: give a number from 0 to {MAX_PAUSE_SECONDS}"
)]
pub struct InvalidPause;

/// The limit of a claim.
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
