//! Tells which kernel the host runs.

use nix::sys::utsname::uname;

/// What `uname -r` prints, such as `6.1.0-18-amd64`.
pub(crate) fn kernel_release() -> String {
    uname().map(|names| names.release().to_string_lossy().into_owned()).unwrap_or_default()
}
