//! The Prometheus pages and the small HTTP server of the agent and the system pods, and the socket by which these pods
//! give the agent their counts of traffic.
//!
//! A data path only adds to atomic numbers. Names, labels and text exist only during a scrape.
//!
//! # Invariants
//!
//! - Metrics never hurt what they measure. Counting for a page takes no lock and no allocation, and a busy port stops
//!   no process.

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
