//! The paths of pods' files in the node's data folder. Running pods outlive an upgrade of the agent, so the
//! paths must not change.
//!
//! ```text
//!   logs/POD_UID/CONTAINER/ATTEMPT.log           the log of a run
//!   logs/POD_UID/CONTAINER/ATTEMPT.termination   its termination message
//!   logs/pods/, logs/containers/                 the same by the names that log shippers expect
//!   volumes/POD_UID/VOLUME                       the contents of a volume
//!   volumes/POD_UID/.restart-record              in memory: what a restart needs while no master answers
//!   volume-records/POD_UID/                      the claims and CSI volumes that are set up for a pod
//!   kubelet/                                     the sockets and mounts of plugins, and mounted shares
//!   local-path/VOLUME                            the data of a claim; only its reclaim policy removes it
//!   local-path/VOLUME/disk.img                   the image of a local disk
//!   local-path/VOLUME/copy.json                  beside the image, if that is a copy of a replicated volume
//!   local-path/.owners/, local-path/.kept/       whose each folder is, and the folders of deleted claims
//!   local-path-created/VOLUME                    the mark that this folder has existed
//!   device-claims/CLAIM_UID.json                 a ResourceClaim that a driver may have prepared
//!   device-resources                             the resources that device plugins have registered
//!   device-allocations.json                      which container has which of their devices
//!   cdi/                                         CDI files that are for this node only
//!   seccomp/                                     profiles that the administrator provides
//!   disk-reserve/                                space that is given up when the disk is full
//!   drained                                      the boot ID during which `xebec drain` ran
//!   fencing.json                                 the lease of a node that fences itself
//!   pki/ca.crt                                   the cluster's CA certificate
//! ```

pub(crate) mod lock;
mod reserve;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use self::reserve::DiskReserve;
use crate::plugins::kubelet_dir::KubeletDir;

/// The folder in which a volume's data is written until it is complete and takes its place.
pub(crate) const INCOMING: &str = ".incoming";

/// The name of the folder that plugins know as `/var/lib/kubelet`.
pub(crate) const KUBELET_DIR: &str = "kubelet";

/// The node's data folder.
#[derive(Clone, Debug)]
pub(crate) struct DataDir(Arc<Path>);

impl DataDir {
    pub(crate) fn new(root: &Path) -> Self {
        Self(root.into())
    }

    pub(crate) fn root(&self) -> &Path {
        &self.0
    }

    pub(crate) fn pod_logs(&self, uid: &str) -> PathBuf {
        self.0.join("logs").join(uid)
    }

    pub(crate) fn container_logs(&self, uid: &str, container: &str) -> PathBuf {
        self.pod_logs(uid).join(container)
    }

    pub(crate) fn run_log(&self, uid: &str, container: &str, attempt: u32) -> PathBuf {
        self.container_logs(uid, container).join(format!("{attempt}.log"))
    }

    pub(crate) fn termination_message(&self, uid: &str, container: &str, attempt: u32) -> PathBuf {
        self.container_logs(uid, container).join(format!("{attempt}.termination"))
    }

    pub(crate) fn pod_volumes(&self, uid: &str) -> PathBuf {
        self.0.join("volumes").join(uid)
    }

    pub(crate) fn volume(&self, uid: &str, name: &str) -> PathBuf {
        self.pod_volumes(uid).join(name)
    }

    pub(crate) fn volume_records(&self) -> PathBuf {
        self.0.join("volume-records")
    }

    pub(crate) fn kubelet_dir(&self) -> KubeletDir {
        KubeletDir::new(self.0.join(KUBELET_DIR))
    }

    pub(crate) fn local_path_root(&self) -> PathBuf {
        self.0.join("local-path")
    }

    pub(crate) fn local_path_marks(&self) -> PathBuf {
        self.0.join("local-path-created")
    }

    pub(crate) fn device_claim_records(&self) -> PathBuf {
        self.0.join("device-claims")
    }

    pub(crate) fn device_resources(&self) -> PathBuf {
        self.0.join("device-resources")
    }

    pub(crate) fn device_allocations(&self) -> PathBuf {
        self.0.join("device-allocations.json")
    }

    pub(crate) fn cdi_specs(&self) -> PathBuf {
        self.0.join("cdi")
    }

    pub(crate) fn seccomp_profiles(&self) -> PathBuf {
        self.0.join("seccomp")
    }

    pub(crate) fn reserve(&self) -> DiskReserve {
        DiskReserve(self.0.join("disk-reserve"))
    }

    pub(crate) fn drain_marker(&self) -> PathBuf {
        self.0.join("drained")
    }

    pub(crate) fn lease_record(&self) -> PathBuf {
        self.0.join("fencing.json")
    }

    pub(crate) fn ca_certificate(&self) -> PathBuf {
        self.0.join("pki/ca.crt")
    }
}
