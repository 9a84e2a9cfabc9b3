//! Converts between the entries of a volume and the nodes of restic's trees.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustic_core::jiff::Timestamp;
use rustic_core::repofile::{Metadata, Node, NodeType};
use rustix::fs::{FileType, RawMode};
use xebec_file_tree::{TreeEntry, read_attributes};
use xebec_json::json;
use xebec_node_rpc::v1::{ExtendedAttribute, FileAttributes};

/// The years 1 to 8999. A file can have any time, but restic's JSON cannot.
const SECONDS: std::ops::RangeInclusive<i64> = -62_135_596_800..=221_845_391_999;
const NANOSECONDS: u64 = 1_000_000_000;
const PERMISSIONS: u32 = 0o777;
/// The set-user-ID, set-group-ID and sticky bits, each with its place in a mode of Go.
const SPECIAL_BITS: [(u32, u32); 3] = [(0o4000, 1 << 23), (0o2000, 1 << 22), (0o1000, 1 << 20)];
const GO_FOLDER: u32 = 1 << 31;
const GO_LINK: u32 = 1 << 27;
const GO_DEVICE: u32 = 1 << 26;
const GO_FIFO: u32 = 1 << 25;
const GO_SOCKET: u32 = 1 << 24;
const GO_CHARACTER: u32 = 1 << 21;

/// How a later backup tells whether it may take over a file's content. No restore sets a change time.
#[derive(Clone, Copy)]
pub(super) enum ChangeMark {
    /// By its change time. rustic does not compare inodes, so the inode is added to the nanoseconds.
    ///
    /// No file may have the same bytes as the list of a folder, because rustic would store only one of them. The secret
    /// is added too, so that a pod cannot predict a list.
    Settled { secret: u64 },
    /// It never may. The file has changed so lately that it can change again without a new time.
    Recent,
}

pub(super) fn from_entry(entry: &TreeEntry, name: &OsStr, mark: ChangeMark) -> io::Result<Node> {
    let found = &entry.metadata;
    let device = found.rdev();
    let (node_type, type_bits) = match FileType::from_raw_mode(found.mode()) {
        FileType::Directory => (NodeType::Dir, GO_FOLDER),
        FileType::Symlink => {
            (NodeType::from_link(Path::new(OsStr::from_bytes(&entry.link_target()?))), GO_LINK)
        }
        FileType::BlockDevice => (NodeType::Dev { device }, GO_DEVICE),
        FileType::CharacterDevice => (NodeType::Chardev { device }, GO_DEVICE | GO_CHARACTER),
        FileType::Fifo => (NodeType::Fifo, GO_FIFO),
        FileType::Socket => (NodeType::Socket, GO_SOCKET),
        FileType::RegularFile | FileType::Unknown => (NodeType::File, 0),
    };
    let special_bits: u32 =
        SPECIAL_BITS.iter().filter(|(bit, _)| found.mode() & bit != 0).map(|(_, go)| go).sum();
    let modified_at = to_time(found.mtime(), found.mtime_nsec().unsigned_abs());
    let changed_at = match mark {
        ChangeMark::Settled { secret } => to_time(
            found.ctime(),
            found.ctime_nsec().unsigned_abs().wrapping_add(found.ino()).wrapping_add(secret),
        ),
        ChangeMark::Recent => Timestamp::now(),
    };
    let mut metadata = Metadata {
        mode: Some(type_bits | special_bits | found.mode() & PERMISSIONS),
        mtime: Some(modified_at),
        atime: Some(modified_at),
        ctime: Some(changed_at),
        uid: Some(found.uid()),
        gid: Some(found.gid()),
        ..Metadata::default()
    };
    if found.is_file() {
        metadata.size = found.size();
        metadata.links = found.nlink();
    }
    // The number of a loop device varies, and would make each tree a new one.
    if metadata.links > 1 {
        metadata.device_id = found.dev();
        metadata.inode = found.ino();
    }
    for ExtendedAttribute { name, value } in read_attributes(entry)?.xattrs {
        let name = str::from_utf8(&name)
            .map_err(|_| io::Error::other("the name of an extended attribute is not UTF-8"))?;
        // rustic does not export the type. Unchecked keys: restic's format.
        metadata.extended_attributes.push(xebec_json::from_value(&json!({"name": name, "value": null}))?);
        metadata.extended_attributes.last_mut().expect("it was just added").value = Some(value.into());
    }
    Ok(Node::new_node(name, node_type, metadata))
}

/// The folder above a backup's root.
pub(super) fn plain_folder(name: &OsStr) -> Node {
    let time = Some(Timestamp::UNIX_EPOCH);
    let metadata = Metadata {
        mode: Some(GO_FOLDER | 0o755),
        mtime: time,
        atime: time,
        ctime: time,
        ..Metadata::default()
    };
    Node::new_node(name, NodeType::Dir, metadata)
}

pub(super) fn to_attributes(node: &Node) -> FileAttributes {
    let file_type = match node.node_type {
        NodeType::File => FileType::RegularFile,
        NodeType::Dir => FileType::Directory,
        NodeType::Symlink { .. } => FileType::Symlink,
        NodeType::Dev { .. } => FileType::BlockDevice,
        NodeType::Chardev { .. } => FileType::CharacterDevice,
        NodeType::Fifo => FileType::Fifo,
        NodeType::Socket => FileType::Socket,
    };
    let go_mode = node.meta.mode.unwrap_or_default();
    let special_bits: RawMode =
        SPECIAL_BITS.iter().filter(|(_, go)| go_mode & go != 0).map(|(bit, _)| bit).sum();
    let nanoseconds = node.meta.mtime.unwrap_or_default().as_nanosecond();
    let xattrs = node.meta.extended_attributes.iter().map(|xattr| ExtendedAttribute {
        name: xattr.name.clone().into(),
        value: xattr.value.clone().unwrap_or_default().into(),
    });
    FileAttributes {
        mode: file_type.as_raw_mode() | special_bits | go_mode & PERMISSIONS,
        uid: node.meta.uid.unwrap_or_default(),
        gid: node.meta.gid.unwrap_or_default(),
        mtime_seconds: nanoseconds.div_euclid(NANOSECONDS.into()) as i64,
        mtime_nanoseconds: nanoseconds.rem_euclid(NANOSECONDS.into()) as u32,
        xattrs: xattrs.collect(),
    }
}

fn to_time(seconds: i64, nanoseconds: u64) -> Timestamp {
    let seconds = seconds.clamp(*SECONDS.start(), *SECONDS.end());
    let total = i128::from(seconds) * i128::from(NANOSECONDS) + i128::from(nanoseconds % NANOSECONDS);
    Timestamp::from_nanosecond(total).expect("it is within the years that a timestamp has")
}
