//! Decides whether a container starts from the node's image or needs a pull first. Pure.
//!
//! The rules are the kubelet's, with one exception: an imported image is used under every policy, because no
//! registry needs to know its name.

use std::time::Duration;

use jiff::Timestamp;
use xebec_model::PullPolicy;
use xebec_runtime::ImageInfo;

use crate::pod::machine::history::PullState;

/// How long a pull satisfies `Always` while the container fails to start for another reason. Such a start is
/// retried every few seconds, which would exhaust a registry's rate limit.
const PULL_VALIDITY: Duration = Duration::from_secs(60);

/// What to do about the image of a container that is due to start.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ImageDecision {
    /// Start from the image that the node already had.
    UsePresent,
    /// Start from the image that was pulled for this start.
    UsePulled,
    Pull,
    /// The image is missing, and the policy is `Never`.
    RefusePull,
    /// The pull has just failed: report it and begin the back-off.
    ReportFailure {
        cause: String,
    },
    BackOff {
        cause: String,
    },
}

/// Decides by the `imagePullPolicy`, the node's image of that name, and the last pull for this start.
pub(crate) fn decide(
    policy: Option<PullPolicy>,
    present: Option<&ImageInfo>,
    last_pull: Option<&PullState>,
    now: Timestamp,
) -> ImageDecision {
    match last_pull {
        Some(PullState::Succeeded { at }) if now.duration_since(*at).unsigned_abs() < PULL_VALIDITY => {
            ImageDecision::UsePulled
        }
        _ if present.is_some_and(|image| image.pinned || policy != Some(PullPolicy::Always)) => {
            ImageDecision::UsePresent
        }
        _ if policy == Some(PullPolicy::Never) => ImageDecision::RefusePull,
        Some(PullState::Failed { cause }) => ImageDecision::ReportFailure { cause: cause.clone() },
        Some(PullState::BackingOff { cause, until }) if now < *until => {
            ImageDecision::BackOff { cause: cause.clone() }
        }
        _ => ImageDecision::Pull,
    }
}
