//! The mode and the owner of a file from the API. An item's own settings override those of its volume.

use bytes::Bytes;

use super::atomic_writer::VolumeFile;

#[derive(Clone, Copy)]
pub(super) struct FileAccess {
    mode: u32,
    owner: Option<u32>,
}

impl FileAccess {
    pub(super) const DEFAULT: Self = Self { mode: 0o644, owner: None };

    /// Applies the settings of a volume or an item.
    pub(super) fn with(self, mode: Option<i64>, user: Option<i64>) -> Self {
        Self {
            mode: mode.and_then(|mode| u32::try_from(mode).ok()).unwrap_or(self.mode),
            owner: user.and_then(|user| u32::try_from(user).ok()).or(self.owner),
        }
    }

    /// A credential with an owner is for that user alone.
    pub(super) fn for_credential(self, user: Option<i64>) -> Self {
        let access = self.with(None, user);
        if access.owner.is_some() { Self { mode: 0o600, ..access } } else { access }
    }

    pub(super) fn file(self, content: impl Into<Bytes>) -> VolumeFile {
        // The agent is root.
        VolumeFile { bytes: content.into(), mode: self.mode, owner: self.owner.filter(|uid| *uid != 0) }
    }
}
