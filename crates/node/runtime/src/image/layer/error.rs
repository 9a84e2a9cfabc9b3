//! What can be wrong with the content of a layer. Failures of the disk are plain I/O errors.

use std::io;

use super::layer_dir::{MAX_DEPTH, MAX_PATH_BYTES};
use super::tar_reader::MAX_HEADER_BYTES;

#[derive(Debug, thiserror::Error)]
pub(super) enum LayerError {
    #[error("the tar archive is truncated")]
    Truncated,
    #[error("the archive goes on after its end: unpack all its parts, and make one archive of them")]
    DataAfterEnd,
    #[error("a tar header has an invalid {0}")]
    InvalidHeader(&'static str),
    #[error("a tar header is longer than {} MiB", MAX_HEADER_BYTES >> 20)]
    HeaderTooLong,
    #[error("the path has more than {MAX_PATH_BYTES} bytes or {MAX_DEPTH} levels")]
    PathTooLong,
    #[error("the layer has more than {0} files and folders")]
    TooManyFiles(u64),
    #[error("a whiteout must name an entry of its directory")]
    InvalidWhiteout,
    #[error("a device file cannot be imported: leave it out with tar's --exclude")]
    DeviceInVolume,
    #[error("zstd: {0}")]
    Zstd(&'static str),
    #[error("the pull was canceled")]
    Canceled,
}

impl From<LayerError> for io::Error {
    fn from(error: LayerError) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}
