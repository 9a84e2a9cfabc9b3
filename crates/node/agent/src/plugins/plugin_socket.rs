//! Calls a plugin over its Unix socket. Every call has a time limit.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tonic::transport::{Channel, Endpoint};
use tonic::{Response, Status};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a call has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PluginError {
    #[error("cannot connect to {socket}: {cause}")]
    Connect { socket: PathBuf, cause: String },
    #[error("{method} failed with {:?}: {}", .status.code(), .status.message())]
    Refused { method: &'static str, status: Status },
    #[error("{method} had no answer within {limit:?}")]
    Timeout { method: &'static str, limit: Duration },
}

/// A connection to one run of a plugin. A plugin that restarts has a new socket.
pub(crate) struct PluginConnection {
    channel: Channel,
    /// The channel's address names this descriptor, because the address of a socket has at most 108 bytes.
    _socket: File,
}

impl PluginConnection {
    pub(crate) async fn open(path: &Path) -> Result<Self, PluginError> {
        let describe = |cause: &dyn std::fmt::Display| PluginError::Connect {
            socket: path.to_owned(),
            cause: cause.to_string(),
        };
        let socket = File::options().read(true).custom_flags(libc::O_PATH).open(path);
        let socket = socket.map_err(|error| describe(&error))?;
        let endpoint = Endpoint::from_shared(format!("unix:///proc/self/fd/{}", socket.as_raw_fd()));
        let endpoint = endpoint.map_err(|error| describe(&error))?;
        match tokio::time::timeout(CONNECT_TIMEOUT, endpoint.connect()).await {
            Ok(Ok(channel)) => Ok(Self { channel, _socket: socket }),
            _ => Err(describe(&"no plugin answers there")),
        }
    }

    /// The channel for a generated client. It must not outlive the connection.
    pub(crate) fn channel(&self) -> Channel {
        self.channel.clone()
    }
}

/// Awaits the answer to a call.
pub(crate) async fn call_plugin<T>(
    method: &'static str,
    limit: Duration,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, PluginError> {
    match tokio::time::timeout(limit, call).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(PluginError::Refused { method, status }),
        Err(_) => Err(PluginError::Timeout { method, limit }),
    }
}
