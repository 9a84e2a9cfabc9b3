//! HTTP and S3 clients for servers outside the cluster, which `xctl` and the masters share.

pub mod http;
pub mod s3;
