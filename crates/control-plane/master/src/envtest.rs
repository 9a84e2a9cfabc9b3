//! The two programs that controller-runtime's envtest starts for a test suite.
//!
//! ```text
//! envtest ─► etcd             has no data: it answers the health check, and tells its folder
//!         └► kube-apiserver   a master in that folder, with envtest's certificates and few controllers
//! ```
//!
//! So the objects live as long as with the real programs: they survive a restart of the API server.

mod api_server;
mod etcd;
mod flags;

pub use api_server::{EnvtestSettings, run_api_server};
pub use etcd::run_etcd;
