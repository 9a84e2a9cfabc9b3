//! The devices of ResourceClaims: has their drivers prepare them, and puts them into containers.
//!
//! No container of a pod starts before all its claims are reserved for it and prepared. A claim is on
//! record before its driver hears of it, so it is unprepared also after a restart of the agent.

pub(crate) mod cdi;
mod claim_records;
mod drivers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, Client};
use xebec_host::wakeups::next_tick;
use xebec_model::pod::{self, DeviceClaimEntry, EXTENDED_RESOURCES_ENTRY, device_claims, is_terminal};
use xebec_model::{
    Container, container, container_claim, container_extended_resource_request as mapping, resource_claim,
    resource_claim_consumer_reference as consumer,
};
use xebec_runtime::{ContainerSpec, Runtime, RuntimeError};

use self::claim_records::{ClaimRecord, ClaimRecords};
use self::drivers::DeviceDrivers;
use crate::data_dir::DataDir;
use crate::plugins::PluginHandler;
use crate::plugins::proto::dra::Device;

const RELEASE_INTERVAL: Duration = Duration::from_secs(2);

/// The devices of each entry of a pod's `spec.resourceClaims`.
type PodDevices = BTreeMap<String, Vec<Device>>;

/// Prepares and unprepares the claims of this node's pods.
pub(crate) struct DeviceClaims {
    client: Client,
    runtime: Arc<dyn Runtime>,
    pods: Arc<Cache>,
    drivers: Arc<DeviceDrivers>,
    records: ClaimRecords,
    data_dir: DataDir,
    /// By the pod's uid. Locked during calls to drivers, so that preparing and unpreparing never overlap.
    prepared: Mutex<BTreeMap<String, PodDevices>>,
}

impl DeviceClaims {
    pub(crate) fn new(
        data_dir: &DataDir,
        client: Client,
        runtime: Arc<dyn Runtime>,
        pods: Arc<Cache>,
    ) -> Self {
        Self {
            client,
            runtime,
            pods,
            drivers: Arc::default(),
            records: ClaimRecords::new(data_dir.device_claim_records()),
            data_dir: data_dir.clone(),
            prepared: Mutex::default(),
        }
    }

    /// The handler that registers device drivers.
    pub(crate) fn handler(&self) -> Arc<dyn PluginHandler> {
        self.drivers.clone()
    }

    /// Prepares the claims of a pod, and adds the devices that a container names to its spec.
    pub(crate) async fn attach(
        &self,
        pod: &Object,
        container: &Container,
        spec: &mut ContainerSpec,
    ) -> Result<(), String> {
        if device_claims(pod).next().is_none() {
            return Ok(());
        }
        let devices = Box::pin(self.prepare_pod(pod)).await?;
        let mut ids = BTreeSet::new();
        for (entry, request) in wanted_requests(pod, container) {
            let of_claim = devices.get(entry).into_iter().flatten();
            let selected = of_claim.filter(|device| serves_request(device, request));
            ids.extend(selected.flat_map(|device| &device.cdi_device_ids).map(String::as_str));
        }
        cdi::apply(&self.data_dir, &ids, spec)
    }

    async fn prepare_pod(&self, pod: &Object) -> Result<PodDevices, String> {
        let mut prepared = self.prepared.lock().await;
        if let Some(devices) = prepared.get(pod.uid()) {
            return Ok(devices.clone());
        }
        // An ended pod may have had the same devices.
        self.release_unused(&mut prepared).await;
        let mut devices = PodDevices::new();
        for entry in device_claims(pod) {
            let claim = self.reserved_claim(pod, &entry).await?;
            let record = self.records.add_pod(&claim, pod.uid())?;
            devices.insert(entry.name.to_owned(), self.drivers.prepare(&record).await?);
        }
        prepared.insert(pod.uid().to_owned(), devices.clone());
        Ok(devices)
    }

    async fn reserved_claim(&self, pod: &Object, entry: &DeviceClaimEntry<'_>) -> Result<Object, String> {
        let name =
            entry.claim.ok_or_else(|| format!("the ResourceClaim of {:?} is not created yet", entry.name))?;
        let claim = self.client.get(resource_claim::KIND, pod.namespace(), name).await;
        let claim = claim.map_err(|error| format!("cannot read ResourceClaim {name:?}: {error}"))?;
        if !resource_claim::status::RESERVED_FOR.get(&claim).any(|it| consumer::UID.get(it) == pod.uid()) {
            return Err(format!(
                "ResourceClaim {name:?} is not allocated for this pod: let the scheduler place it, without spec.nodeName"
            ));
        }
        Ok(claim)
    }

    /// Never returns. The cache of pods must be synced: the claims of pods that it does not list are
    /// unprepared.
    pub(crate) async fn maintain(self: Arc<Self>) {
        loop {
            self.release_unused(&mut *self.prepared.lock().await).await;
            next_tick(RELEASE_INTERVAL).await;
        }
    }

    /// Unprepares the claims whose pods have all ended. A failure is tried again at the next call.
    async fn release_unused(&self, prepared: &mut BTreeMap<String, PodDevices>) {
        let records = self.records.list();
        if records.is_empty() {
            return;
        }
        let Ok(active) = active_pod_uids(&*self.runtime, &self.pods).await else { return };
        let is_active = |uid: &String| active.contains(uid);
        prepared.retain(|uid, _| is_active(uid));
        for mut record in records {
            let users = record.pods.len();
            record.pods.retain(is_active);
            if record.pods.len() < users
                && let Err(error) = self.release(&record).await
            {
                tracing::debug!(claim = record.name, error, "failed to unprepare a claim; retrying");
            }
        }
    }

    async fn release(&self, record: &ClaimRecord) -> Result<(), String> {
        if !record.pods.is_empty() {
            return self.records.put(record);
        }
        self.drivers.unprepare(record).await?;
        self.records.remove(record)
    }
}

/// The pods that may still use a device.
pub(crate) async fn active_pod_uids(
    runtime: &dyn Runtime,
    pods: &Cache,
) -> Result<BTreeSet<String>, RuntimeError> {
    let running = runtime.list().await?.into_iter().filter(|it| !it.stopped).map(|it| it.pod_uid);
    Ok(pods
        .list()
        .iter()
        .filter(|pod| !is_terminal(pod))
        .map(|pod| pod.uid().to_owned())
        .chain(running)
        .collect())
}

/// The entries of the pod's claims that a container uses, each with its request unless it uses all.
fn wanted_requests<'a>(pod: &'a Object, container: &'a Container) -> Vec<(&'a str, Option<&'a str>)> {
    let claims = container::resources::CLAIMS.get(container);
    let claims = claims.map(|claim| (container_claim::NAME.get(claim), container_claim::REQUEST.find(claim)));
    let mappings = pod::status::extended_resource_claim_status::REQUEST_MAPPINGS.get(pod);
    let own = mappings.filter(|it| mapping::CONTAINER_NAME.get(it) == container::NAME.get(container));
    claims.chain(own.map(|it| (EXTENDED_RESOURCES_ENTRY, mapping::REQUEST_NAME.find(it)))).collect()
}

/// Whether a device belongs to the request that a container names. A subrequest counts as its request.
fn serves_request(device: &Device, request: Option<&str>) -> bool {
    let mut own = device.request_names.iter().map(|name| name.split('/').next());
    request.is_none() || device.request_names.is_empty() || own.any(|name| name == request)
}
