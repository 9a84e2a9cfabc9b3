//! Sets damaged or wrong data aside, so that a master can get it anew from the others.
//!
//! Three empty files in the data folder hold the state of that. They can be created on a full disk.
//!
//! | file | meaning |
//! |---|---|
//! | `replicated` | other voters have the data too; without it, damaged data is never touched |
//! | `set-aside` | the next start moves the files of the log and of the state into `aside/` beside them |
//! | `rebuilding` | the master may have forgotten votes and entries, and does not vote |

use std::fs::{self, File};
use std::io;
use std::path::Path;

use xebec_files::{create_folder, if_found, rename_durably, sync_folder};

use crate::disk::generation;
use crate::disk::record_cipher::RecordCipher;

const REPLICATED: &str = "replicated";
const SET_ASIDE: &str = "set-aside";
pub(crate) const REBUILDING: &str = "rebuilding";
/// The folder with the files from before the last rebuild, and its name while it is filled.
pub(super) const ASIDE_FOLDER: &str = "aside";
pub(super) const PARTIAL_ASIDE_FOLDER: &str = "aside.part";

pub(crate) fn record_other_voters(dir: &Path, has_other_voters: bool) -> io::Result<()> {
    set_mark(dir, REPLICATED, has_other_voters)
}

/// Whether other masters can give this one its data.
pub(crate) fn is_possible(dir: &Path) -> bool {
    dir.join(REPLICATED).exists()
}

/// Makes the next start set the data aside.
pub(crate) fn request(dir: &Path) -> io::Result<()> {
    set_mark(dir, SET_ASIDE, true)
}

pub(crate) fn is_requested(dir: &Path) -> bool {
    dir.join(SET_ASIDE).exists()
}

/// Records that the master has no vote, and keeps its data.
pub(crate) fn begin(dir: &Path) -> io::Result<()> {
    set_mark(dir, REBUILDING, true)
}

pub(crate) fn is_rebuilding(dir: &Path) -> bool {
    dir.join(REBUILDING).exists() || is_requested(dir)
}

pub(crate) fn finish(dir: &Path) -> io::Result<()> {
    set_mark(dir, REBUILDING, false)
}

/// Removes all marks, for a folder whose data is replaced.
pub(crate) fn clear(dir: &Path) -> io::Result<()> {
    [REPLICATED, SET_ASIDE, REBUILDING].into_iter().try_for_each(|name| set_mark(dir, name, false))
}

/// Carries out a request. It can be repeated after a crash at any point.
pub(crate) fn set_aside(dir: &Path, cipher: &RecordCipher) -> io::Result<()> {
    let [log_dir, state_dir] = generation::folders(dir, cipher);
    let _lock = if_found(crate::disk::database::lock_folder(&log_dir))?;
    for folder in [log_dir, state_dir] {
        let partial = folder.join(PARTIAL_ASIDE_FOLDER);
        let aside = folder.join(ASIDE_FOLDER);
        for entry in if_found(fs::read_dir(&folder))?.into_iter().flatten() {
            let entry = entry?;
            if generation::is_store_file(&entry.path()) {
                create_folder(&partial)?;
                rename_durably(&entry.path(), &partial.join(entry.file_name()))?;
            }
        }
        if partial.exists() {
            if_found(fs::remove_dir_all(&aside))?;
            rename_durably(&partial, &aside)?;
        }
    }
    rename_durably(&dir.join(SET_ASIDE), &dir.join(REBUILDING))
}

fn set_mark(dir: &Path, name: &str, is_set: bool) -> io::Result<()> {
    let path = dir.join(name);
    match (path.try_exists()?, is_set) {
        (false, true) => File::create(path)?.sync_all()?,
        (true, false) => fs::remove_file(path)?,
        _ => return Ok(()),
    }
    sync_folder(dir)
}
