//! The room for an import. Nobody knows the size of an archive before its end, and no kept folder may go for one that
//! then does not fit. So an import that needs their room only measures the rest of its archive, and the next import of
//! that volume takes the room.

use std::cell::Cell;
use std::io;

use tokio::runtime::Handle;
use xebec_runtime::image::ArchiveRoom;

use super::VolumeFolders;

/// For what the file system needs beside the blocks of an entry.
const MARGIN_BYTES: u64 = 1 << 20;

/// For a blocking thread.
pub(super) struct ImportRoom<'a> {
    /// `None` for a local disk, which has its room already.
    folders: Option<&'a VolumeFolders>,
    /// What the import before this one has measured.
    known_bytes: Option<u64>,
    /// Of the entries so far.
    total_bytes: Cell<u64>,
    /// Set once entries are only measured: the most that would fit without the kept folders.
    limit_bytes: Cell<Option<u64>>,
}

impl<'a> ImportRoom<'a> {
    pub(super) fn new(folders: Option<&'a VolumeFolders>, known_bytes: Option<u64>) -> Self {
        Self { folders, known_bytes, total_bytes: Cell::new(0), limit_bytes: Cell::new(None) }
    }

    /// The size of the archive, unless all of it has been written.
    pub(super) fn measured_bytes(&self) -> Option<u64> {
        self.limit_bytes.get().map(|_| self.total_bytes.get())
    }
}

impl ArchiveRoom for ImportRoom<'_> {
    fn admit(&self, bytes: u64) -> io::Result<bool> {
        let Some(folders) = self.folders else { return Ok(true) };
        let earlier_bytes = self.total_bytes.get();
        let total_bytes = earlier_bytes.saturating_add(bytes);
        self.total_bytes.set(total_bytes);
        let check_room =
            |bytes: u64| folders.eviction.check_disk_room(folders.root(), bytes.saturating_add(MARGIN_BYTES));
        if self.limit_bytes.get().is_none() {
            if check_room(bytes).is_ok() {
                return Ok(true);
            }
            if let Some(known_bytes) = self.known_bytes.filter(|known| *known >= total_bytes) {
                let removal = folders.make_room_for(known_bytes - earlier_bytes + MARGIN_BYTES);
                Handle::current().block_on(removal).map_err(io::Error::other)?;
                return check_room(bytes).map(|()| true);
            }
            let room_bytes =
                Handle::current().block_on(folders.room_without_kept()).map_err(io::Error::other)?;
            self.limit_bytes.set(Some(earlier_bytes + room_bytes.saturating_sub(MARGIN_BYTES)));
        }
        if self.limit_bytes.get().is_some_and(|limit| total_bytes >= limit) {
            // It fails like any other copy that does not fit.
            check_room(u64::MAX)?;
        }
        Ok(false)
    }

    fn check(&self) -> io::Result<()> {
        match self.folders {
            Some(folders) if self.limit_bytes.get().is_none() => {
                folders.eviction.check_disk_room(folders.root(), 0)
            }
            _ => Ok(()),
        }
    }
}
