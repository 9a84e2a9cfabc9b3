//! The external volumes that need no driver: `local`, `hostPath` and `nfs`.

use std::fs;
use std::os::unix::fs::FileTypeExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::timeout;
use xebec_model::Volume;
use xebec_model::persistent_volume::{SPEC, spec};
use xebec_volume_records::local_disk::is_local_disk;
use xebec_volume_records::replicated::is_replicated;

use super::ExternalVolumes;
use super::mount_program::HostMount;
use super::records::{VolumeBackend, VolumeRecord};
use super::request::VolumeRequest;
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::kubelet_paths::LOCAL_VOLUME;
use crate::pod::volumes::{host_path, unsupported};

/// How long a volume on a share that hangs delays the adoption of the next one. Its own goes on.
const ADOPTION_PATIENCE: Duration = Duration::from_secs(2);

/// What a volume is on this host.
enum HostSource<'a> {
    /// A folder, or the device of a block volume.
    Path(&'a str),
    Mount(HostMount),
}

impl ExternalVolumes {
    /// Returns the record, and whether the pod's `fsGroup` applies.
    pub(super) async fn set_up_on_host(
        &self,
        request: &VolumeRequest,
    ) -> Result<(VolumeRecord, bool), VolumeError> {
        let volume = &request.volume;
        self.local_path.wait_for_undone_folder(volume).await;
        let record = if is_replicated(volume) {
            let folder = self.local_path.folder(volume).expect("each node has a place for a copy");
            Box::pin(self.disks.set_up(request, &folder)).await?
        } else if is_local_disk(volume) {
            let folder = self.provide_folder(volume)?;
            Box::pin(self.disks.set_up(request, &folder)).await?
        } else {
            self.set_up_path(request).await?
        };
        // As in Kubernetes, a second pod does not take the files from the group of the first.
        let gets_group = spec::LOCAL.is_set(volume)
            && self.records.other_users(request.pod.uid(), volume.uid())?.iter().all(|other| other.read_only);
        Ok((record, gets_group))
    }

    async fn set_up_path(&self, request: &VolumeRequest) -> Result<VolumeRecord, VolumeError> {
        let uid = request.pod.uid();
        let name = request.name.as_str();
        let volume = &request.volume;
        let source = self.find_source(request)?;
        let (path, backend) = match &source {
            HostSource::Path(path) => (path.into(), VolumeBackend::HostPath),
            HostSource::Mount(mount) => {
                let kind = if mount.fs_type == "nfs" { "nfs" } else { LOCAL_VOLUME };
                let backend = VolumeBackend::MountProgram { source: mount.source.clone() };
                (self.choose_mount_point(request, kind)?, backend)
            }
        };
        let is_block = request.is_block();
        let read_only = request.read_only;
        let record = VolumeRecord {
            volume_uid: volume.uid().to_owned(),
            volume_name: volume.name().to_owned(),
            path,
            is_block,
            read_only,
            backend,
            label: request.label.clone(),
        };
        self.records.put(uid, name, &record)?;
        if let HostSource::Mount(mount) = source {
            self.kubelet_dir.prepare()?;
            mount.mount_at(&record.path).await?;
        }
        Ok(record)
    }

    /// As under the kubelet, it has the name of the PersistentVolume, unless the pod has that one twice.
    fn choose_mount_point(&self, request: &VolumeRequest, kind: &str) -> Result<PathBuf, VolumeError> {
        let uid = request.pod.uid();
        let records = self.records.list_pod(uid)?;
        if let Some((_, own)) = records.iter().find(|(name, _)| *name == request.name)
            && matches!(own.backend, VolumeBackend::MountProgram { .. })
        {
            return Ok(own.path.clone());
        }
        let name = if request.claim.is_some() { request.volume.name() } else { &request.name };
        let usual = self.kubelet_dir.pod_volume(uid, kind, name);
        if records.iter().all(|(_, other)| other.path != usual) {
            return Ok(usual);
        }
        // No PersistentVolume has a `_` in its name.
        Ok(self.kubelet_dir.pod_volume(uid, kind, &format!("_{}", request.name)))
    }

