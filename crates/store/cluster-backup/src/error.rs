//! Errors of reading, writing and staging a backup.

use std::io;

use xebec_state::SnapshotError;

/// Why a backup cannot be used. The caller adds the name of the file or folder.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The operating system refused.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file is something else.
    #[error("not a backup: name a file that `xctl cluster backup` wrote")]
    NotABackup,
    /// The content is incomplete or was changed.
    #[error("the backup is cut off or damaged ({0}): use another copy or an earlier backup")]
    Damaged(String),
    /// The backup has a format that this version does not know.
    #[error("a newer version of Xebec wrote this backup: upgrade Xebec on this host")]
    Newer,
    /// The file is intact, and the passphrase does not open it.
    #[error("wrong passphrase: use the one with which this backup was taken")]
    WrongPassphrase,
    /// The data folder has an entry of this name.
    #[error(
        "the folder contains {0:?}, and a restore never overwrites data: stop the master and move the \
         folder aside, or name an empty folder"
    )]
    FolderInUse(String),
    /// Another process stages a backup in the data folder.
    #[error("another restore writes to this folder: wait until it ends")]
    Locked,
    /// The data folder has only a part of a backup.
    #[error("a restore into this folder did not finish: run `xctl cluster restore` again")]
    Interrupted,
}

impl From<SnapshotError> for BackupError {
    fn from(error: SnapshotError) -> Self {
        match error {
            SnapshotError::Newer { .. } => Self::Newer,
            other => Self::Damaged(other.to_string()),
        }
    }
}
