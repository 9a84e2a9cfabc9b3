//! Fills an empty volume from a tar archive.
//!
//! An import unpacks beside the volume, and one rename puts the files in place. So a pod sees all of them or none.

use std::collections::HashMap;
use std::fs::{self, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::{Arc, MutexGuard, PoisonError};

use tokio_util::sync::CancellationToken;
use xebec_file_tree::remove_tree;
use xebec_files::rename_durably;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_runtime::image::unpack_volume;
use xebec_volume_records::local_disk::is_local_disk;

use super::import_room::ImportRoom;
use super::{VolumeFolders, blocking, create_scratch};
use crate::pod::volumes::VolumeError;
use crate::pod::volumes::holds::{HoldAccess, VolumeHold};

pub(crate) enum ImportOutcome {
    Done,
    /// The volume is still empty. Its next import takes the room of kept folders for an archive of this size.
    Measured {
        size_bytes: u64,
    },
}

impl VolumeFolders {
    pub(crate) async fn import(
        self: Arc<Self>,
        volume: &str,
        archive: impl Read + Send + 'static,
    ) -> Result<ImportOutcome, VolumeError> {
        let hold = Box::pin(self.pod_volumes.hold(volume, HoldAccess::Exclusive)).await?.with_files()?;
        if fs::read_dir(&hold.files)?.next().is_some() {
            return Err(VolumeError::NotEmpty(volume.to_owned()));
        }
        self.sweep_once().await;
        tracing::info!(volume, "importing a volume");
        let cancel = CancellationToken::new();
        let _running = cancel.clone().drop_guard();
        // The whole hold moves to the thread, which may outlive this call.
        let unpack = move || {
            let hold = hold;
            let scratch = create_scratch(hold.files.parent().ok_or(io::ErrorKind::NotFound)?)?;
            let outcome = self.fill(&hold, &scratch.join("files"), archive, &cancel);
            if let Err(error) = remove_tree(&scratch) {
                tracing::warn!(%error, "failed to remove what an import has left");
            }
            outcome
        };
        Ok(blocking(unpack).await?)
    }

    /// Unpacks to the new folder `files`, which then becomes that of the volume.
    fn fill(
        &self,
        hold: &VolumeHold,
        files: &Path,
        archive: impl Read,
        cancel: &CancellationToken,
    ) -> io::Result<ImportOutcome> {
        fs::create_dir(files)?;
        // As for a new volume, unless the archive describes its root.
        fs::set_permissions(files, Permissions::from_mode(0o777))?;
        let volume = hold.volume.name();
        let known_bytes = self.archive_sizes().remove(volume);
        let room = ImportRoom::new((!is_local_disk(&hold.volume)).then_some(self), known_bytes);
        unpack_volume(archive, files, claim_ref::NAMESPACE.get(&hold.volume), cancel, &room)?;
        if let Some(size_bytes) = room.measured_bytes() {
            let mut sizes = self.archive_sizes();
            sizes.retain(|name, _| self.volumes.get("", name).is_some());
            sizes.insert(volume.to_owned(), size_bytes);
            return Ok(ImportOutcome::Measured { size_bytes });
        }
        // It replaces only an empty folder.
        rename_durably(files, &hold.files)?;
        hold.check_still_here().map_err(io::Error::other)?;
        Ok(ImportOutcome::Done)
    }

    fn archive_sizes(&self) -> MutexGuard<'_, HashMap<String, u64>> {
        self.archive_sizes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