    /// Marks the volumes that have a record. Releases up to 0.3.0 left records without marks.
    pub(crate) async fn remember_volumes_in_use(self: Arc<Self>) {
        let volumes = self.clone();
        let listed = spawn_blocking(move || volumes.records.list().map_err(|error| error.to_string())).await;
        let records = listed.map_err(|error| error.to_string()).flatten().unwrap_or_else(|error| {
            tracing::warn!(%error, "failed to list the volumes of running pods");
            Vec::new()
        });
        for record in records.into_iter().filter(|record| record.backend == VolumeBackend::HostPath) {
            let uses = self.uses.clone();
            let path = record.path.clone();
            let adoption = spawn_blocking(move || {
                if let Err(error) = uses.adopt(&record.volume_uid, &record.path) {
                    tracing::warn!(%error, "failed to remember the volume of a running pod");
                }
            });
            match timeout(ADOPTION_PATIENCE, adoption).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => tracing::warn!(%error, "failed to remember the volume of a running pod"),
                Err(_) => {
                    tracing::warn!(path = %path.display(), "the volume of a running pod does not answer")
                }
            }
        }
    }

    fn find_source<'a>(&self, request: &'a VolumeRequest) -> Result<HostSource<'a>, VolumeError> {
        let volume = &request.volume;

        if let Some(path) = spec::local::PATH.find(volume) {
            self.local_path.provide(volume, &self.uses)?;
            self.uses.begin_use(volume, path.as_ref())?;
            return path_source(request, path, spec::local::FS_TYPE.find(volume).unwrap_or("auto"));
        }
        if let Some(path) = spec::host_path::PATH.find(volume) {
            self.uses.check_not_gone(volume, path.as_ref())?;
            host_path::set_up(path, spec::host_path::TYPE.get(volume))?;
            self.uses.begin_use(volume, path.as_ref())?;
            return path_source(request, path, "auto");
        }
        match (spec::nfs::SERVER.find(volume), spec::nfs::PATH.find(volume)) {
            (Some(_), _) if request.is_block() => Err(VolumeError::BlockOnNfs),
            (Some(server), Some(path)) => {
                Ok(HostSource::Mount(HostMount::nfs(server, path, options(request))))
            }
            // The spec names its type with the same field as a pod's volume.
            _ => Err(unsupported::explain(Volume::from_json(SPEC.get(volume).json()))),
        }
    }
}

fn path_source<'a>(
    request: &VolumeRequest,
    path: &'a str,
    fs_type: &str,
) -> Result<HostSource<'a>, VolumeError> {
    let volume = request.volume.name();
    let found = fs::metadata(path).map_err(|source| {
        let subject = format!("path {path:?} of PersistentVolume {volume:?} cannot be used");
        VolumeError::Host { subject, source }
    })?;
    let mount =
        |fs_type: &str, options| HostMount { fs_type: fs_type.to_owned(), source: path.to_owned(), options };
    match (request.is_block(), found.file_type().is_block_device()) {
        (true, true) => Ok(HostSource::Path(path)),
        (true, false) => Err(VolumeError::NoBlockDevice { path: path.to_owned(), volume: volume.to_owned() }),
        (false, true) => Ok(HostSource::Mount(mount(fs_type, options(request)))),
        (false, false) if request.mount_options().is_empty() => Ok(HostSource::Path(path)),
        (false, false) => {
            Ok(HostSource::Mount(mount("none", [vec!["bind".to_owned()], options(request)].concat())))
        }
    }
}

fn options(request: &VolumeRequest) -> Vec<String> {
    let mut options = request.mount_options();
    options.extend(request.read_only.then(|| "ro".to_owned()));
    options
}
