//! The pushed archives that a node keeps, so that the leader can copy them to nodes that have missed them.
//!
//! ```text
//! images/pushed/NUMBER-SHA256         an archive whose images were imported
//! images/pushed/NUMBER-SHA256.names   the names of those images, one in each line
//! images/pushed/.tmp*                 an archive that is arriving
//! ```

use std::fs;
use std::io;
use std::path::PathBuf;

use tempfile::NamedTempFile;
use xebec_rpc::v1::ArchiveId;

const NAMES: &str = "names";

#[derive(Clone)]
pub(super) struct KeptArchives {
    folder: PathBuf,
}

impl KeptArchives {
    /// Removes what a killed agent has left.
    pub(super) fn open(folder: PathBuf) -> Self {
        for path in fs::read_dir(&folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
            let archive = path.with_extension("");
            let is_whole = archive.exists() && archive.with_extension(NAMES).exists();
            if !is_whole && let Err(error) = fs::remove_file(&path) {
                tracing::warn!(path = %path.display(), %error, "cannot remove a part of a pushed archive");
            }
        }
        Self { folder }
    }

    pub(super) fn create_temporary(&self) -> io::Result<NamedTempFile> {
        fs::create_dir_all(&self.folder)?;
        NamedTempFile::new_in(&self.folder)
    }

    /// The archive must be synced.
    pub(super) fn keep(&self, id: &ArchiveId, archive: NamedTempFile, names: &[String]) -> io::Result<()> {
        let path = self.path(id)?;
        xebec_files::write_durably(&path.with_extension(NAMES), names.join("\n").as_bytes())?;
        archive.persist(path)?;
        Ok(())
    }

    pub(super) fn list(&self) -> Vec<ArchiveId> {
        let names = fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.file_name());
        names.filter_map(|name| parse_id(name.to_str()?)).collect()
    }

    /// The images that this node has from pushes after the one with this number.
    pub(super) fn names_after(&self, number: u64) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for id in self.list().iter().filter(|id| id.number > number) {
            names
                .extend(fs::read_to_string(self.path(id)?.with_extension(NAMES))?.lines().map(str::to_owned));
        }
        Ok(names)
    }

    pub(super) fn remove(&self, id: &ArchiveId) -> io::Result<()> {
        let path = self.path(id)?;
        fs::remove_file(&path)?;
        fs::remove_file(path.with_extension(NAMES))
    }

    pub(super) fn path(&self, id: &ArchiveId) -> io::Result<PathBuf> {
        let name = format!("{}-{}", id.number, id.sha256);
        match parse_id(&name) {
            Some(_) => Ok(self.folder.join(name)),
            None => {
                Err(io::Error::new(io::ErrorKind::InvalidInput, "sha256: expected 64 hexadecimal digits"))
            }
        }
    }
}

fn parse_id(file_name: &str) -> Option<ArchiveId> {
    let (number, sha256) = file_name.split_once('-')?;
    let is_hash = sha256.len() == 64 && sha256.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then_some(ArchiveId { number: number.parse().ok()?, sha256: sha256.to_owned() })
}
