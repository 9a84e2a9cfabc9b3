//! The CSI drivers that are registered on this node.

use std::collections::BTreeMap;
use std::mem;
use std::path::PathBuf;

use futures::future::BoxFuture;
use tokio::sync::watch;
use xebec_model::node_labels::is_set_by_agents;

use super::driver_client::DriverClient;
use crate::plugins::{PluginHandler, RegisteredPlugin};
use crate::pod::volumes::error::VolumeError;

/// The limit of the specification.
const MAX_NAME_BYTES: usize = 63;

/// What a driver has said about this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RegisteredDriver {
    socket: PathBuf,
    pub(super) node_id: String,
    /// 0 for no limit.
    pub(super) max_volumes: i64,
    pub(crate) topology: BTreeMap<String, String>,
}

/// Drivers by name.
pub(crate) type DriverTable = BTreeMap<String, RegisteredDriver>;

/// Registers drivers, and connects to them by name.
#[derive(Default)]
pub(crate) struct CsiDrivers(watch::Sender<DriverTable>);

impl CsiDrivers {
    pub(crate) fn subscribe(&self) -> watch::Receiver<DriverTable> {
        self.0.subscribe()
    }

    pub(super) async fn connect(&self, name: &str) -> Result<DriverClient, VolumeError> {
        Ok(DriverClient::connect(&self.socket(name)?).await?)
    }

    pub(crate) fn socket(&self, name: &str) -> Result<PathBuf, VolumeError> {
        let socket = self.0.borrow().get(name).map(|driver| driver.socket.clone());
        socket.ok_or_else(|| VolumeError::UnregisteredDriver(name.to_owned()))
    }

    /// Asks a driver for its limit of volumes. After a failure, the old limit stays.
    pub(super) async fn update_limit(&self, name: &str) {
        let info = async { self.connect(name).await?.info().await.map_err(VolumeError::Driver) };
        let limit = match info.await {
            Ok(info) => info.max_volumes_per_node,
            Err(error) => return tracing::warn!(driver = name, %error, "failed to read the limit of volumes"),
        };
        self.0.send_if_modified(|drivers| {
            drivers.get_mut(name).is_some_and(|driver| mem::replace(&mut driver.max_volumes, limit) != limit)
        });
    }

    async fn add(&self, plugin: &RegisteredPlugin) -> Result<(), String> {
        check_plugin(plugin)?;
        let info = async { DriverClient::connect(&plugin.socket).await?.info().await };
        let info = info.await.map_err(|error| error.to_string())?;
        let topology = info.accessible_topology.unwrap_or_default().segments;
        if info.node_id.is_empty() {
            return Err("NodeGetInfo has returned no node_id".to_owned());
        }
        if let Some(key) = topology.keys().find(|key| !is_set_by_agents(key.as_str())) {
            return Err(format!("the topology key {key:?} is a label that a node may not set on itself"));
        }
        let socket = plugin.socket.clone();
        let max_volumes = info.max_volumes_per_node;
        let driver = RegisteredDriver { socket, node_id: info.node_id, max_volumes, topology };
        self.0.send_modify(|drivers| drop(drivers.insert(plugin.name.clone(), driver)));
        Ok(())
    }
}

impl PluginHandler for CsiDrivers {
    fn plugin_type(&self) -> &str {
        "CSIPlugin"
    }

    fn register<'a>(&'a self, plugin: &'a RegisteredPlugin) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(self.add(plugin))
    }

    fn deregister<'a>(&'a self, plugin: &'a RegisteredPlugin) -> BoxFuture<'a, ()> {
        Box::pin(async move { self.0.send_modify(|drivers| drop(drivers.remove(&plugin.name))) })
    }
}

/// The name becomes part of paths.
fn check_plugin(plugin: &RegisteredPlugin) -> Result<(), String> {
    let RegisteredPlugin { name, versions, .. } = plugin;
    let is_valid = name.len() <= MAX_NAME_BYTES
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-.".contains(letter));
    if !is_valid {
        return Err(format!(
            "{name:?} is no valid name for a CSI driver: use up to {MAX_NAME_BYTES} letters, digits, dashes and dots"
        ));
    }
    if !versions.iter().any(|version| version.trim_start_matches('v').split('.').next() == Some("1")) {
        return Err(format!("this node speaks version 1 of CSI, and driver {name:?} only {versions:?}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn driver_needs_a_plain_name_and_version_1() {
        let is_accepted = |name: &str, version: &str| {
            let plugin =
                RegisteredPlugin { name: name.into(), socket: "/s".into(), versions: vec![version.into()] };
            check_plugin(&plugin).is_ok()
        };
        assert!(is_accepted("hostpath.csi.k8s.io", "1.0.0") && is_accepted("disks", "v1.2"));
        for (name, version) in
            [("disks", "0.3.0"), ("disks", "10.0"), ("", "1.0"), ("..", "1.0"), ("a/b", "1.0")]
        {
            assert!(!is_accepted(name, version), "{name} {version}");
        }
    }
}
