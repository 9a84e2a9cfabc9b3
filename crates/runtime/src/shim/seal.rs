//! Protects this executable from its containers.
//!
//! The first process of a container is initially this executable, and an image can use
//! `/proc/self/exe` as its command. Both would allow a container that runs as root to overwrite the
//! file on the host (CVE-2019-5736). The shim and its child processes therefore run from a detached
//! read-only mount of the executable.

use std::convert::Infallible;
use std::ffi::{CString, OsStr};
use std::io;

use crate::image::c_string;
use crate::mount_api::read_only_clone;
use crate::tree_walk::descriptor_path;

/// The argument that marks the sealed process.
pub(super) const FLAG: &str = "--sealed";

/// Replaces this process by the sealed executable. Returns only if that fails.
pub(super) fn run_sealed(dir: &OsStr) -> io::Result<Infallible> {
    let sealed = read_only_clone(c"/proc/self/exe")?;
    let path = c_string(descriptor_path(&sealed).as_os_str())?;
    let words = ["xebec".as_ref(), "shim".as_ref(), "--dir".as_ref(), dir, FLAG.as_ref()];
    let words = words.into_iter().map(c_string).collect::<io::Result<Vec<CString>>>()?;
    Ok(nix::unistd::execv(&path, &words)?)
}
