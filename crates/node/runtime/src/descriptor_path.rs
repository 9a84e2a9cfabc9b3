//! Names an open file for the calls that take only a path.

use std::os::fd::AsRawFd;
use std::path::PathBuf;

/// The path of an open file or folder. It leads there even if the original name was replaced since.
pub(crate) fn descriptor_path(file: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}
