//! Tells an interrupted first start from a master that has lost `meta.json`. Both have data and no identity.
//!
//! A first start marks the folder before it writes anything else, and removes the mark before it votes or
//! serves. So the data of a marked folder was never used. Any other data may be all that is left of a cluster.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use xebec_raft::DATA_KEY_FILE;

use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::write_private;

/// What a first start moves aside. It replaces the files of [`KEYS`].
const DATABASES: [&str; 3] = ["log", "state", DATA_KEY_FILE];
const KEYS: [&str; 2] = ["pki", "admin.kubeconfig"];

/// How a master without an identity gets one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FirstStart {
    Founding,
    Joining,
}

impl FirstStart {
    const ALL: [Self; 2] = [Self::Founding, Self::Joining];

    /// Inspects a folder without an identity, and changes nothing. `None` if it is unused.
    ///
    /// # Errors
    /// [`MasterError::LostIdentity`] if it has data that no interrupted first start has left.
    pub(super) fn find_interrupted(config: &MasterConfig) -> Result<Option<Self>, MasterError> {
        let dir = &config.data_dir;
        if let Some(interrupted) = Self::ALL.into_iter().find(|start| start.mark(dir).exists()) {
            return Ok(Some(interrupted));
        }
        for found in DATABASES.into_iter().chain(KEYS) {
            if holds_data(&dir.join(found))? {
                return Err(MasterError::LostIdentity {
                    found,
                    name: config.name.clone(),
                    data_dir: dir.clone(),
                });
            }
        }
        Ok(None)
    }

    pub(super) fn is_marked(dir: &Path) -> bool {
        Self::ALL.iter().any(|start| start.mark(dir).exists())
    }

    /// Marks the folder, and moves aside the databases of an interrupted first start.
    pub(super) fn begin(self, dir: &Path) -> Result<(), MasterError> {
        write_private(&self.mark(dir), b"")?;
        Self::ALL.into_iter().filter(|other| *other != self).try_for_each(|other| other.remove_mark(dir))?;
        // Not the process ID, which is always the same in a container.
        let suffix = rand::random::<u32>();
        for name in DATABASES {
            let path = dir.join(name);
            let aside = dir.join(format!("{name}.aside-{suffix:08x}"));
            if holds_data(&path)? {
                tracing::warn!(aside = %aside.display(), "moving aside data of an interrupted first start");
                fs::rename(&path, &aside).map_err(|source| MasterError::Io { path, source })?;
            }
        }
        Ok(())
    }

    /// Removes the mark of a folder that has its identity.
    pub(super) fn finish(dir: &Path) -> Result<(), MasterError> {
        Self::ALL.into_iter().try_for_each(|start| start.remove_mark(dir))
    }

    fn remove_mark(self, dir: &Path) -> Result<(), MasterError> {
        let path = self.mark(dir);
        if !path.exists() {
            return Ok(());
        }
        let removed = fs::remove_file(&path).and_then(|()| xebec_files::sync_folder(dir));
        removed.map_err(|source| MasterError::Io { path, source })
    }

    fn mark(self, dir: &Path) -> PathBuf {
        dir.join(match self {
            Self::Founding => "founding",
            Self::Joining => "joining",
        })
    }
}

/// A folder may be the mount point of a new disk.
fn holds_data(path: &Path) -> Result<bool, MasterError> {
    match fs::read_dir(path) {
        Ok(mut entries) => {
            Ok(entries.any(|entry| !entry.is_ok_and(|entry| entry.file_name() == "lost+found")))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) if error.kind() == io::ErrorKind::NotADirectory => Ok(true),
        Err(source) => Err(MasterError::Io { path: path.to_owned(), source }),
    }
}
