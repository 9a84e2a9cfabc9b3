//! Plugins are programs that extend a node, such as CSI drivers. They run as pods, and announce themselves
//! with the kubelet's registration protocol. Each type of plugin has a [`PluginHandler`].

pub(crate) mod kubelet_dir;
mod plugin_socket;
pub(crate) mod proto;
mod watcher;

use std::path::PathBuf;

use futures::future::BoxFuture;

pub(crate) use self::plugin_socket::{PluginConnection, PluginError, call_plugin};
pub(crate) use self::watcher::PluginWatcher;

/// What a plugin has said about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RegisteredPlugin {
    pub(crate) name: String,
    /// The socket of its service, as the agent sees it.
    pub(crate) socket: PathBuf,
    pub(crate) versions: Vec<String>,
}

/// Uses the plugins of one type.
pub(crate) trait PluginHandler: Send + Sync {
    /// The type in the registration protocol, such as `CSIPlugin`.
    fn plugin_type(&self) -> &str;

    /// Accepts a plugin, which replaces any other of its name. The plugin is told the error, and is tried
    /// again later.
    fn register<'a>(&'a self, plugin: &'a RegisteredPlugin) -> BoxFuture<'a, Result<(), String>>;

    /// Forgets a plugin whose last registration socket is gone.
    fn deregister<'a>(&'a self, plugin: &'a RegisteredPlugin) -> BoxFuture<'a, ()>;
}
