//! The settings of the ingress that are `true` or `false`. Each is an annotation of its Service.

/// Removes the ingress's pods and its class, and frees ports 80 and 443.
pub const DISABLED: &str = "ingress.xebec.io/disabled";
/// Acts like [`DISABLED`]. The leader sets it while `cluster.disable` names the ingress.
pub const DISABLED_BY_CONFIG: &str = "ingress.xebec.io/disabled-by-config";
/// Gives each host to one namespace.
pub const EXCLUSIVE_HOSTS: &str = "ingress.xebec.io/exclusive-hosts";
/// Compresses responses with gzip.
pub const COMPRESSION: &str = "ingress.xebec.io/compression";
/// The switches that users set.
pub const USER_SWITCHES: [&str; 3] = [DISABLED, EXCLUSIVE_HOSTS, COMPRESSION];
