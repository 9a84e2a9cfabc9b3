//! The message of a container that waits because the data of its claim is not on the node.

use std::fmt;

use super::{after, word_after};

const FOLDER: &str = "folder ";
const VOLUME: &str = " of PersistentVolume ";

/// A volume's folder that does not have the volume's data.
#[derive(Debug, PartialEq, Eq)]
pub struct MissingData {
    /// The path on the node.
    pub folder: String,
    /// The name of the PersistentVolume.
    pub volume: String,
    /// What the node has found there.
    pub cause: MissingDataCause,
}

/// How a node can tell that the data is missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingDataCause {
    /// The folder has existed before.
    FolderGone,
    /// The folder is empty, and had a disk mounted before.
    DiskUnmounted,
    /// The folder of a formatted local disk has no image.
    ImageGone,
}

impl MissingDataCause {
    fn text(self) -> &'static str {
        match self {
            Self::FolderGone => "is gone: restore it, or create it to start without the data",
            Self::DiskUnmounted => {
                "has lost its disk: mount it, or create a file there to start without the data"
            }
            Self::ImageGone => {
                "has lost its disk.img: restore it, or annotate the volume with xebec.io/formatted=false to start \
                 without the data"
            }
        }
    }
}

impl MissingData {
    /// Reads the message of a waiting container.
    #[must_use]
    pub fn parse(message: &str) -> Option<Self> {
        let causes =
            [MissingDataCause::FolderGone, MissingDataCause::DiskUnmounted, MissingDataCause::ImageGone];
        let cause = causes.into_iter().find(|cause| message.ends_with(cause.text()))?;
        let (folder, _) = after(message, FOLDER)?.split_once(VOLUME)?;
        Some(Self { folder: folder.to_owned(), volume: word_after(message, VOLUME)?.to_owned(), cause })
    }
}

impl fmt::Display for MissingData {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{FOLDER}{}{VOLUME}{:?} {}", self.folder, self.volume, self.cause.text())
    }
}
