//! Reads and sets the owner, mode, time and extended attributes of an entry.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, XattrFlags};
use rustix::io::Errno;
use xebec_node_rpc::v1::{ExtendedAttribute, FileAttributes};

use crate::entry::TreeEntry;

/// The kernel's limit for the value of an extended attribute, and for the list of their names.
const MAX_XATTR_BYTES: usize = 64 << 10;
/// Most files have few names, or none.
const USUAL_LIST_BYTES: usize = 128;
/// The label belongs to the host, which gives each volume that of its pod.
const SELINUX_LABEL: &[u8] = b"security.selinux";

/// The owner and the mode are those of the moment at which the entry was opened.
pub fn read(entry: &TreeEntry) -> io::Result<FileAttributes> {
    let mut xattrs = Vec::new();
    for name in xattr_names(entry)? {
        let mut value = vec![0; MAX_XATTR_BYTES];
        match rustix::fs::getxattr(entry.path(), OsStr::from_bytes(&name), &mut value[..]) {
            Ok(length) => {
                xattrs.push(ExtendedAttribute { name: name.into(), value: value[..length].to_vec().into() });
            }
            Err(Errno::NODATA) => {}
            Err(error) => return Err(error.into()),
        }
    }
    let metadata = &entry.metadata;
    Ok(FileAttributes {
        mode: metadata.mode(),
        uid: metadata.uid(),
        gid: metadata.gid(),
        mtime_seconds: metadata.mtime(),
        mtime_nanoseconds: metadata.mtime_nsec().try_into().unwrap_or_default(),
        xattrs,
    })
}

/// The order matters: a change of owner clears the set-ID bits and the capabilities, and an ACL changes the mode.
pub(crate) fn apply(entry: &TreeEntry, attributes: &FileAttributes) -> io::Result<()> {
    let path = entry.path();
    chown(&path, Some(attributes.uid), Some(attributes.gid))?;
    // They are from an earlier pass, or inherited from the folder's default ACL.
    for name in xattr_names(entry)? {
        if attributes.xattrs.iter().all(|wanted| wanted.name != name) {
            rustix::fs::removexattr(&path, OsStr::from_bytes(&name))?;
        }
    }
    for ExtendedAttribute { name, value } in &attributes.xattrs {
        let name = OsStr::from_bytes(name);
        rustix::fs::setxattr(&path, name, value, XattrFlags::empty()).map_err(|error| {
            io::Error::new(error.kind(), format!("cannot set the extended attribute {name:?}: {error}"))
        })?;
    }
    if !entry.metadata.is_symlink() {
        fs::set_permissions(&path, Permissions::from_mode(attributes.mode & 0o7777))?;
    }
    let time = Timespec { tv_sec: attributes.mtime_seconds, tv_nsec: attributes.mtime_nanoseconds.into() };
    let times = Timestamps { last_access: time, last_modification: time };
    Ok(rustix::fs::utimensat(CWD, &path, &times, AtFlags::empty())?)
}

fn xattr_names(entry: &TreeEntry) -> io::Result<Vec<Vec<u8>>> {
    let mut list = vec![0_u8; USUAL_LIST_BYTES];
    let length = loop {
        match rustix::fs::listxattr(entry.path(), &mut list[..]) {
            Err(Errno::RANGE) if list.len() < MAX_XATTR_BYTES => list.resize(MAX_XATTR_BYTES, 0),
            Err(Errno::NOTSUP) => break 0,
            length => break length?,
        }
    };
    let names = list[..length].split(|byte| *byte == 0);
    Ok(names.filter(|name| !name.is_empty() && *name != SELINUX_LABEL).map(<[u8]>::to_vec).collect())
}
