//! Prometheus metrics for the agent and the system pods, and the socket by which these pods give the agent their counts.
//!
//! A data path only adds to atomic numbers. Names, labels and text exist only during a scrape.

pub mod count_socket;
mod histogram;
mod page;
mod process;
pub mod server;

pub use histogram::LatencyHistogram;
pub use page::{Labels, MetricsPage, OPEN_METRICS, labels};
pub use process::register_process;
pub use prometheus_client::metrics::counter::Counter;
pub use prometheus_client::metrics::gauge::Gauge;

/// The port of the Service proxy's metrics in the host's network, as for kube-proxy.
pub const PROXY_PORT: u16 = 10249;
