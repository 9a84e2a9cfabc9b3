//! The settings of the ingress that are `true` or `false`. Each is an annotation of its Service.

/// Removes the ingress's pods and its class, and frees ports 80 and 443.
pub const DISABLED: &str = "ingress.xebec.io/disabled";
/// Gives each host to one namespace.
pub const EXCLUSIVE_HOSTS: &str = "ingress.xebec.io/exclusive-hosts";
/// Compresses responses with gzip.
pub const COMPRESSION: &str = "ingress.xebec.io/compression";
/// All of them.
pub const ALL: [&str; 3] = [DISABLED, EXCLUSIVE_HOSTS, COMPRESSION];
