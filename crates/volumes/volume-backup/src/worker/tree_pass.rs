//! One pass over a volume that its pods may be changing. It remembers which version of each entry it has seen.

use std::ffi::OsStr;
use std::hash::{Hash as _, Hasher as _};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Result, ensure};
use xebec_file_tree::{FileVersion, PassStart, TreeEntry, TreeWalk, WalkOrder, WalkStep, at};
use xxhash_rust::xxh3::Xxh3Default;

use super::nodes::{self, ChangeMark};
use super::upload::{ContentSource, EntrySink};

/// Holes are read like data, and a pod makes petabytes of them at once. So the size of a volume's files may exceed
/// this only by a multiple of what they take on the disk.
const MAX_HOLE_BYTES: u64 = 1 << 40;
const MAX_SPARSENESS: u64 = 100;
/// What the smallest entry counts for.
const MIN_ENTRY_BYTES: u64 = 4096;

/// The versions that a snapshot has, as eight bytes for each entry.
#[derive(Default)]
pub(super) struct SavedVersions(Vec<u64>);

impl SavedVersions {
    pub(super) fn contains(&self, path: &Path, version: FileVersion) -> bool {
        self.0.binary_search(&fingerprint(path, version)).is_ok()
    }

    /// Whether a copy of what has changed in `folder` would be larger than `limit_bytes`. It reads only metadata.
    pub(super) fn lags_by(&self, folder: &Path, limit_bytes: u64) -> Result<bool> {
        let root = TreeEntry::open_root(folder).map_err(at(folder))?;
        let start = PassStart::after_sync(&root)?;
        let count_change = |path: &Path, entry: &TreeEntry| {
            let is_saved = start.version(&entry.metadata).is_some_and(|version| self.contains(path, version));
            if is_saved { 0 } else { (entry.metadata.blocks() * 512).max(MIN_ENTRY_BYTES) }
        };
        let mut changed_bytes = count_change(Path::new(""), &root);
        let mut walk = TreeWalk::new(root, WalkOrder::FoldersLast);
        while changed_bytes <= limit_bytes
            && let Some(step) = walk.next_step()?
        {
            let WalkStep::Entry(entry) = step else { continue };
            changed_bytes += count_change(walk.path(), &entry);
            if entry.metadata.is_dir() {
                walk.enter_for_copy(entry)?;
            }
        }
        Ok(changed_bytes > limit_bytes)
    }
}

/// Adds all entries of the volume in `folder`. Its root gets the name `name`.
pub(super) fn add_volume(
    folder: &Path,
    name: &OsStr,
    secret: u64,
    sink: &mut EntrySink,
) -> Result<SavedVersions> {
    let root = TreeEntry::open_root(folder).map_err(at(folder))?;
    let start = PassStart::after_sync(&root)?;
    let mut versions = Vec::new();
    let mut describe = |entry: &TreeEntry, path: &Path| {
        let version = start.version(&entry.metadata);
        versions.extend(version.map(|version| fingerprint(path, version)));
        let mark = if version.is_some() { ChangeMark::Settled { secret } } else { ChangeMark::Recent };
        nodes::from_entry(entry, path.file_name().unwrap_or(name), mark).map_err(at(path))
    };
    let mut sizes = SizeCheck::default();
    sink.add(Path::new(""), describe(&root, Path::new(""))?, None)?;
    let mut walk = TreeWalk::new(root, WalkOrder::ByName);
    while let Some(step) = walk.next_step()? {
        let WalkStep::Entry(entry) = step else { continue };
        let path = walk.path();
        let node = describe(&entry, path)?;
        if entry.metadata.is_dir() {
            sink.add(path, node, None)?;
            walk.enter_for_copy(entry)?;
        } else {
            sizes.add(&entry, path)?;
            sink.add(path, node, entry.metadata.is_file().then_some(ContentSource::Volume(entry)))?;
        }
    }
    versions.sort_unstable();
    Ok(SavedVersions(versions))
}

/// Refuses files that would take days to read, although they take no room.
#[derive(Default)]
pub(super) struct SizeCheck {
    size_bytes: u64,
    allocated_bytes: u64,
}

impl SizeCheck {
    pub(super) fn add(&mut self, entry: &TreeEntry, path: &Path) -> Result<()> {
        self.size_bytes = self.size_bytes.saturating_add(entry.metadata.size());
        self.allocated_bytes += entry.metadata.blocks() * 512 / entry.metadata.nlink().max(1);
        let limit_bytes = MAX_HOLE_BYTES.saturating_add(self.allocated_bytes.saturating_mul(MAX_SPARSENESS));
        ensure!(
            self.size_bytes <= limit_bytes,
            "{path:?}: the volume has more than 1 TiB of holes: shorten its sparse files"
        );
        Ok(())
    }
}

fn fingerprint(path: &Path, version: FileVersion) -> u64 {
    let mut hasher = Xxh3Default::new();
    path.as_os_str().hash(&mut hasher);
    version.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_snapshot_lags_by_the_room_of_the_entries_that_it_lacks() {
        let volume = tempfile::tempdir_in("/dev/shm").expect("a folder");
        fs::create_dir(volume.path().join("folder")).expect("created");
        fs::write(volume.path().join("folder/empty"), "").expect("written");
        fs::write(volume.path().join("table"), vec![1; 1 << 20]).expect("written");
        let total_bytes = (1 << 20) + 3 * MIN_ENTRY_BYTES;
        let lags_by = |bytes| SavedVersions::default().lags_by(volume.path(), bytes).expect("read");
        assert_eq!([0, total_bytes - 1, total_bytes].map(lags_by), [true, true, false]);
    }
}
