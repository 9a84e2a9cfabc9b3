//! HTTP and S3 clients for servers outside the cluster, which `xctl` and the masters share.
//!
//! # Invariants
//!
//! - A read from a bucket gives the bytes of one version of the object, or fails. A body that breaks off never passes
//!   for a short one.
//! - A caller may drop a request at any time. No task goes on with it.
//! - No error has a signed URL, which is as good as the credentials.

pub mod http;
pub mod s3;

#[cfg(test)]
mod tests;
