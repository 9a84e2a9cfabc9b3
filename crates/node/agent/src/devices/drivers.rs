//! The registered device drivers, and the calls to them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;

use super::claim_records::ClaimRecord;
use crate::plugins::proto::dra::dra_plugin_client::DraPluginClient;
use crate::plugins::proto::dra::{Claim, Device, NodePrepareResourcesRequest, NodeUnprepareResourcesRequest};
use crate::plugins::{PluginConnection, PluginHandler, RegisteredPlugin, call_plugin};

/// The service that a driver must list among its versions.
const SERVICE: &str = "v1.DRAPlugin";
/// As in Kubernetes.
const CALL_TIMEOUT: Duration = Duration::from_secs(45);

/// The sockets of the drivers, by name.
#[derive(Default)]
pub(super) struct DeviceDrivers(Mutex<BTreeMap<String, PathBuf>>);

impl PluginHandler for DeviceDrivers {
    fn plugin_type(&self) -> &str {
        "DRAPlugin"
    }

    fn register<'a>(&'a self, plugin: &'a RegisteredPlugin) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if !plugin.versions.iter().any(|version| version == SERVICE) {
                return Err(format!(
                    "the driver offers {:?}, and this node needs {SERVICE}",
                    plugin.versions
                ));
            }
            self.sockets().insert(plugin.name.clone(), plugin.socket.clone());
            Ok(())
        })
    }

    fn deregister<'a>(&'a self, plugin: &'a RegisteredPlugin) -> BoxFuture<'a, ()> {
        Box::pin(async move { drop(self.sockets().remove(&plugin.name)) })
    }
}

impl DeviceDrivers {
    /// Has each driver of a claim prepare its devices.
    pub(super) async fn prepare(&self, claim: &ClaimRecord) -> Result<Vec<Device>, String> {
        let mut devices = Vec::new();
        for driver in &claim.drivers {
            let connection = self.connect(driver).await?;
            let mut client = DraPluginClient::new(connection.channel());
            let call =
                client.node_prepare_resources(NodePrepareResourcesRequest { claims: references(claim) });
            let answer = call_plugin("NodePrepareResources", CALL_TIMEOUT, call).await;
            let result = answer.map_err(|error| error.to_string())?.claims.remove(&claim.uid);
            check(driver, claim, result.as_ref().map(|result| result.error.as_str()))?;
            devices.extend(result.into_iter().flat_map(|result| result.devices));
        }
        Ok(devices)
    }

    pub(super) async fn unprepare(&self, claim: &ClaimRecord) -> Result<(), String> {
        for driver in &claim.drivers {
            let connection = self.connect(driver).await?;
            let mut client = DraPluginClient::new(connection.channel());
            let call =
                client.node_unprepare_resources(NodeUnprepareResourcesRequest { claims: references(claim) });
            let answer = call_plugin("NodeUnprepareResources", CALL_TIMEOUT, call).await;
            let results = answer.map_err(|error| error.to_string())?.claims;
            check(driver, claim, results.get(&claim.uid).map(|result| result.error.as_str()))?;
        }
        Ok(())
    }

    async fn connect(&self, driver: &str) -> Result<PluginConnection, String> {
        let socket = self.sockets().get(driver).cloned();
        let missing = || format!("DRA driver {driver} is not registered: check its pod on this node");
        PluginConnection::open(&socket.ok_or_else(missing)?).await.map_err(|error| error.to_string())
    }

    fn sockets(&self) -> MutexGuard<'_, BTreeMap<String, PathBuf>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn references(claim: &ClaimRecord) -> Vec<Claim> {
    vec![Claim { namespace: claim.namespace.clone(), uid: claim.uid.clone(), name: claim.name.clone() }]
}

/// `error` is that of the driver's result for the claim. Without a result, nothing was done.
fn check(driver: &str, claim: &ClaimRecord, error: Option<&str>) -> Result<(), String> {
    match error.unwrap_or("its answer does not name the claim") {
        "" => Ok(()),
        error => Err(format!("DRA driver {driver} failed for ResourceClaim {:?}: {error}", claim.name)),
    }
}
