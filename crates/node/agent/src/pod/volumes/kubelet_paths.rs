//! Shows the volumes of pods where the kubelet has them, for programs such as Velero's node agent:
//!
//! ```text
//!   /var/lib/kubelet/pods/POD_UID/volumes/kubernetes.io~local-volume/PERSISTENT_VOLUME
//!   /var/lib/kubelet/pods/POD_UID/volumes/kubernetes.io~empty-dir/VOLUME
//! ```
//!
//! Each is a bind mount, which every such pod would copy. So they are made only while a pod of the node mounts that
//! folder. Shares and the volumes of CSI drivers are mounted there anyway.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fs, io};

use nix::mount::{MsFlags, mount};
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_files::if_found;
use xebec_model::pod::{is_terminal, spec};
use xebec_model::volume;

use super::external::records::{VolumeBackend, VolumeRecord, VolumeRecords};
use crate::data_dir::DataDir;
use crate::host_mounts;
use crate::plugins::kubelet_dir::reaches_pod_folders;
use crate::static_uid::mirrored_uid;

/// For each pod. The kernel allows a host 100,000 mounts.
const MAX_SHOWN_VOLUMES: usize = 256;
const EMPTY_DIR: &str = "empty-dir";
pub(super) const LOCAL_VOLUME: &str = "local-volume";

pub(super) struct KubeletPaths {
    data_dir: DataDir,
    pods: Arc<Cache>,
    records: Arc<VolumeRecords>,
    /// A volume that is being released must not be shown again.
    turn: Mutex<()>,
}

impl KubeletPaths {
    pub(super) fn new(data_dir: DataDir, pods: Arc<Cache>, records: Arc<VolumeRecords>) -> Self {
        Self { data_dir, pods, records, turn: Mutex::default() }
    }

    /// Is called before each start of a container. A failure keeps no pod from starting.
    pub(super) fn update(&self, starting: &Object) {
        let pods = self.pods.list();
        let mut active = pods.iter().map(Arc::as_ref).filter(|pod| !is_terminal(pod));
        let to_show = if reads_pod_folders(starting) {
            active.chain([starting]).collect()
        } else if active.any(reads_pod_folders) {
            vec![starting]
        } else {
            Vec::new()
        };
        for pod in to_show {
            if let Err(error) = self.show(pod) {
                tracing::warn!(pod = pod.name(), %error, "failed to show a pod's volumes in /var/lib/kubelet");
            }
        }
    }

    fn show(&self, pod: &Object) -> io::Result<()> {
        // Anybody can write that annotation, and only the end of a pod that has run here removes its folder.
        let has_run_here = |uid: &&str| !uid.contains('/') && self.data_dir.pod_logs(uid).exists();
        let uid = mirrored_uid(pod).filter(has_run_here).unwrap_or(pod.uid());
        let kubelet_dir = self.data_dir.kubelet_dir();
        let _turn = self.take_turn();
        kubelet_dir.prepare()?;
        // Velero refuses to start unless every running pod has a folder.
        fs::create_dir_all(kubelet_dir.pod(uid))?;
        let mut mounted = BTreeSet::from_iter(host_mounts::list_below(&kubelet_dir.pod(uid))?);
        for volume in spec::VOLUMES.get(pod).take(MAX_SHOWN_VOLUMES) {
            let name = volume::NAME.get(volume);
            let (source, target) = if volume::EMPTY_DIR.is_set(volume) {
                (self.data_dir.volume(uid, name), kubelet_dir.pod_volume(uid, EMPTY_DIR, name))
            } else if let Some(record) = self.records.get_ready(uid, name).map_err(io::Error::other)?
                && let Some(shown) = shown_name(&record)
            {
                (record.path.clone(), kubelet_dir.pod_volume(uid, LOCAL_VOLUME, shown))
            } else {
                continue;
            };
            // It does not exist until a container has needed it.
            if source.is_dir() && mounted.insert(target.clone()) {
                bind(&source, &target)?;
            }
        }
        Ok(())
    }

    /// Is called once the record is no longer ready.
    pub(super) fn hide_claim(&self, uid: &str, record: &VolumeRecord) -> io::Result<()> {
        let Some(shown) = shown_name(record) else { return Ok(()) };
        let _turn = self.take_turn();
        let kubelet_dir = self.data_dir.kubelet_dir();
        let target = kubelet_dir.pod_volume(uid, LOCAL_VOLUME, shown);
        if target.exists() {
            host_mounts::unmount_all(|path| path == target)?;
            kubelet_dir.remove_if_empty(&target);
        }
        Ok(())
    }

    /// Is called once the pod's own volumes are removed.
    pub(super) fn hide_pod(&self, uid: &str) -> io::Result<()> {
        let kubelet_dir = self.data_dir.kubelet_dir();
        let _turn = self.take_turn();
        let folder = kubelet_dir.pod_volume(uid, EMPTY_DIR, "");
        if let Some(entries) = if_found(fs::read_dir(&folder))? {
            host_mounts::unmount_all(|path| path.starts_with(&folder))?;
            for entry in entries {
                kubelet_dir.remove_if_empty(&entry?.path());
            }
        }
        // It may not exist, or still have a claim.
        let _ = fs::remove_dir(kubelet_dir.pod(uid));
        Ok(())
    }

    fn take_turn(&self) -> MutexGuard<'_, ()> {
        self.turn.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn reads_pod_folders(pod: &Object) -> bool {
    spec::VOLUMES.get(pod).filter_map(|volume| volume::host_path::PATH.find(volume)).any(reaches_pod_folders)
}

/// The name of a volume that needs a bind mount to be seen.
fn shown_name(record: &VolumeRecord) -> Option<&str> {
    if record.is_block || !matches!(record.backend, VolumeBackend::HostPath | VolumeBackend::LocalDisk { .. })
    {
        return None;
    }
    // The record of an earlier release has no name, but a local-path folder has that of its volume.
    if record.volume_name.is_empty() { record.path.file_name()?.to_str() } else { Some(&record.volume_name) }
}

fn bind(source: &Path, target: &Path) -> io::Result<()> {
    fs::create_dir_all(target)?;
    mount(Some(source), target, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
    // As a peer of its source, it would get every later mount below that.
    Ok(mount(None::<&str>, target, None::<&str>, MsFlags::MS_PRIVATE, None::<&str>)?)
}
