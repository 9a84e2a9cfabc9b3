//! Exports the files of a volume as a tar archive, and fills an empty volume from one.
//!
//! An import unpacks beside the volume, and one rename puts the files in place. So a pod sees all of them or none.

use std::fs::{self, Permissions};
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use xebec_file_tree::write_archive;
use xebec_files::rename_durably;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_runtime::image::unpack_volume;
use xebec_volume_records::local_disk::is_local_disk;

use super::{VolumeFolders, blocking, create_scratch};
use crate::pod::volumes::VolumeError;
use crate::pod::volumes::holds::HoldAccess;

const PART_BYTES: usize = 256 << 10;

impl VolumeFolders {
    pub(crate) async fn export(
        &self,
        volume: &str,
        output: impl Write + Send + 'static,
    ) -> Result<(), VolumeError> {
        let hold = Box::pin(self.pod_volumes.hold(volume, HoldAccess::Shared)).await?.with_files()?;
        tracing::info!(volume, "exporting a volume");
        // The whole hold moves to the thread, which may outlive this call.
        let write = move || {
            let hold = hold;
            write_archive(&hold.files, BufWriter::with_capacity(PART_BYTES, output))
        };
        Ok(blocking(write).await?)
    }

    pub(crate) async fn import(
        self: Arc<Self>,
        volume: &str,
        archive: impl Read + Send + 'static,
    ) -> Result<(), VolumeError> {
        let hold = Box::pin(self.pod_volumes.hold(volume, HoldAccess::Exclusive)).await?.with_files()?;
        if fs::read_dir(&hold.files)?.next().is_some() {
            return Err(VolumeError::NotEmpty(volume.to_owned()));
        }
        self.sweep_once().await;
        tracing::info!(volume, "importing a volume");
        let cancel = CancellationToken::new();
        let _running = cancel.clone().drop_guard();
        let unpack = move || {
            let hold = hold;
            let scratch = create_scratch(hold.files.parent().ok_or(io::ErrorKind::NotFound)?)?;
            let files = scratch.path().join("files");
            fs::create_dir(&files)?;
            // As for a new volume, unless the archive describes its root.
            fs::set_permissions(&files, Permissions::from_mode(0o777))?;
            // A local disk has its room already.
            let is_disk = is_local_disk(&hold.volume);
            let check_room = || if is_disk { Ok(()) } else { self.provide_room_blocking() };
            unpack_volume(archive, &files, claim_ref::NAMESPACE.get(&hold.volume), &cancel, &check_room)?;
            // It replaces only an empty folder.
            rename_durably(&files, &hold.files)?;
            hold.check_still_here().map_err(io::Error::other)
        };
        Ok(blocking(unpack).await?)
    }
}
