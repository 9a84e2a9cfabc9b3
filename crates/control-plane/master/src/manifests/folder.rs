//! Reads a folder of manifests with its subfolders, in the order of the names. A file is parsed once for each change.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use tokio::time::Instant;
use walkdir::os::unix::MetadataExt as _;
use walkdir::{DirEntry, Metadata, WalkDir};
use xebec_apimachinery::error::ApiError;
use xebec_kinds::manifest::{ParsedManifest, is_manifest};

use super::restore_streak::RestoreStreak;

const MAX_FILE_MIB: u64 = 32;

pub(super) struct ManifestFolder {
    path: PathBuf,
    files: BTreeMap<PathBuf, ManifestFile>,
    unreadable: Vec<String>,
}

#[derive(Default)]
struct ManifestFile {
    version: FileVersion,
    is_read: bool,
    documents: Vec<ManifestDocument>,
    problems: Vec<String>,
}

/// The inode, the size and the time of the last change, which no tool can set back.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct FileVersion {
    inode: u64,
    bytes: u64,
    changed_seconds: i64,
    changed_nanos: i64,
}

/// One object of a file.
pub(super) struct ManifestDocument {
    pub(super) position: String,
    pub(super) modified: Timestamp,
    pub(super) api_version: String,
    pub(super) kind: String,
    pub(super) namespace: String,
    pub(super) name: String,
    /// A decoded object would take many times the memory.
    pub(super) json: Vec<u8>,
    /// The revision at which the stored object needed no change.
    pub(super) settled_at: Option<u64>,
    /// The master whose newer file counted at that revision.
    pub(super) overruled_by: Option<String>,
    pub(super) failure: Option<ApplyFailure>,
    pub(super) restores: RestoreStreak,
}

pub(super) struct ApplyFailure {
    pub(super) since: Instant,
    pub(super) retry_at: Instant,
    pub(super) error: ApiError,
}

impl ManifestDocument {
    fn identity(&self) -> [&str; 3] {
        [&self.kind, &self.namespace, &self.name]
    }
}

impl ManifestFolder {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, files: BTreeMap::new(), unreadable: Vec::new() }
    }

    /// Reads the files that have changed and then stayed the same between two calls. Half of an object may be
    /// valid, and applying it would remove the other half.
    pub(super) fn refresh(mut self) -> Self {
        let mut known = std::mem::take(&mut self.files);
        self.unreadable.clear();
        let is_visible =
            |entry: &DirEntry| entry.depth() == 0 || !entry.file_name().as_encoded_bytes().starts_with(b".");
        for entry in WalkDir::new(&self.path).follow_links(true).into_iter().filter_entry(is_visible) {
            match entry.and_then(|entry| Ok((entry.metadata()?, entry.into_path()))) {
                Ok((found, path))
                    if found.is_file()
                        && is_manifest(&path)
                        && !path.with_added_extension("skip").exists() =>
                {
                    let mut file = known.remove(&path).unwrap_or_default();
                    if file.version != version_of(&found) {
                        file.version = version_of(&found);
                        file.is_read = false;
                    } else if !file.is_read
                        && let Err(error) = file.read(&path, &found)
                    {
                        self.unreadable.push(format!("{}: {error}", path.display()));
                    }
                    self.files.insert(path, file);
                }
                Ok(_) => {}
                Err(error) => self.unreadable.push(format!("manifests_dir: {error}")),
            }
        }
        self
    }

    pub(super) fn documents(&mut self) -> Vec<&mut ManifestDocument> {
        self.files.values_mut().flat_map(|file| &mut file.documents).collect()
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = &String> {
        self.files.values().flat_map(|file| &file.problems).chain(&self.unreadable)
    }
}

fn version_of(file: &Metadata) -> FileVersion {
    FileVersion {
        inode: file.ino(),
        bytes: file.len(),
        changed_seconds: file.ctime(),
        changed_nanos: file.ctime_nsec(),
    }
}

impl ManifestFile {
    fn read(&mut self, path: &Path, found: &Metadata) -> io::Result<()> {
        if found.len() > MAX_FILE_MIB << 20 {
            return Err(io::Error::other(format!("the file is larger than {MAX_FILE_MIB} MiB: split it")));
        }
        let text = xebec_files::text_file::decode(fs::read(path)?).map_err(io::Error::other)?;
        if version_of(&walkdir::metadata(path)?) != self.version {
            return Ok(());
        }
        let modified = Timestamp::try_from(found.modified()?).map_err(io::Error::other)?;
        // A time from a wrong clock would win over every later change.
        let modified =
            modified.min(Timestamp::new(found.ctime(), found.ctime_nsec() as i32).unwrap_or(modified));
        let parsed = ParsedManifest::parse(&path.display().to_string(), &text);
        for warning in parsed.warnings {
            tracing::warn!(warning, "a manifest may have a mistake");
        }
        let mut earlier = std::mem::take(&mut self.documents);
        self.problems.clear();
        for document in parsed.objects {
            match document {
                Ok((position, object)) => self.documents.push(ManifestDocument {
                    position: position.to_string(),
                    modified,
                    api_version: object.api_version().into(),
                    kind: object.kind().into(),
                    namespace: object.namespace().into(),
                    name: object.name().into(),
                    json: object.to_json(),
                    settled_at: None,
                    overruled_by: None,
                    failure: None,
                    restores: RestoreStreak::default(),
                }),
                Err((position, problem)) => self.problems.push(format!("{position}: {problem}")),
            }
        }
        // A document with a typing error keeps its last good version.
        if !self.problems.is_empty() {
            let current = BTreeSet::from_iter(self.documents.iter().map(ManifestDocument::identity));
            earlier.retain(|document| !current.contains(&document.identity()));
            self.documents.extend(earlier);
        }
        self.is_read = true;
        Ok(())
    }
}
