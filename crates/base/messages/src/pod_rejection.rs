//! Why a controller cannot create a pod, as the event `FailedCreate` and the condition `ReplicaFailure` say it.

use super::{after, word_after};

/// Precedes the name of [`PodRejection::QuotaExceeded`].
pub const EXCEEDED_QUOTA: &str = "exceeded quota: ";
/// Precedes the resources of [`PodRejection::MissingResources`].
pub const MUST_SPECIFY: &str = "must specify ";
/// Stands between the resource and the kind of [`PodRejection::LimitRange`].
pub const USAGE_PER: &str = "usage per";
/// Begins the violations of [`PodRejection::PodSecurity`], whether they are refused or only warned of.
pub const POD_SECURITY: &str = "PodSecurity \"";
/// Stands between the refused object and the cause.
pub const IS_FORBIDDEN: &str = " is forbidden: ";
const ACCOUNT_LOOKUP: &str = "error looking up service account ";
const ACCOUNT: &str = "serviceaccount ";
const NO_PRIORITY_CLASS: &str = "no PriorityClass with name ";
const FOREIGN: &str = "does not belong to";
const OLD_CLAIM: &str = "its old claim";

/// What keeps a pod from being created.
#[derive(Debug, PartialEq, Eq)]
pub enum PodRejection<'a> {
    /// The ResourceQuota of this name has no room.
    QuotaExceeded(&'a str),
    /// A ResourceQuota demands these resources of each container.
    MissingResources(Vec<&'a str>),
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
            Self::MissingResources(rest.split("; ").filter_map(|demand| demand.split(' ').next()).collect())
        } else if cause.contains(POD_SECURITY) {
            Self::PodSecurity
        } else if cause.contains(FOREIGN)
            && let Some(pod) = word_after(cause, "pod ")
        {
            Self::NameTaken(pod)
        } else if let Some(claim) = word_after(cause, OLD_CLAIM) {
            Self::OldClaim(claim)
        } else if cause.contains(USAGE_PER) {
            Self::LimitRange
        } else if let Some(lookup) = after(cause, ACCOUNT_LOOKUP) {
            Self::MissingAccount(after(lookup, ": ").and_then(|error| word_after(error, ACCOUNT)))
        } else if cause.contains(NO_PRIORITY_CLASS) {
            Self::MissingPriorityClass
        } else {
            Self::Other
        }
    }
}

/// A message without the generated name of the pod, which does not exist.
#[must_use]
pub fn cause(message: &str) -> &str {
    after(message, IS_FORBIDDEN).unwrap_or(message)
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
    format!("{ACCOUNT_LOOKUP}{namespace}/{name}: {ACCOUNT}{name:?} not found")
}

/// The cause for [`PodRejection::MissingPriorityClass`].
#[must_use]
pub fn missing_priority_class(name: &str) -> String {
    format!("{NO_PRIORITY_CLASS}{name} was found")
}
