//! Decides how a volume is published for a pod, from the volume, the CSIDriver object and the driver's
//! capabilities. The defaults are the kubelet's.

use std::path::PathBuf;

use serde_json::Value;
use xebec_api::object::{Object, list};

use super::driver_client::{DriverCapability, DriverClient};
use super::{CsiVolume, CsiVolumes, sha256_hex};
use crate::plugins::proto::csi::VolumeCapability;
use crate::plugins::proto::csi::volume_capability::access_mode::Mode;
use crate::plugins::proto::csi::volume_capability::{AccessMode, AccessType, BlockVolume, MountVolume};
use crate::pod::volumes::external::records::{VolumeBackend, VolumeRecord};
use crate::pod::volumes::external::request::VolumeRequest;
use crate::pod::volumes::selinux_label::VolumeLabel;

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

impl CsiVolumes {
    pub(super) async fn plan_publication<'a>(
        &self,
        request: &'a VolumeRequest,
    ) -> Result<CsiPublication<'a>, String> {
        let (name, is_inline) = (request.csi_driver().unwrap_or_default(), request.claim.is_none());
        let driver = self.drivers.connect(name).await?;
        let settings = self.client.find(("storage.k8s.io", "csidrivers"), "", name).await;
        let settings = settings.map_err(|error| error.message)?.unwrap_or_default();
        check_lifecycle(name, &settings, is_inline)?;
        let capabilities = driver.capabilities().await?;
        let has = |capability| !is_inline && capabilities.contains(&capability);
        let (handle, folder) = if is_inline {
            (format!("csi-{}", sha256_hex(&[request.pod.uid(), &request.name])), request.name.as_str())
        } else {
            (request.volume.text(&["spec", "csi", "volumeHandle"]).to_owned(), request.volume.name())
        };
        let volume = CsiVolume {
            driver: name.to_owned(),
            staging_path: has(DriverCapability::StageUnstageVolume)
                .then(|| self.kubelet_dir.csi_staging(name, &sha256_hex(&[&handle]))),
            handle,
            is_attached: !is_inline && setting(&settings, "attachRequired").unwrap_or(true),
            needs_refresh: has(DriverCapability::ExpandVolume)
                || setting(&settings, "requiresRepublish") == Some(true),
        };
        let target = self.kubelet_dir.pod_volume(request.pod.uid(), "csi", folder).join("mount");
        Ok(CsiPublication { request, volume, target, driver, settings, capabilities })
    }
}

impl CsiPublication<'_> {
    pub(super) fn record(&self) -> VolumeRecord {
        VolumeRecord {
            volume_uid: self.request.volume.uid().to_owned(),
            path: self.target.clone(),
            is_block: self.request.is_block(),
            read_only: self.request.read_only,
            backend: VolumeBackend::Csi(self.volume.clone()),
            label: self.label(),
        }
    }

    fn label(&self) -> VolumeLabel {
        match &self.request.label {
            VolumeLabel::MountOption(_) if !self.driver_sets("seLinuxMount") => VolumeLabel::Recursive,
            label => label.clone(),
        }
    }

    /// Whether a flag of the CSIDriver is true.
    pub(super) fn driver_sets(&self, field: &str) -> bool {
        setting(&self.settings, field) == Some(true)
    }

    pub(super) fn capability(&self) -> VolumeCapability {
        let group = self.request.pod.get(&["spec", "securityContext", "fsGroup"]);
        let group = group.filter(|_| self.capabilities.contains(&DriverCapability::VolumeMountGroup));
        let access_type = if self.request.is_block() {
            AccessType::Block(BlockVolume {})
        } else {
            AccessType::Mount(MountVolume {
                fs_type: self.fs_type().to_owned(),
                mount_flags: self
                    .request
                    .spec_list("mountOptions")
                    .into_iter()
                    .chain(self.label().mount_option())
                    .collect(),
                volume_mount_group: group.map(Value::to_string).unwrap_or_default(),
            })
        };
        let counts_writers = self.capabilities.contains(&DriverCapability::SingleNodeMultiWriter);
        let mode =
            access_mode(self.request.spec_list("accessModes").first().map(String::as_str), counts_writers);
        VolumeCapability {
            access_type: Some(access_type),
            access_mode: Some(AccessMode { mode: mode.into() }),
        }
    }

    /// Follows the CSIDriver's `fsGroupPolicy`, unless the driver applies the group itself.
    pub(super) fn needs_group_from_agent(&self) -> bool {
        let modes = self.request.spec_list("accessModes");
        let has_one_node =
            self.request.claim.is_none() || modes.iter().any(|mode| mode.starts_with("ReadWriteOnce"));
        match self.settings.text(&["spec", "fsGroupPolicy"]) {
            _ if self.capabilities.contains(&DriverCapability::VolumeMountGroup) => false,
            "None" => false,
            "File" => true,
            _ => has_one_node && !self.fs_type().is_empty(),
        }
    }

    fn fs_type(&self) -> &str {
        self.request.volume.text(&["spec", "csi", "fsType"])
    }
}

fn setting(settings: &Object, field: &str) -> Option<bool> {
    settings.get(&["spec", field])?.as_bool()
}

/// Anybody who may create a pod chooses the attributes of an inline volume, so a driver must ask for those.
fn check_lifecycle(driver: &str, settings: &Object, is_inline: bool) -> Result<(), String> {
    let mut modes: Vec<&str> =
        list(settings, &["spec", "volumeLifecycleModes"]).filter_map(Value::as_str).collect();
    if modes.is_empty() {
        modes.push("Persistent");
    }
    let needed = if is_inline { "Ephemeral" } else { "Persistent" };
    if modes.contains(&needed) {
        return Ok(());
    }
    Err(format!("this volume needs a CSIDriver {driver:?} with {needed} in spec.volumeLifecycleModes"))
}

fn access_mode(mode: Option<&str>, counts_writers: bool) -> Mode {
    match mode {
        Some("ReadOnlyMany") => Mode::MultiNodeReaderOnly,
        Some("ReadWriteMany") => Mode::MultiNodeMultiWriter,
        _ if !counts_writers => Mode::SingleNodeWriter,
        Some("ReadWriteOncePod") => Mode::SingleNodeSingleWriter,
        _ => Mode::SingleNodeMultiWriter,
    }
}
