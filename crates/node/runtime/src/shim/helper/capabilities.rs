//! Computes the capabilities of a container: Docker's default set, plus and minus those that the
//! pod adds and drops, limited to those of this host. Names and their precedence are those of containerd.

use crate::ContainerSecurity;

/// How much of an unknown name is reported.
const MAX_NAME_CHARS: usize = 64;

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
    /// The first name that was ignored.
    pub(super) unknown: Option<String>,
}

/// Computes the capabilities. `available` is the bounding set of this process. If access to host
/// devices cannot be restricted (`devices_restricted` is false), MKNOD is withheld, since it would
/// give access to all devices.
pub(super) fn grant(
    security: &ContainerSecurity,
    mut available: u64,
    devices_restricted: bool,
) -> GrantedCapabilities {
    let added = &security.add_capabilities;
    let dropped = &security.drop_capabilities;
    let has_all = |names: &[String]| names.iter().any(|name| name.eq_ignore_ascii_case("ALL"));
    let mut wanted = match (has_all(added), has_all(dropped)) {
        (_, true) => 0,
        (true, false) => all(),
        (false, false) => mask(&DEFAULT),
    };
    if !devices_restricted && !security.privileged {
        wanted &= !mask(&["MKNOD"]);
        available &= !mask(&["MKNOD"]);
    }
    let mut unknown = None;
    let mut parse = |name: &str| {
        // containerd ignores a name with `CAP_`. Pods written for CRI-O or an earlier release rely on it.
        let upper = name.to_ascii_uppercase();
        let bit = NAMES.iter().position(|known| *known == upper.strip_prefix("CAP_").unwrap_or(&upper));
        if bit.is_none() && !name.eq_ignore_ascii_case("ALL") {
            unknown.get_or_insert_with(|| name.chars().take(MAX_NAME_CHARS).collect::<String>());
        }
        bit.map_or(0, |bit| 1_u64 << bit)
    };
    added.iter().for_each(|name| wanted |= parse(name));
    dropped.iter().for_each(|name| wanted &= !parse(name));
    if security.privileged {
        wanted = all();
    }
    let pick = |bits: u64| NAMES.iter().enumerate().filter(move |(bit, _)| bits & (1 << bit) != 0);
    GrantedCapabilities {
        names: pick(wanted & available).map(|(_, name)| format!("CAP_{name}")).collect(),
        missing: pick(wanted & !available).map(|(_, name)| *name).collect(),
        unknown,
    }
}

fn all() -> u64 {
    (1 << NAMES.len()) - 1
}

fn mask(names: &[&str]) -> u64 {
    NAMES.iter().enumerate().filter(|(_, name)| names.contains(name)).map(|(bit, _)| 1 << bit).sum()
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
            with(&["NET_ADMIN", "sys_resource"], &["CHOWN"], false),
            with(&["NET_BIND_SERVICE"], &["ALL"], false),
            with(&["NOPE", "chown"], &["all", "NEITHER"], false),
            with(&["CAP_SYS_ADMIN", "KILL", "CHOWN"], &["ALL", "cap_kill"], false),
            with(&["ALL", "KILL"], &["ALL"], false),
        ];
        let show = |security: &ContainerSecurity| {
            let GrantedCapabilities { names, missing, unknown } = grant(security, no_resource, true);
            format!(
                "{} missing {missing:?}{}\n",
                names.join(" "),
                unknown.map_or_else(String::new, |name| format!(" unknown {name}"))
            )
        };
        expect![[r#"
            CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_KILL CAP_SETGID CAP_SETUID CAP_SETPCAP CAP_NET_BIND_SERVICE CAP_NET_RAW CAP_SYS_CHROOT CAP_MKNOD CAP_AUDIT_WRITE CAP_SETFCAP missing []
            CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_KILL CAP_SETGID CAP_SETUID CAP_SETPCAP CAP_NET_BIND_SERVICE CAP_NET_ADMIN CAP_NET_RAW CAP_SYS_CHROOT CAP_MKNOD CAP_AUDIT_WRITE CAP_SETFCAP missing ["SYS_RESOURCE"]
            CAP_NET_BIND_SERVICE missing []
            CAP_CHOWN missing [] unknown NOPE
            CAP_CHOWN CAP_SYS_ADMIN missing []
            CAP_KILL missing []
        "#]]
        .assert_eq(&cases.iter().map(show).collect::<String>());
        let privileged = grant(&with(&[], &["ALL"], true), no_resource, false);
        let open = grant(&with(&[], &[], false), all(), false);
        assert!(!open.has("MKNOD") && open.has("CHOWN") && open.missing.is_empty());
        let open = grant(&with(&["MKNOD"], &[], false), all(), false);
        assert!(!open.has("MKNOD") && open.missing == ["MKNOD"]);
        assert_eq!((privileged.names.len(), privileged.missing), (40, vec!["SYS_RESOURCE"]));
    }
}
