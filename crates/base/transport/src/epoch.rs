//! Orders the clusters that restores and recoveries make of one cluster. They share a CA, so TLS cannot tell them apart.
//!
//! A cluster's *epoch* is the revision at which it was restored, or 0. A restore moves the revisions ahead to the
//! present time, whatever the age of its backup. So a master whose revision is below an epoch has been replaced.

/// The gRPC header in which a master sends its cluster's epoch, and a client the newest that it has seen.
pub const EPOCH_HEADER: &str = "xebec-epoch";

/// The epoch in these headers. A cluster that was never restored sends none.
#[must_use]
pub fn epoch_in(headers: &tonic::codegen::http::HeaderMap) -> u64 {
    headers.get(EPOCH_HEADER).and_then(|value| value.to_str().ok()?.parse().ok()).unwrap_or(0)
}
