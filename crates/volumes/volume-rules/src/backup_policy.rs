//! The backups that a claim asks for.

use xebec_apimachinery::object::Object;
use xebec_model::storage::is_ephemeral_claim;

/// The annotation of a claim that opts out of scheduled backups with `false`.
pub const BACKUP: &str = "xebec.io/backup";

/// Whether a claim is backed up on the schedule.
#[must_use]
pub fn is_scheduled(claim: &Object) -> bool {
    claim.annotation(BACKUP) != Some("false") && !is_ephemeral_claim(claim)
}
