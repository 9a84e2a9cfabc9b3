//! The device rules of a container. The last matching rule applies.
//!
//! On cgroup v1, libcontainer writes them to the devices controller. On v2, they are compiled to a
//! BPF program (see [`super::device_filter`]).

use std::fs::Metadata;
use std::os::unix::fs::{FileTypeExt, MetadataExt};

use serde::Serialize;

/// A rule in the format of the OCI runtime configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct DeviceRule {
    pub(super) allow: bool,
    #[serde(rename = "type")]
    pub(super) kind: DeviceKind,
    /// `None` matches every number, here and below.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) major: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) minor: Option<i32>,
    /// Letters of `rwm`: read, write, mknod.
    pub(super) access: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) enum DeviceKind {
    /// Every device, regardless of the other fields.
    #[serde(rename = "a")]
    All,
    #[serde(rename = "b")]
    Block,
    #[serde(rename = "c")]
    Character,
}

/// The devices of every container: null, zero, full, random, urandom, tty, console, ptmx, pts, and
/// tun.
const STANDARD_DEVICES: [(i32, Option<i32>); 10] = [
    (1, Some(3)),
    (1, Some(5)),
    (1, Some(7)),
    (1, Some(8)),
    (1, Some(9)),
    (5, Some(0)),
    (5, Some(1)),
    (5, Some(2)),
    (136, None),
    (10, Some(200)),
];

/// The rules for a privileged or an unprivileged container, as in runc.
pub(super) fn rules(privileged: bool) -> Vec<DeviceRule> {
    let rule = |allow, kind, access| DeviceRule { allow, kind, major: None, minor: None, access };
    if privileged {
        return vec![rule(true, DeviceKind::All, "rwm")];
    }
    let mut rules = vec![
        rule(false, DeviceKind::All, "rwm"),
        // Creating a device file is harmless without access to it, and archives can contain device
        // files.
        rule(true, DeviceKind::Character, "m"),
        rule(true, DeviceKind::Block, "m"),
    ];
    rules.extend(STANDARD_DEVICES.map(|(major, minor)| DeviceRule {
        major: Some(major),
        minor,
        ..rule(true, DeviceKind::Character, "rwm")
    }));
    rules
}

/// Allows the device of a device file.
pub(super) fn rule_for(file: &Metadata, read_only: bool) -> DeviceRule {
    DeviceRule {
        allow: true,
        kind: if file.file_type().is_block_device() { DeviceKind::Block } else { DeviceKind::Character },
        major: Some(libc::major(file.rdev()) as i32),
        minor: Some(libc::minor(file.rdev()) as i32),
        access: if read_only { "r" } else { "rw" },
    }
}
