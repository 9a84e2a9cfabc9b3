//! Device plugins: programs that offer devices as an extended resource, such as `nvidia.com/gpu`.
//!
//! ```text
//!   plugin ── registers, lists its devices ──► Inventory ──► the Node's capacity
//!      ▲                                          │
//!      └──────────────── Allocate ◄───────────────┴──► Allocations ──► the container's spec
//! ```
//!
//! Once a plugin has registered a resource, no container starts without its devices. An allocation is on disk
//! before its container starts, so no two pods get one device, also after a restart of the agent.

mod allocations;
mod container_edits;
mod fixed_headers;
pub(crate) mod inventory;
mod plugin_client;
pub(crate) mod registration;

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::Mutex;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::{Container, container, container_extended_resource_request as mapping, pod};
use xebec_runtime::{ContainerSpec, Runtime};

use self::allocations::{DeviceAllocation, DeviceAllocations, DeviceRequest};
use self::container_edits::apply_edits;
use self::inventory::DeviceInventory;
use crate::data_dir::DataDir;
use crate::devices::active_pod_uids;
use crate::plugins::PluginError;

/// Why a container does not have its devices yet.
#[derive(Debug, thiserror::Error)]
enum DeviceError {
    #[error("its device plugin is not registered: check the plugin's pod on this node")]
    NotRegistered,
    #[error("the container asks for {wanted}, and this node has {free} healthy and free")]
    Shortage { wanted: usize, free: usize },
    #[error("its device plugin has answered Allocate with nothing: check the plugin's log")]
    EmptyAnswer,
    #[error(transparent)]
    Plugin(#[from] PluginError),
    #[error(transparent)]
    Runtime(#[from] xebec_runtime::RuntimeError),
    #[error("cannot use {}: {}", .0.display(), .1)]
    Record(std::path::PathBuf, std::io::Error),
}

/// Gives the devices of plugins to containers.
pub(crate) struct DeviceAllocator {
    pub(crate) inventory: DeviceInventory,
    data_dir: DataDir,
    runtime: Arc<dyn Runtime>,
    pods: Arc<Cache>,
    /// By resource, so that a slow plugin delays no other. Held from the choice of devices until they are on record.
    choosing: Mutex<BTreeMap<String, Arc<Mutex<()>>>>,
    writing: Mutex<()>,
}

impl DeviceAllocator {
    pub(crate) fn new(data_dir: DataDir, runtime: Arc<dyn Runtime>, pods: Arc<Cache>) -> Self {
        let inventory = DeviceInventory::open(data_dir.device_resources());
        Self { inventory, data_dir, runtime, pods, choosing: Mutex::default(), writing: Mutex::default() }
    }

    /// Adds the devices that a container's limits ask for to its spec.
    pub(crate) async fn attach(
        &self,
        pod: &Object,
        container: &Container,
        spec: &mut ContainerSpec,
    ) -> Result<(), String> {
        for request in self.requests(pod, container) {
            let allocated = Box::pin(self.allocate(&request)).await;
            let allocation = allocated.map_err(|error| format!("{}: {error}", request.resource))?;
            apply_edits(allocation.edits, &self.data_dir, spec)?;
        }
        Ok(())
    }

    /// Tells the plugins that want to know that a container is about to start. They may reset its devices.
    pub(crate) async fn announce_start(&self, pod: &Object, container: &Container) -> Result<(), String> {
        for request in self.requests(pod, container) {
            Box::pin(self.pre_start(&request))
                .await
                .map_err(|error| format!("{}: {error}", request.resource))?;
        }
        Ok(())
    }

    fn requests(&self, pod: &Object, container: &Container) -> Vec<DeviceRequest> {
        device_requests(pod, container).into_iter().filter(|it| self.inventory.knows(&it.resource)).collect()
    }

    async fn pre_start(&self, request: &DeviceRequest) -> Result<(), DeviceError> {
        let allocation = self.allocate(request).await?;
        if allocation.needs_pre_start {
            self.inventory.offer(&request.resource)?.plugin.pre_start(&allocation.devices).await?;
        }
        Ok(())
    }

    /// A container keeps its devices over its restarts.
    async fn allocate(&self, request: &DeviceRequest) -> Result<DeviceAllocation, DeviceError> {
        let file = self.data_dir.device_allocations();
        if let Some(allocation) = DeviceAllocations::load(&file)?.find(request) {
            return Ok(allocation);
        }
        let of_resource = self.choosing.lock().await.entry(request.resource.clone()).or_default().clone();
        let _choosing = of_resource.lock().await;
        let offer = self.inventory.offer(&request.resource)?;
        let candidates = self.active_allocations().await?.candidates(request, &offer.healthy)?;
        let devices = candidates.choose(&offer.plugin.preferred(&candidates).await?);
        let edits = offer.plugin.allocate(&devices).await?;
        let needs_pre_start = offer.plugin.options.pre_start_required;
        let allocation = DeviceAllocation { request: request.clone(), devices, edits, needs_pre_start };

        let _writing = self.writing.lock().await;
        let mut allocations = self.active_allocations().await?;
        allocations.list.push(allocation.clone());
        allocations.store(&file).map(|()| allocation)
    }

    async fn active_allocations(&self) -> Result<DeviceAllocations, DeviceError> {
        let mut allocations = DeviceAllocations::load(&self.data_dir.device_allocations())?;
        let active = active_pod_uids(&*self.runtime, &self.pods).await?;
        allocations.list.retain(|it| active.contains(&it.request.pod_uid));
        Ok(allocations)
    }
}

/// The extended resources of a container, except those that the scheduler has turned into a ResourceClaim.
fn device_requests(pod: &Object, container: &Container) -> Vec<DeviceRequest> {
    let name = container::NAME.get(container);
    let limits = container::resources::LIMITS.get(container);
    let is_claimed = |resource: &str| {
        let mut mappings = pod::status::extended_resource_claim_status::REQUEST_MAPPINGS.get(pod);
        mappings
            .any(|it| mapping::CONTAINER_NAME.get(it) == name && mapping::RESOURCE_NAME.get(it) == resource)
    };
    let to_request = |resource: &str| {
        Some(DeviceRequest {
            count: usize::try_from(limits.get(resource)?.value()).ok().filter(|count| *count > 0)?,
            pod_uid: pod.uid().to_owned(),
            container: name.to_owned(),
            resource: resource.to_owned(),
            is_long_running: pod::long_running_containers(pod).any(|it| container::NAME.get(it) == name),
        })
    };
    limits
        .keys()
        .filter(|resource| resource.contains('/') && !is_claimed(resource))
        .filter_map(to_request)
        .collect()
}
