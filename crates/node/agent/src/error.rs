//! The errors that prevent an agent from starting, or end it.

use std::io;
use std::path::{Path, PathBuf};

/// A fatal error of the agent.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// A file cannot be read or written.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// Another agent uses the data folder.
    #[error(
        "data_dir = {data_dir:?}: in use by another agent with pid {pid}: stop that agent, or choose another folder"
    )]
    InUse {
        /// The folder.
        data_dir: PathBuf,
        /// The pid from the lock file.
        pid: String,
    },
    /// A reservation is as large as the host.
    #[error("system_reserved.{key} leaves nothing for pods on this host, which has {capacity}: reserve less")]
    Reservation {
        /// The resource.
        key: &'static str,
        /// The host's amount of it.
        capacity: String,
    },
    /// The cluster did not accept this node.
    #[error("join: {0}")]
    Join(String),
    /// A certificate or a key is invalid.
    #[error("certificates: {0}")]
    Certificate(String),
    /// The watchdog cannot be used.
    #[error(
        "fencing.watchdog = {path:?}: {source}: name a device that no other program uses, such as that of `modprobe softdog`"
    )]
    Watchdog {
        /// The device.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// `xebec drain` failed.
    #[error("{0}")]
    Drain(String),
    /// An error of the container runtime.
    #[error(transparent)]
    Runtime(#[from] xebec_runtime::RuntimeError),
}

impl AgentError {
    /// For `map_err`: adds the path to the error of a file operation.
    pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> Self {
        |source| Self::Io { path: path.to_owned(), source }
    }
}
