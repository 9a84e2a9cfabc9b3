//! The parts of a cluster that `cluster.disable` switches off.

use serde::{Deserialize, Serialize};

/// A part that another program can replace. The aliases are the names in k3s.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BuiltInPart {
    /// The pods that serve Ingresses and Gateways.
    #[serde(alias = "traefik")]
    Ingress,
    /// Addresses for Services of type LoadBalancer.
    #[serde(alias = "servicelb")]
    LoadBalancer,
    /// The StorageClasses `local-path`, `local-disk` and `replicated`.
    #[serde(alias = "local-storage")]
    LocalPath,
    /// The DNS servers.
    #[serde(alias = "coredns")]
    Dns,
    /// The API `metrics.k8s.io`.
    #[serde(alias = "metrics-server")]
    Metrics,
}
