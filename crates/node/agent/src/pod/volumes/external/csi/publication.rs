//! Decides how a volume is published for a pod, from the volume, the CSIDriver object and the driver's
//! capabilities. The defaults are the kubelet's.

use std::collections::BTreeMap;
use std::path::PathBuf;

use xebec_apimachinery::object::Object;
use xebec_model::persistent_volume::spec::{ACCESS_MODES, csi};
use xebec_model::{AccessMode, csi_driver, pod};

use super::driver_client::{DriverCapability, DriverClient};
use crate::plugins::proto::csi::VolumeCapability;
use crate::plugins::proto::csi::volume_capability::access_mode::Mode;
use crate::plugins::proto::csi::volume_capability::{self, AccessType, BlockVolume, MountVolume};
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::external::records::{CsiVolume, VolumeBackend, VolumeLabel, VolumeRecord};
use crate::pod::volumes::external::request::VolumeRequest;

pub(super) type TextMap = BTreeMap<String, String>;

/// One volume for one pod, and the connection to its driver.
pub(super) struct CsiPublication<'a> {
    pub(super) request: &'a VolumeRequest,
    pub(super) volume: CsiVolume,
    pub(super) target: PathBuf,
    pub(super) driver: DriverClient,
    /// The CSIDriver; empty if there is none.
    pub(super) settings: Object,
    pub(super) capabilities: Vec<DriverCapability>,
}

impl CsiPublication<'_> {
    pub(super) fn record(&self) -> VolumeRecord {
        VolumeRecord {
            volume_uid: self.request.volume.uid().to_owned(),
            volume_name: self.request.volume.name().to_owned(),
            path: self.target.clone(),
            is_block: self.request.is_block(),
            read_only: self.request.read_only,
            backend: VolumeBackend::Csi(self.volume.clone()),
            label: self.label(),
        }
    }

    fn label(&self) -> VolumeLabel {
        match &self.request.label {
            VolumeLabel::MountOption(_) if !csi_driver::spec::SE_LINUX_MOUNT.get(&self.settings) => {
                VolumeLabel::Recursive
            }
            label => label.clone(),
        }
    }

    pub(super) fn capability(&self) -> VolumeCapability {
        let group = pod::spec::security_context::FS_GROUP.find(&self.request.pod);
        let group =
            if self.capabilities.contains(&DriverCapability::VolumeMountGroup) { group } else { None };
        let access_type = if self.request.is_block() {
            AccessType::Block(BlockVolume {})
        } else {
            AccessType::Mount(MountVolume {
                fs_type: self.fs_type().to_owned(),
                mount_flags: self
                    .request
                    .mount_options()
                    .into_iter()
                    .chain(self.label().mount_option())
                    .collect(),
                volume_mount_group: group.map(|group| group.to_string()).unwrap_or_default(),
            })
        };
        let counts_writers = self.capabilities.contains(&DriverCapability::SingleNodeMultiWriter);
        let first_mode = ACCESS_MODES.get(&self.request.volume).texts().next().and_then(AccessMode::parse);
        let mode = access_mode(first_mode, counts_writers);
        VolumeCapability {
            access_type: Some(access_type),
            access_mode: Some(volume_capability::AccessMode { mode: mode.into() }),
        }
    }

    /// Follows the CSIDriver's `fsGroupPolicy`, unless the driver applies the group itself.
    pub(super) fn needs_group_from_agent(&self) -> bool {
        let modes = ACCESS_MODES.get(&self.request.volume);
        let has_one_node = self.request.claim.is_none()
            || modes.contains(AccessMode::ReadWriteOnce)
            || modes.contains(AccessMode::ReadWriteOncePod);
        match csi_driver::spec::FS_GROUP_POLICY.get(&self.settings) {
            _ if self.capabilities.contains(&DriverCapability::VolumeMountGroup) => false,
            "None" => false,
            "File" => true,
            _ => has_one_node && !self.fs_type().is_empty(),
        }
    }

    pub(super) fn attributes(&self) -> TextMap {
        let attributes = csi::VOLUME_ATTRIBUTES.get(&self.request.volume);
        attributes.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    fn fs_type(&self) -> &str {
        csi::FS_TYPE.get(&self.request.volume)
    }
}

/// Anybody who may create a pod chooses the attributes of an inline volume, so a driver must ask for those.
pub(super) fn check_lifecycle(driver: &str, settings: &Object, is_inline: bool) -> Result<(), VolumeError> {
    let modes = csi_driver::spec::VOLUME_LIFECYCLE_MODES.get(settings);
    let needed = if is_inline { "Ephemeral" } else { "Persistent" };
    if modes.contains(needed) || (modes.is_empty() && !is_inline) {
        return Ok(());
    }
    Err(VolumeError::WrongLifecycle { driver: driver.to_owned(), needed })
}

fn access_mode(mode: Option<AccessMode>, counts_writers: bool) -> Mode {
    match mode {
        Some(AccessMode::ReadOnlyMany) => Mode::MultiNodeReaderOnly,
        Some(AccessMode::ReadWriteMany) => Mode::MultiNodeMultiWriter,
        _ if !counts_writers => Mode::SingleNodeWriter,
        Some(AccessMode::ReadWriteOncePod) => Mode::SingleNodeSingleWriter,
        _ => Mode::SingleNodeMultiWriter,
    }
}
