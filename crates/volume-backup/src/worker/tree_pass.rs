//! One pass over a volume that its pods may be changing. It remembers which version of each entry it has seen.

use std::ffi::OsStr;
use std::hash::{Hash as _, Hasher as _};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Result, ensure};
use xebec_file_tree::{FileVersion, PassStart, TreeEntry, at, check_depth};
use xxhash_rust::xxh3::Xxh3Default;

use super::nodes::{self, ChangeMark};
use super::upload::{ContentSource, EntrySink};

/// Holes are read like data, and a pod makes petabytes of them at once. So the size of a volume's files may exceed
/// this only by a multiple of what they take on the disk.
const MAX_HOLE_BYTES: u64 = 1 << 40;
const MAX_SPARSENESS: u64 = 100;

/// The versions that a snapshot has, as eight bytes for each entry.
#[derive(Default)]
pub(super) struct SavedVersions(Vec<u64>);

impl SavedVersions {
    pub(super) fn contains(&self, path: &Path, version: FileVersion) -> bool {
        self.0.binary_search(&fingerprint(path, version)).is_ok()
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
    let mut pass = TreePass {
        start: PassStart::after_sync(&root)?,
        secret,
        sink,
        versions: Vec::new(),
        sizes: SizeCheck::default(),
    };
    pass.add(root, name, Path::new(""))?;
    pass.versions.sort_unstable();
    Ok(SavedVersions(pass.versions))
}

struct TreePass<'a> {
    start: PassStart,
    secret: u64,
    sink: &'a mut EntrySink,
    versions: Vec<u64>,
    sizes: SizeCheck,
}

impl TreePass<'_> {
    fn add(&mut self, entry: TreeEntry, name: &OsStr, path: &Path) -> Result<()> {
        let version = self.start.version(&entry.metadata);
        self.versions.extend(version.map(|version| fingerprint(path, version)));
        let mark =
            if version.is_some() { ChangeMark::Settled { secret: self.secret } } else { ChangeMark::Recent };
        let node = nodes::from_entry(&entry, name, mark).map_err(at(path))?;
        if !entry.metadata.is_dir() {
            self.sizes.add(&entry, path)?;
            let content = entry.metadata.is_file().then_some(ContentSource::Volume(entry));
            return self.sink.add(path, node, content);
        }
        check_depth(path.iter().count())?;
        self.sink.add(path, node, None)?;
        for name in entry.list().map_err(at(path))? {
            let path = path.join(&name);
            if let Some(child) = entry.find_child(&name).map_err(at(&path))? {
                self.add(child, &name, &path)?;
            }
        }
        Ok(())
    }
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
