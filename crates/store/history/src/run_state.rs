//! How far a Job or a pod had got when it was deleted.
//!
//! Work that runs a second time may overwrite all that was written since, as an import does. So an undo starts only
//! the work that is known to be unfinished.

use xebec_apimachinery::object::Object;
use xebec_model::{condition, job, pod};

/// The storage names of the kinds that run to an end.
pub(crate) const RUN_ONCE: [&str; 2] = ["pods", "batch/jobs"];
/// A Job has the last two while it waits for its remaining pods.
const END_CONDITIONS: [&str; 4] = ["Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"];

/// The progress of a Job or a pod. The numbers never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub enum RunState {
    /// Release 0.4.0 has recorded the deletion, or the object is of another kind.
    Unknown = 0,
    /// Nothing of it had ended with success.
    Unfinished = 1,
    /// Some pods of the Job had succeeded.
    PartlyFinished = 2,
    /// It had succeeded, or failed for good.
    Finished = 3,
}

impl RunState {
    /// Reads the status of a Job or a pod.
    pub(crate) fn from_object(object: &Object) -> Self {
        let has_ended = if object.kind() == pod::KIND.name {
            pod::is_terminal(object)
        } else {
            END_CONDITIONS.into_iter().any(|end| condition::is_true(object, end))
        };
        if has_ended {
            Self::Finished
        } else if job::status::SUCCEEDED.get(object) > 0 {
            Self::PartlyFinished
        } else {
            Self::Unfinished
        }
    }

    /// Why an undo leaves the object out, if it does.
    pub(crate) fn reason_to_stay_away(self) -> Option<&'static str> {
        match self {
            Self::Unknown => Some("it may have finished"),
            Self::Unfinished => None,
            Self::PartlyFinished => Some("some of its pods had finished"),
            Self::Finished => Some("it had finished"),
        }
    }
}
