//! Registers the plugin behind each socket in `plugins_registry`, and deregisters it when the socket is gone.
//! It stores nothing: after a restart of the agent, all plugins are registered again.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use xebec_apimachinery::backoff::Backoff;
use xebec_host::wakeups::next_tick;

use super::kubelet_dir::KubeletDir;
use super::proto::registration::registration_client::RegistrationClient;
use super::proto::registration::{InfoRequest, PluginInfo, RegistrationStatus};
use super::{PluginConnection, PluginHandler, RegisteredPlugin, call_plugin};

const SCAN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Further sockets are ignored.
const MAX_SOCKETS: usize = 256;

/// A socket's path, inode and time of creation. A plugin that restarts makes a new socket at the same path.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct SocketIdentity {
    path: PathBuf,
    inode: u64,
    created_seconds: i64,
    created_nanos: i64,
}

enum SocketState {
    Registered(Arc<dyn PluginHandler>, RegisteredPlugin),
    Pending { retry_at: Instant, backoff: Backoff },
}

/// Hands the node's plugins to the handlers of their types.
pub(crate) struct PluginWatcher {
    dir: KubeletDir,
    handlers: Vec<Arc<dyn PluginHandler>>,
}

impl PluginWatcher {
    pub(crate) fn new(dir: KubeletDir, handlers: Vec<Arc<dyn PluginHandler>>) -> Self {
        Self { dir, handlers }
    }

    /// Never returns.
    pub(crate) async fn run(self) {
        let mut sockets = BTreeMap::new();
        loop {
            self.scan(&mut sockets).await;
            next_tick(SCAN_INTERVAL).await;
        }
    }

    async fn scan(&self, sockets: &mut BTreeMap<SocketIdentity, SocketState>) {
        let found = list_sockets(&self.dir.registry());
        let gone: Vec<_> = sockets.extract_if(.., |socket, _| !found.contains(socket)).collect();
        for socket in found {
            let path = socket.path.clone();
            let state = sockets.entry(socket).or_insert_with(|| SocketState::Pending {
                retry_at: Instant::now(),
                backoff: Backoff::new(SCAN_INTERVAL, MAX_RETRY_DELAY),
            });
            self.register_if_due(&path, state).await;
        }
        for (_, state) in gone {
            let SocketState::Registered(handler, plugin) = state else { continue };
            let is_successor = |state: &SocketState| {
                matches!(state, SocketState::Registered(other_handler, other)
                    if other_handler.plugin_type() == handler.plugin_type() && other.name == plugin.name)
            };
            if !sockets.values().any(is_successor) {
                tracing::info!(plugin = plugin.name, "deregistered plugin");
                handler.deregister(&plugin).await;
            }
        }
    }

    async fn register_if_due(&self, path: &Path, state: &mut SocketState) {
        let SocketState::Pending { retry_at, backoff } = state else { return };
        if Instant::now() < *retry_at {
            return;
        }
        match self.register(path).await {
            Ok(registered) => *state = registered,
            Err(error) => {
                tracing::warn!(socket = %path.display(), error, "failed to register plugin; retrying");
                *retry_at = Instant::now() + backoff.next_wait();
            }
        }
    }

    async fn register(&self, path: &Path) -> Result<SocketState, String> {
        let connection = PluginConnection::open(path).await.map_err(|error| error.to_string())?;
        let mut client = RegistrationClient::new(connection.channel());
        let info = call_plugin("GetInfo", CALL_TIMEOUT, client.get_info(InfoRequest {})).await;
        let outcome = self.hand_over(path, info.map_err(|error| error.to_string())?).await;
        let error = outcome.as_ref().err().cloned().unwrap_or_default();
        let notice = client
            .notify_registration_status(RegistrationStatus { plugin_registered: outcome.is_ok(), error });
        // The handler has decided. A plugin that misses the answer makes a new socket.
        if let Err(error) = call_plugin("NotifyRegistrationStatus", CALL_TIMEOUT, notice).await {
            tracing::debug!(socket = %path.display(), %error, "failed to tell a plugin its status");
        }
        outcome
    }

    async fn hand_over(&self, path: &Path, info: PluginInfo) -> Result<SocketState, String> {
        let handler = self.handlers.iter().find(|handler| handler.plugin_type() == info.r#type);
        let handler =
            handler.ok_or_else(|| format!("this node has no use for plugins of type {:?}", info.r#type))?;
        let socket = match info.endpoint.trim_start_matches("unix://") {
            "" => path.to_owned(),
            endpoint => self.dir.to_host(Path::new(endpoint)).unwrap_or_else(|| endpoint.into()),
        };
        let plugin = RegisteredPlugin { name: info.name, socket, versions: info.supported_versions };
        handler.register(&plugin).await?;
        tracing::info!(plugin = plugin.name, kind = info.r#type, "registered plugin");
        Ok(SocketState::Registered(handler.clone(), plugin))
    }
}

/// The folder exists only once a plugin has run. Hidden sockets are not ready, by the kubelet's convention.
fn list_sockets(folder: &Path) -> Vec<SocketIdentity> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let visible = entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    let identify = |entry: fs::DirEntry| {
        let socket = entry.metadata().ok().filter(|found| found.file_type().is_socket())?;
        Some(SocketIdentity {
            path: entry.path(),
            inode: socket.ino(),
            created_seconds: socket.mtime(),
            created_nanos: socket.mtime_nsec(),
        })
    };
    visible.filter_map(identify).take(MAX_SOCKETS).collect()
}
