//! Keeps the copy of a changing file on the same host: by a reflink, or else by writing the blocks that differ.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use xebec_node_rpc::v1::tree_change::Change;
use xebec_node_rpc::v1::{FileBlock, TreeChanges, open_file};

use super::PassStart;
use super::batch::ChangeBatch;
use super::content::{BlockSize, SentFile};
use crate::entry::TreeEntry;
use crate::receiver::clear;

/// The content of one file, without its attributes. It is never synced.
pub struct FileCopy {
    path: PathBuf,
    /// `None` for as long as reflinks work.
    written: Option<SentFile>,
}

impl FileCopy {
    /// The first update creates the file at `path`.
    #[must_use]
    pub fn new(path: PathBuf) -> Self {
        Self { path, written: None }
    }

    /// Where the copy is.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Makes the copy equal to a file at rest. `check_room` is called before each few blocks are written.
    ///
    /// # Errors
    /// If a file cannot be read or written. The copy cannot be continued then.
    pub fn update(
        &mut self,
        source: &TreeEntry,
        start: PassStart,
        check_room: &dyn Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        let is_new = self.written.is_none();
        let copy = File::options().write(true).create(true).truncate(is_new).open(&self.path)?;
        if is_new
            && rustix::fs::ioctl_ficlone(&copy, source.open_content(File::options().read(true))?).is_ok()
        {
            return Ok(());
        }
        if is_new {
            // A reflink may fail halfway.
            copy.set_len(0)?;
        }
        let mut apply = |part: TreeChanges| {
            check_room()?;
            part.changes.into_iter().try_for_each(|change| match change.change {
                Some(Change::Write(FileBlock { offset, data })) => copy.write_all_at(&data, offset),
                Some(Change::Clear(range)) => clear(&copy, range),
                Some(Change::CloseFile(end)) => copy.set_len(end.size_bytes),
                _ => Ok(()),
            })
        };
        let mut batch = ChangeBatch::new(&mut apply);
        let written = self.written.get_or_insert_default();
        written.update(source, open_file::File::Shared(0), start, BlockSize::LOCAL, &mut batch)?;
        batch.finish()
    }
}
