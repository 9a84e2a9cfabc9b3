//! Protects this executable from its containers.
//!
//! The first process of a container is initially this executable, and an image can use
//! `/proc/self/exe` as its command. Both would allow a container that runs as root to overwrite the
//! file on the host (CVE-2019-5736). The shim and its child processes therefore run from a detached
//! read-only mount of the executable.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::OnceLock;

use crate::descriptor_path::descriptor_path;
use crate::mount_api::read_only_clone;

/// The path by which a child of this process runs the sealed executable.
pub(crate) fn sealed_executable() -> io::Result<PathBuf> {
    static SEALED: OnceLock<File> = OnceLock::new();
    if let Some(file) = SEALED.get() {
        return Ok(descriptor_path(file));
    }
    // Once the mount's own descriptor is closed, nobody can make it writable again.
    let mount = read_only_clone(c"/proc/self/exe")?;
    let file = File::open(descriptor_path(&mount))?;
    Ok(descriptor_path(SEALED.get_or_init(|| file)))
}
