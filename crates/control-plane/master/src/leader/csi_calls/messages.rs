//! Converts between planned calls and the protobuf messages of CSI.

use prost::Message;
use xebec_controllers::csi::{
    AccessMode, CallFailure, CreatedVolume, CsiAnswer, CsiRequest, DriverCapabilities, NewVolume, StringMap,
    VolumeAccess,
};
use xebec_node_rpc::csi as proto;
use xebec_node_rpc::csi::controller_service_capability::rpc::Type as ControllerRpc;
use xebec_node_rpc::csi::node_service_capability;
use xebec_node_rpc::csi::node_service_capability::rpc::Type as NodeRpc;
use xebec_node_rpc::csi::plugin_capability::service::Type as PluginService;
use xebec_node_rpc::csi::volume_capability::access_mode::Mode;
use xebec_node_rpc::csi::volume_capability::{self, AccessType};

type AnswerDecoder = fn(&[u8], DriverCapabilities) -> Result<CsiAnswer, CallFailure>;

/// A request, and how to read its answer.
pub(super) struct EncodedCall {
    /// The service and the method.
    pub(super) method: &'static str,
    pub(super) message: Vec<u8>,
    pub(super) decode_answer: AnswerDecoder,
}

pub(super) fn encode_call(request: CsiRequest, secrets: StringMap) -> EncodedCall {
    let call = |method, message, decode_answer: AnswerDecoder| EncodedCall { method, message, decode_answer };
    match request {
        CsiRequest::Create(volume) => {
            call("Controller/CreateVolume", create_request(*volume, secrets).encode_to_vec(), decode_created)
        }
        CsiRequest::Delete { volume_id } => {
            let request = proto::DeleteVolumeRequest { volume_id, secrets };
            call("Controller/DeleteVolume", request.encode_to_vec(), |_, _| Ok(CsiAnswer::Deleted))
        }
        CsiRequest::Publish { volume_id, node_id, access, read_only, context } => {
            let request = proto::ControllerPublishVolumeRequest {
                volume_id,
                node_id,
                volume_capability: Some(capability(access)),
                readonly: read_only,
                secrets,
                volume_context: context,
            };
            call("Controller/ControllerPublishVolume", request.encode_to_vec(), decode_published)
        }
        CsiRequest::Unpublish { volume_id, node_id } => {
            let request = proto::ControllerUnpublishVolumeRequest { volume_id, node_id, secrets };
            call("Controller/ControllerUnpublishVolume", request.encode_to_vec(), |_, _| {
                Ok(CsiAnswer::Unpublished)
            })
        }
        CsiRequest::Expand { volume_id, required_bytes, access } => {
            let request = proto::ControllerExpandVolumeRequest {
                volume_id,
                capacity_range: Some(proto::CapacityRange { required_bytes }),
                secrets,
                volume_capability: Some(capability(access)),
            };
            call("Controller/ControllerExpandVolume", request.encode_to_vec(), decode_expanded)
        }
    }
}

fn create_request(volume: NewVolume, secrets: StringMap) -> proto::CreateVolumeRequest {
    let places: Vec<_> = volume.topologies.into_iter().map(|segments| proto::Topology { segments }).collect();
    let source =
        volume.source_volume_id.map(|volume_id| proto::volume_content_source::VolumeSource { volume_id });
    proto::CreateVolumeRequest {
        name: volume.name,
        capacity_range: Some(proto::CapacityRange { required_bytes: volume.required_bytes }),
        volume_capabilities: volume.accesses.into_iter().map(capability).collect(),
        parameters: volume.parameters,
        secrets,
        volume_content_source: source.map(|source| proto::VolumeContentSource { volume: Some(source) }),
        accessibility_requirements: (!places.is_empty())
            .then(|| proto::TopologyRequirement { requisite: places.clone(), preferred: places }),
        mutable_parameters: volume.mutable_parameters,
    }
}

