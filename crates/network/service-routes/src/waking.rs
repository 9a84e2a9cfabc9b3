//! What the proxies and the masters agree on, so that a connection wakes a workload that sleeps.

use std::time::Duration;

/// The annotation of an EndpointSlice with the Service's workloads that may sleep: `Deployment/web,StatefulSet/db`.
pub const SLEEPERS: &str = "xebec.io/sleepers";
/// How long a connection waits for a pod that accepts it.
pub const MAX_WAIT: Duration = Duration::from_secs(60);
/// How often a proxy reports the Services that are in use.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The most uses in one report.
pub const MAX_REPORTED_USES: usize = 1024;
