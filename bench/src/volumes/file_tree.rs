//! A tree of small files, a thousand in each folder. Each has 2 KiB that compress to half.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use rand::Rng as _;

const FILES_PER_FOLDER: usize = 1000;
const FILE_BYTES: usize = 2048;
/// One in so many files changes between two backups.
const CHANGE_STEP: usize = 100;

pub(super) struct FileTree {
    pub(super) root: PathBuf,
    files: usize,
}

impl FileTree {
    pub(super) fn new(root: &Path) -> Self {
        Self { root: root.to_owned(), files: 0 }
    }

    pub(super) fn grow_to(&mut self, files: usize) -> Result<()> {
        (self.files..files).try_for_each(|number| self.write(number))?;
        self.files = self.files.max(files);
        Ok(())
    }

    pub(super) fn change_some(&self) -> Result<()> {
        (0..self.files).step_by(CHANGE_STEP).try_for_each(|number| self.write(number))
    }

    fn write(&self, number: usize) -> Result<()> {
        let folder = self.root.join(format!("folder-{}", number / FILES_PER_FOLDER));
        if number.is_multiple_of(FILES_PER_FOLDER) {
            fs::create_dir_all(&folder)?;
        }
        let mut content = [b' '; FILE_BYTES];
        rand::rng().fill_bytes(&mut content[..FILE_BYTES / 2]);
        Ok(fs::write(folder.join(format!("file-{number}")), content)?)
    }
}