fn capability(access: VolumeAccess) -> proto::VolumeCapability {
    let VolumeAccess { mode, is_block, fs_type, mount_flags } = access;
    let mode = match mode {
        AccessMode::SingleNodeWriter => Mode::SingleNodeWriter,
        AccessMode::SingleNodeSingleWriter => Mode::SingleNodeSingleWriter,
        AccessMode::SingleNodeMultiWriter => Mode::SingleNodeMultiWriter,
        AccessMode::MultiNodeReaderOnly => Mode::MultiNodeReaderOnly,
        AccessMode::MultiNodeMultiWriter => Mode::MultiNodeMultiWriter,
    };
    let access_type = if is_block {
        AccessType::Block(volume_capability::BlockVolume {})
    } else {
        AccessType::Mount(volume_capability::MountVolume { fs_type, mount_flags, ..Default::default() })
    };
    let access_mode = volume_capability::AccessMode { mode: mode.into() };
    proto::VolumeCapability { access_type: Some(access_type), access_mode: Some(access_mode) }
}

fn decode_created(message: &[u8], _: DriverCapabilities) -> Result<CsiAnswer, CallFailure> {
    let volume = decode::<proto::CreateVolumeResponse>(message)?.volume.unwrap_or_default();
    Ok(CsiAnswer::Created(CreatedVolume {
        volume_id: volume.volume_id,
        capacity_bytes: volume.capacity_bytes,
        context: volume.volume_context,
        topologies: volume.accessible_topology.into_iter().map(|place| place.segments).collect(),
    }))
}

fn decode_published(message: &[u8], _: DriverCapabilities) -> Result<CsiAnswer, CallFailure> {
    Ok(CsiAnswer::Published(decode::<proto::ControllerPublishVolumeResponse>(message)?.publish_context))
}

fn decode_expanded(message: &[u8], capabilities: DriverCapabilities) -> Result<CsiAnswer, CallFailure> {
    let answer: proto::ControllerExpandVolumeResponse = decode(message)?;
    // A claim would wait forever for a node that cannot expand.
    let needs_node = answer.node_expansion_required && capabilities.expands_on_node;
    Ok(CsiAnswer::Expanded { capacity_bytes: answer.capacity_bytes, needs_node })
}

pub(super) fn has_controller(plugin: &[u8]) -> Result<bool, CallFailure> {
    has_service(plugin, PluginService::ControllerService)
}

fn has_service(plugin: &[u8], wanted: PluginService) -> Result<bool, CallFailure> {
    let all = decode::<proto::GetPluginCapabilitiesResponse>(plugin)?.capabilities;
    Ok(all.into_iter().filter_map(|capability| capability.service).any(|service| service.r#type() == wanted))
}

/// Reads the answers of a driver's three services.
pub(super) fn decode_capabilities(
    plugin: &[u8],
    controller: &[u8],
    node: &[u8],
) -> Result<DriverCapabilities, CallFailure> {
    let controller = decode::<proto::ControllerGetCapabilitiesResponse>(controller)?.capabilities;
    let has = |wanted| controller.iter().filter_map(|it| it.rpc.as_ref()).any(|rpc| rpc.r#type() == wanted);
    let node = decode::<proto::NodeGetCapabilitiesResponse>(node)?.capabilities;
    let mut node = node.into_iter().filter_map(|capability| capability.r#type);
    Ok(DriverCapabilities {
        has_topology: has_service(plugin, PluginService::VolumeAccessibilityConstraints)?,
        creates: has(ControllerRpc::CreateDeleteVolume),
        clones: has(ControllerRpc::CloneVolume),
        modifies: has(ControllerRpc::ModifyVolume),
        publishes: has(ControllerRpc::PublishUnpublishVolume),
        publishes_read_only: has(ControllerRpc::PublishReadonly),
        counts_writers: has(ControllerRpc::SingleNodeMultiWriter),
        expands: has(ControllerRpc::ExpandVolume),
        expands_on_node: node
            .any(|node_service_capability::Type::Rpc(rpc)| rpc.r#type() == NodeRpc::ExpandVolume),
    })
}

fn decode<T: Message + Default>(message: &[u8]) -> Result<T, CallFailure> {
    T::decode(message)
        .map_err(|error| CallFailure::uncertain(format!("the driver's answer is invalid: {error}")))
}
