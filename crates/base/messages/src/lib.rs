//! The messages of events, conditions, statuses and errors by which a reader, such as `xctl why`, decides.
//!
//! Kubernetes gives these causes no field, only a reason that many of them share, and most of the sentences are its
//! own. So the sentence is the stored format. Each module here writes one family of messages, and reads it back into
//! a type. Earlier releases write the same words, which the tests pin.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.

pub mod autoscaler;
pub mod container_start;
pub mod eviction;
pub mod failure_policy;
pub mod image_pull;
pub mod kept_claim;
pub mod missing_data;
pub mod oversized_claim;
pub mod pod_rejection;
pub mod port_conflict;
pub mod predecessor;
pub mod preemption;
pub mod probe;
pub mod request_refusal;
#[cfg(test)]
mod tests;

/// What follows the first `marker` in a message.
fn after<'a>(message: &'a str, marker: &str) -> Option<&'a str> {
    message.split_once(marker).map(|(_, rest)| rest)
}

/// The name or number that follows the first `marker`.
fn word_after<'a>(message: &'a str, marker: &str) -> Option<&'a str> {
    after(message, marker)?.split([',', ':', ' ', '"']).find(|word| !word.is_empty())
}
