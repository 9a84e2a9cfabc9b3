//! The calls to one device plugin.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use tonic::Streaming;
use tonic::transport::Channel;

use super::DeviceError;
use super::allocations::DeviceCandidates;
use crate::plugins::proto::device_plugin::device_plugin_client::DevicePluginClient;
use crate::plugins::proto::device_plugin::{
    AllocateRequest, ContainerAllocateResponse, ContainerPreferredAllocationRequest, DeviceIds,
    DevicePluginOptions, Empty, ListAndWatchResponse, PreferredAllocationRequest,
};
use crate::plugins::{PluginConnection, PluginError, call_plugin};

const CALL_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct PluginClient {
    connection: PluginConnection,
    pub(super) options: DevicePluginOptions,
}

impl PluginClient {
    pub(super) async fn connect(socket: &Path) -> Result<Self, PluginError> {
        let connection = PluginConnection::open(socket).await?;
        let mut client = DevicePluginClient::new(connection.channel());
        let options =
            call_plugin("GetDevicePluginOptions", CALL_TIMEOUT, client.get_device_plugin_options(Empty {}))
                .await?;
        Ok(Self { connection, options })
    }

    /// Has no time limit, because a plugin may stay silent until it has a device.
    pub(super) async fn watch_devices(&self) -> Result<Streaming<ListAndWatchResponse>, tonic::Status> {
        Ok(self.client().list_and_watch(Empty {}).await?.into_inner())
    }

    pub(super) async fn preferred(
        &self,
        candidates: &DeviceCandidates,
    ) -> Result<BTreeSet<String>, PluginError> {
        let DeviceCandidates { inherited, free, count } = candidates;
        if !self.options.get_preferred_allocation_available || inherited.len() == *count {
            return Ok(BTreeSet::new());
        }
        let container_requests = vec![ContainerPreferredAllocationRequest {
            available_device_ids: inherited.iter().chain(free).cloned().collect(),
            must_include_device_ids: inherited.clone(),
            allocation_size: i32::try_from(*count).unwrap_or(i32::MAX),
        }];
        let request = PreferredAllocationRequest { container_requests };
        let answer = call_plugin(
            "GetPreferredAllocation",
            CALL_TIMEOUT,
            self.client().get_preferred_allocation(request),
        )
        .await?;
        Ok(answer.container_responses.into_iter().flat_map(|devices| devices.ids).collect())
    }

    pub(super) async fn allocate(
        &self,
        devices: &[String],
    ) -> Result<ContainerAllocateResponse, DeviceError> {
        let request = AllocateRequest { container_requests: vec![DeviceIds { ids: devices.to_vec() }] };
        let answer = call_plugin("Allocate", CALL_TIMEOUT, self.client().allocate(request)).await?;
        answer.container_responses.into_iter().next().ok_or(DeviceError::EmptyAnswer)
    }

    pub(super) async fn pre_start(&self, devices: &[String]) -> Result<(), PluginError> {
        let request = DeviceIds { ids: devices.to_vec() };
        call_plugin("PreStartContainer", CALL_TIMEOUT, self.client().pre_start_container(request))
            .await
            .map(drop)
    }

    fn client(&self) -> DevicePluginClient<Channel> {
        DevicePluginClient::new(self.connection.channel())
    }
}
