//! The calls to a driver and its answers, as data. The names are those of the CSI specification.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_model::{AccessMode as RequestedMode, VolumeMode, persistent_volume as pv};

/// Parameters, the context of a volume, or the segments of a topology.
pub type StringMap = BTreeMap<String, String>;

/// The optional parts of CSI that a driver has.
#[derive(Clone, Copy, Debug, Default)]
pub struct DriverCapabilities {
    /// `VOLUME_ACCESSIBILITY_CONSTRAINTS`.
    pub has_topology: bool,
    /// `CREATE_DELETE_VOLUME`.
    pub creates: bool,
    /// `CLONE_VOLUME`.
    pub clones: bool,
    /// `MODIFY_VOLUME`.
    pub modifies: bool,
    /// `PUBLISH_UNPUBLISH_VOLUME`.
    pub publishes: bool,
    /// `PUBLISH_READONLY`.
    pub publishes_read_only: bool,
    /// `SINGLE_NODE_MULTI_WRITER`.
    pub counts_writers: bool,
    /// `EXPAND_VOLUME` of the controller service.
    pub expands: bool,
    /// `EXPAND_VOLUME` of the node service.
    pub expands_on_node: bool,
}

/// A call without its Secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are those of the specification")]
pub enum CsiRequest {
    /// `CreateVolume`.
    Create(Box<NewVolume>),
    /// `DeleteVolume`.
    Delete { volume_id: String },
    /// `ControllerPublishVolume`.
    Publish { volume_id: String, node_id: String, access: VolumeAccess, read_only: bool, context: StringMap },
    /// `ControllerUnpublishVolume`.
    Unpublish { volume_id: String, node_id: String },
    /// `ControllerExpandVolume`.
    Expand { volume_id: String, required_bytes: i64, access: VolumeAccess },
}

/// The arguments of `CreateVolume`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewVolume {
    /// The same in every attempt, so that the driver creates one volume.
    pub name: String,
    /// The smallest size.
    pub required_bytes: i64,
    /// The ways in which the volume must be usable.
    pub accesses: Vec<VolumeAccess>,
    /// Those of the StorageClass.
    pub parameters: StringMap,
    /// Those of the VolumeAttributesClass.
    pub mutable_parameters: StringMap,
    /// The volume to clone.
    pub source_volume_id: Option<String>,
    /// Where the volume may be, the best place first. Empty for a driver without topology.
    pub topologies: Vec<StringMap>,
}

/// A `VolumeCapability`: one way to use a volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeAccess {
    /// Who uses the volume at a time.
    pub mode: AccessMode,
    /// The volume is a device, and the other fields do not count.
    pub is_block: bool,
    /// Empty for the driver's default.
    pub fs_type: String,
    /// The options of `mount`.
    pub mount_flags: Vec<String>,
}

/// The access modes of CSI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessMode {
    /// One node, for a driver that does not count its pods.
    SingleNodeWriter,
    /// `ReadWriteOncePod`.
    SingleNodeSingleWriter,
    /// `ReadWriteOnce`.
    SingleNodeMultiWriter,
    /// `ReadOnlyMany`.
    MultiNodeReaderOnly,
    /// `ReadWriteMany`.
    MultiNodeMultiWriter,
}

impl AccessMode {
    pub(super) fn from_requested(mode: Option<RequestedMode>, capabilities: DriverCapabilities) -> Self {
        match mode {
            Some(RequestedMode::ReadOnlyMany) => Self::MultiNodeReaderOnly,
            Some(RequestedMode::ReadWriteMany) => Self::MultiNodeMultiWriter,
            _ if !capabilities.counts_writers => Self::SingleNodeWriter,
            Some(RequestedMode::ReadWriteOncePod) => Self::SingleNodeSingleWriter,
            _ => Self::SingleNodeMultiWriter,
        }
    }
}

impl VolumeAccess {
    /// A call has one mode: the one that allows the most, or else the first, which nodes use too.
    pub(super) fn from_volume(volume: &Object, capabilities: DriverCapabilities) -> Self {
        let widest = pv::spec::ACCESS_MODES.get(volume).find(|mode| *mode == RequestedMode::ReadWriteMany);
        let mode =
            widest.or(pv::spec::ACCESS_MODES.get(volume).texts().next().and_then(RequestedMode::parse));
        Self {
            mode: AccessMode::from_requested(mode, capabilities),
            is_block: pv::spec::VOLUME_MODE.is(volume, VolumeMode::Block),
            fs_type: pv::spec::csi::FS_TYPE.get(volume).to_owned(),
            mount_flags: pv::spec::MOUNT_OPTIONS.get(volume).map(str::to_owned).collect(),
        }
    }
}

/// The answer to a call that has succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CsiAnswer {
    /// The volume exists.
    Created(CreatedVolume),
    /// The volume is gone.
    Deleted,
    /// The volume is attached. Its node passes this context to the driver.
    Published(StringMap),
    /// The volume is detached.
    Unpublished,
    /// The volume has grown.
    Expanded {
        /// Its size now.
        capacity_bytes: i64,
        /// Its node must still grow the file system.
        needs_node: bool,
    },
}

/// The answer to `CreateVolume`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CreatedVolume {
    /// The handle for all later calls.
    pub volume_id: String,
    /// 0 if the driver does not know it.
    pub capacity_bytes: i64,
    /// The `volumeAttributes`.
    pub context: StringMap,
    /// From where the volume can be used. Empty for everywhere.
    pub topologies: Vec<StringMap>,
}

/// Why a task has failed. It is tried again in any case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallFailure {
    /// What follows from it.
    pub kind: FailureKind,
    /// The gRPC status code, if the driver has answered.
    pub code: Option<i32>,
    /// For events and conditions. It has no value of a Secret.
    pub message: String,
}

/// What a failure says about the volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// The objects allow no call.
    Invalid,
    /// This call or an earlier one may have taken effect, or may still.
    Uncertain,
    /// The driver has done nothing.
    Rejected,
    /// Rejected, because there is no room in that place.
    Exhausted,
    /// Rejected, and the same call will never succeed.
    Infeasible,
}

impl CallFailure {
    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self { kind: FailureKind::Invalid, code: None, message: message.into() }
    }

    /// A failure without an answer of the driver.
    pub fn uncertain(message: impl Into<String>) -> Self {
        Self { kind: FailureKind::Uncertain, code: None, message: message.into() }
    }

    pub(super) fn lacks(capability: &str) -> Self {
        Self::invalid(format!("the driver lacks the capability {capability} on its node's socket"))
    }
}

pub(super) fn string_map<'a>(entries: impl Iterator<Item = (&'a str, &'a str)>) -> StringMap {
    entries.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

/// CSI counts bytes in 64 bits.
pub(super) fn clamp_bytes(bytes: i128) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
