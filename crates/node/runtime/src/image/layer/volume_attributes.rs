//! Gives an entry of a volume exactly the extended attributes and ACLs that its archive has, or fails.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rustix::fs::{XattrFlags, lremovexattr, lsetxattr};
use rustix::io::Errno;
use xebec_file_tree::{ACL_KINDS, parse_acl};

use super::tar_reader::{EntryKind, TarEntry};

/// Others are those of another system, such as `com.apple.provenance`.
const LINUX_PREFIXES: [&str; 4] = ["user.", "trusted.", "security.", "system.posix_acl_"];
/// The label belongs to the host, which gives each volume that of its pod.
const SELINUX_LABEL: &[u8] = b"security.selinux";
/// An ACL with only the rules for the owner, the group and others repeats the mode.
const MODE_ACL_BYTES: usize = 4 + 3 * 8;

/// `path` leads to the entry, and is not followed if that is a link.
pub(super) fn apply(entry: &TarEntry, path: &Path) -> io::Result<()> {
    if entry.kind != EntryKind::Symlink {
        // They are inherited from the default ACL of its folder.
        for kind in ACL_KINDS {
            match lremovexattr(path, kind.attribute) {
                Ok(()) | Err(Errno::NODATA | Errno::NOTSUP) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
    let takes_user_attributes = matches!(entry.kind, EntryKind::File | EntryKind::Folder);
    for (name, value) in read_attributes(entry)? {
        if name.starts_with(b"user.") && !takes_user_attributes {
            continue;
        }
        let name = OsStr::from_bytes(&name);
        lsetxattr(path, name, &value, XattrFlags::empty()).map_err(|error| {
            let advice = "create the archive without it";
            io::Error::new(error.kind(), format!("cannot set the attribute {name:.200?}: {error}: {advice}"))
        })?;
    }
    Ok(())
}

fn read_attributes(entry: &TarEntry) -> io::Result<BTreeMap<Vec<u8>, Vec<u8>>> {
    let mut attributes =
        BTreeMap::from_iter(entry.records.xattrs().map(|(name, value)| (unescape(name), value.to_vec())));
    attributes.retain(|name, _| {
        name != SELINUX_LABEL && LINUX_PREFIXES.iter().any(|prefix| name.starts_with(prefix.as_bytes()))
    });
    for kind in ACL_KINDS {
        // The attribute has numbers where the text may have names.
        if !attributes.contains_key(kind.attribute.as_bytes())
            && let Some(text) = entry.records.get(kind.record)
        {
            let acl = parse_acl(&String::from_utf8_lossy(text)).map_err(io::Error::other)?;
            attributes.insert(kind.attribute.into(), acl);
        }
    }
    let [access, _] = ACL_KINDS;
    attributes.retain(|name, value| name != access.attribute.as_bytes() || value.len() > MODE_ACL_BYTES);
    Ok(attributes)
}

/// GNU tar escapes the two bytes that the key of a record cannot have.
fn unescape(mut name: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    loop {
        let (byte, rest) = match name {
            [b'%', b'2', b'5', rest @ ..] => (b'%', rest),
            [b'%', b'3', b'D', rest @ ..] => (b'=', rest),
            [byte, rest @ ..] => (*byte, rest),
            [] => return bytes,
        };
        bytes.push(byte);
        name = rest;
    }
}
