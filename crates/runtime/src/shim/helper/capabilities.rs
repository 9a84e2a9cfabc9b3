//! Computes the capabilities of a container: Docker's default set, plus and minus those that the
//! pod adds and drops, limited to those of this host.

use crate::ContainerSecurity;

/// All capabilities, indexed by their number.
const NAMES: [&str; 41] = [
    "CHOWN",
    "DAC_OVERRIDE",
    "DAC_READ_SEARCH",
    "FOWNER",
    "FSETID",
    "KILL",
    "SETGID",
    "SETUID",
    "SETPCAP",
    "LINUX_IMMUTABLE",
    "NET_BIND_SERVICE",
    "NET_BROADCAST",
    "NET_ADMIN",
    "NET_RAW",
    "IPC_LOCK",
    "IPC_OWNER",
    "SYS_MODULE",
    "SYS_RAWIO",
    "SYS_CHROOT",
    "SYS_PTRACE",
    "SYS_PACCT",
    "SYS_ADMIN",
    "SYS_BOOT",
    "SYS_NICE",
    "SYS_RESOURCE",
    "SYS_TIME",
    "SYS_TTY_CONFIG",
    "MKNOD",
    "LEASE",
    "AUDIT_WRITE",
    "AUDIT_CONTROL",
    "SETFCAP",
    "MAC_OVERRIDE",
    "MAC_ADMIN",
    "SYSLOG",
    "WAKE_ALARM",
    "BLOCK_SUSPEND",
    "AUDIT_READ",
    "PERFMON",
    "BPF",
    "CHECKPOINT_RESTORE",
];

/// The default set.
const DEFAULT: [&str; 14] = [
    "CHOWN",
    "DAC_OVERRIDE",
    "FSETID",
    "FOWNER",
    "MKNOD",
    "NET_RAW",
    "SETGID",
    "SETUID",
    "SETFCAP",
    "SETPCAP",
    "NET_BIND_SERVICE",
    "SYS_CHROOT",
    "KILL",
    "AUDIT_WRITE",
];

/// The capabilities of a container.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct GrantedCapabilities {
    /// The granted ones with the prefix `CAP_`, sorted by number.
    pub(super) names: Vec<String>,
    pub(super) missing: Vec<&'static str>,
}

/// Computes the capabilities. `available` is the bounding set of this process. If access to host
/// devices cannot be restricted (`devices_restricted` is false), MKNOD is withheld, since it would
/// give access to all devices.
pub(super) fn grant(
    security: &ContainerSecurity,
    mut available: u64,
    devices_restricted: bool,
) -> Result<GrantedCapabilities, String> {
    let mut wanted = if security.privileged { all() } else { mask(&DEFAULT) };
    if !devices_restricted && !security.privileged {
        wanted &= !mask(&["MKNOD"]);
        available &= !mask(&["MKNOD"]);
    }
    let mut added = 0;
    for name in &security.add_capabilities {
        added |= parse(name)?;
    }
    wanted |= added;
    // Explicitly added capabilities are kept even if ALL is dropped.
    for name in &security.drop_capabilities {
        let dropped = parse(name)?;
        wanted &= if dropped == all() { added } else { !dropped };
    }
    let pick = |bits: u64| NAMES.iter().enumerate().filter(move |(bit, _)| bits & (1 << bit) != 0);
    Ok(GrantedCapabilities {
        names: pick(wanted & available).map(|(_, name)| format!("CAP_{name}")).collect(),
        missing: pick(wanted & !available).map(|(_, name)| *name).collect(),
    })
}

fn all() -> u64 {
    (1 << NAMES.len()) - 1
}

fn mask(names: &[&str]) -> u64 {
    NAMES.iter().enumerate().filter(|(_, name)| names.contains(name)).map(|(bit, _)| 1 << bit).sum()
}

fn parse(name: &str) -> Result<u64, String> {
    let upper = name.to_ascii_uppercase();
    let bare = upper.strip_prefix("CAP_").unwrap_or(&upper);
    if bare == "ALL" {
        return Ok(all());
    }
    match mask(&[bare]) {
        0 => Err(format!("unknown capability {name:?}")),
        bit => Ok(bit),
    }
}

/// The bounding set of this process.
pub(super) fn available() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let bounding = status.lines().find_map(|line| line.strip_prefix("CapBnd:"));
    bounding.and_then(|hex| u64::from_str_radix(hex.trim(), 16).ok()).unwrap_or_else(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    impl GrantedCapabilities {
        fn has(&self, name: &str) -> bool {
            self.names.contains(&format!("CAP_{name}"))
        }
    }
    use expect_test::expect;

    #[test]
    fn sets_are_added_dropped_and_bounded() {
        let with = |add: &[&str], drop: &[&str], privileged| ContainerSecurity {
            privileged,
            add_capabilities: add.iter().map(|name| (*name).to_owned()).collect(),
            drop_capabilities: drop.iter().map(|name| (*name).to_owned()).collect(),
            ..ContainerSecurity::default()
        };
        let no_resource = all() & !mask(&["SYS_RESOURCE"]);
        let cases = [
            with(&[], &[], false),
            with(&["NET_ADMIN", "cap_sys_resource"], &["CHOWN"], false),
            with(&["NET_BIND_SERVICE"], &["ALL"], false),
            with(&["NOPE"], &[], false),
        ];
        let show = |security: &ContainerSecurity| match grant(security, no_resource, true) {
            Ok(granted) => format!("{} missing {:?}\n", granted.names.join(" "), granted.missing),
            Err(message) => format!("{message}\n"),
        };
        expect![[r#"
            CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_KILL CAP_SETGID CAP_SETUID CAP_SETPCAP CAP_NET_BIND_SERVICE CAP_NET_RAW CAP_SYS_CHROOT CAP_MKNOD CAP_AUDIT_WRITE CAP_SETFCAP missing []
            CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_KILL CAP_SETGID CAP_SETUID CAP_SETPCAP CAP_NET_BIND_SERVICE CAP_NET_ADMIN CAP_NET_RAW CAP_SYS_CHROOT CAP_MKNOD CAP_AUDIT_WRITE CAP_SETFCAP missing ["SYS_RESOURCE"]
            CAP_NET_BIND_SERVICE missing []
            unknown capability "NOPE"
        "#]]
        .assert_eq(&cases.iter().map(show).collect::<String>());
        let privileged = grant(&with(&[], &[], true), no_resource, false).expect("valid");
        let open = grant(&with(&[], &[], false), all(), false).expect("valid");
        assert!(!open.has("MKNOD") && open.has("CHOWN") && open.missing.is_empty());
        let open = grant(&with(&["MKNOD"], &[], false), all(), false).expect("valid");
        assert!(!open.has("MKNOD") && open.missing == ["MKNOD"]);
        assert_eq!((privileged.names.len(), privileged.missing), (40, vec!["SYS_RESOURCE"]));
    }
}
