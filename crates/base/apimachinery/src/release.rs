//! The release of Kubernetes whose API Xebec serves.

/// The minor version. The major version is 1.
pub const MINOR: &str = "37";

/// The architecture of this binary, as Kubernetes and images name it.
pub const ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

/// The version that masters and nodes report, such as `v1.37.0+xebec.0.1.0`. Clients and charts compare it
/// with versions of Kubernetes, and ignore the part after the `+`.
#[must_use]
pub fn version() -> String {
    format!("v1.{MINOR}.0+xebec.{}", env!("CARGO_PKG_VERSION"))
}

/// The labels of the metric `kubernetes_build_info`.
#[must_use]
pub fn build_labels() -> Vec<(&'static str, String)> {
    vec![
        ("git_version", version()),
        ("major", "1".into()),
        ("minor", MINOR.into()),
        ("platform", format!("linux/{ARCHITECTURE}")),
    ]
}
