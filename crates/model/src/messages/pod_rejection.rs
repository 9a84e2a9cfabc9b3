//! Why a controller cannot create a pod, as the event `FailedCreate` and the condition `ReplicaFailure` say it.

use super::{after, word_after};

/// Precedes the name of [`PodRejection::QuotaExceeded`].
pub const EXCEEDED_QUOTA: &str = "exceeded quota: ";
/// Precedes the resources of [`PodRejection::MissingResources`].
pub const MUST_SPECIFY: &str = "must specify ";
/// Stands between the resource and the kind of [`PodRejection::LimitRange`].
pub const USAGE_PER: &str = "usage per";
const FOREIGN: &str = "does not belong to";
const OLD_CLAIM: &str = "its old claim";

/// What keeps a pod from being created.
#[derive(Debug, PartialEq, Eq)]
pub enum PodRejection<'a> {
    /// The ResourceQuota of this name has no room.
    QuotaExceeded(&'a str),
    /// A ResourceQuota demands these resources of each container.
    MissingResources(&'a str),
    /// It violates the Pod Security level of the namespace.
    PodSecurity,
    /// A pod of another owner has this name.
    NameTaken(&'a str),
    /// The claim of this name has to be deleted first.
    OldClaim(&'a str),
    /// Its resources lie outside a LimitRange.
    LimitRange,
    /// Its ServiceAccount does not exist. The message may have the name.
    MissingAccount(Option<&'a str>),
    /// Its PriorityClass does not exist.
    MissingPriorityClass,
    /// Anything else, such as a webhook.
    Other,
}

impl<'a> PodRejection<'a> {
    /// Reads the result of [`cause`].
    #[must_use]
    pub fn parse(cause: &'a str) -> Self {
        if let Some(quota) = word_after(cause, EXCEEDED_QUOTA) {
            Self::QuotaExceeded(quota)
        } else if let Some(rest) = after(cause, MUST_SPECIFY) {
            Self::MissingResources(rest.split_once(" for").map_or(rest, |(resources, _)| resources))
        } else if cause.contains("violates PodSecurity") {
            Self::PodSecurity
        } else if cause.contains(FOREIGN)
            && let Some(pod) = word_after(cause, "pod ")
        {
            Self::NameTaken(pod)
        } else if let Some(claim) = word_after(cause, OLD_CLAIM) {
            Self::OldClaim(claim)
        } else if cause.contains(USAGE_PER) {
            Self::LimitRange
        } else if cause.contains("service account") || cause.contains("serviceaccount") {
            Self::MissingAccount(word_after(cause, "serviceaccount \""))
        } else if cause.to_lowercase().contains("priorityclass") {
            Self::MissingPriorityClass
        } else {
            Self::Other
        }
    }
}

/// A message without the generated name of the pod, which does not exist.
#[must_use]
pub fn cause(message: &str) -> &str {
    after(message, " is forbidden: ").unwrap_or(message)
}

/// The cause for [`PodRejection::NameTaken`].
#[must_use]
pub fn name_taken(pod: &str) -> String {
    format!("pod {pod} already exists and {FOREIGN} this StatefulSet")
}

/// The cause for [`PodRejection::OldClaim`].
#[must_use]
pub fn old_claim(pod: &str, claim: &str) -> String {
    format!("pod {pod} waits for the deletion of {OLD_CLAIM} {claim}")
}

/// The cause for [`PodRejection::MissingAccount`].
#[must_use]
pub fn missing_account(namespace: &str, name: &str) -> String {
    format!("error looking up service account {namespace}/{name}: serviceaccount {name:?} not found")
}

/// The cause for [`PodRejection::MissingPriorityClass`].
#[must_use]
pub fn missing_priority_class(name: &str) -> String {
    format!("no PriorityClass with name {name} was found")
}
