//! The sysctls that make the host a router. If the values are already set, /proc/sys may be read-only.

use std::fs;
use std::path::{Path, PathBuf};

const IPV4_SETTINGS: [(&str, &str); 3] =
    [("ip_forward", "1"), ("conf/all/rp_filter", "2"), ("conf/default/rp_filter", "2")];
const IPV6_INTERFACES: &str = "/proc/sys/net/ipv6/conf";

/// Enables forwarding and loose reverse path filtering. Returns a warning for each failure.
pub(super) fn enable(has_ipv6: bool) -> Vec<String> {
    let mut settings =
        Vec::from(IPV4_SETTINGS.map(|(name, value)| (Path::new("/proc/sys/net/ipv4").join(name), value)));
    let ipv6_forwarding = Path::new(IPV6_INTERFACES).join("all/forwarding");
    if has_ipv6 && !has_value(&ipv6_forwarding, "1") {
        // Otherwise a router ignores the advertisements of others, and the host loses its default route.
        settings.extend(advertisement_settings().map(|path| (path, "2")));
        settings.push((ipv6_forwarding, "1"));
    }
    settings.extend(has_ipv6.then(|| (ipv6_switch("lo"), "0")));
    let failures =
        settings.into_iter().filter(|(path, value)| !has_value(path, value)).filter_map(|(path, value)| {
            let error = fs::write(&path, value).err()?;
            Some(format!(
                "cannot set {} to {value}, so pods may not reach other nodes: {error}",
                path.display()
            ))
        });
    failures.collect()
}

pub(super) fn kernel_has_ipv6() -> bool {
    Path::new(IPV6_INTERFACES).exists()
}

pub(super) fn ipv6_switch(interface: &str) -> PathBuf {
    Path::new(IPV6_INTERFACES).join(interface).join("disable_ipv6")
}

/// `accept_ra` of the host's own interfaces that follow advertisements now.
fn advertisement_settings() -> impl Iterator<Item = PathBuf> {
    let is_own = |name: &str| !matches!(name, "all" | "default") && !super::is_cluster_interface(name);
    let interfaces = fs::read_dir(IPV6_INTERFACES).into_iter().flatten().flatten();
    let own = interfaces.filter(move |entry| is_own(&entry.file_name().to_string_lossy()));
    own.map(|entry| entry.path().join("accept_ra")).filter(|path| has_value(path, "1"))
}

fn has_value(path: &Path, value: &str) -> bool {
    fs::read_to_string(path).is_ok_and(|text| text.trim() == value)
}
