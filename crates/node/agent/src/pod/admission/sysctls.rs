//! Checks the sysctls that a pod sets. Those that Kubernetes calls safe are allowed: they are
//! namespaced, and do not affect other pods. The node's configuration can allow more namespaced ones. Pure.

use xebec_apimachinery::object::Object;
use xebec_model::{pod, sysctl};

/// The supported kernels have all of them in each namespace.
const SAFE_SYSCTLS: [&str; 14] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.ping_group_range",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_notsent_lowat",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_slow_start_after_idle",
    "net.ipv4.tcp_wmem",
];

/// Why a pod may not set one of its sysctls.
pub(super) fn forbidden_reason(pod: &Object, allowed_unsafe: &[String]) -> Option<String> {
    requested_sysctls(pod).into_iter().find_map(|(name, _)| {
        if !SAFE_SYSCTLS.contains(&name.as_str())
            && !allowed_unsafe.iter().any(|pattern| is_match(pattern, &name))
        {
            return Some(format!(
                "forbidden sysctl {name:?}: a pod may set the node's allowed_unsafe_sysctls and {}",
                SAFE_SYSCTLS.join(", ")
            ));
        }
        let field = if name.starts_with("net.") { pod::spec::HOST_NETWORK } else { pod::spec::HOST_IPC };
        let message = format!(
            "forbidden sysctl {name:?}: with {} it would apply to the host: remove one of the two",
            field.name()
        );
        field.get(pod).then_some(message)
    })
}

/// A pattern is a name, or a prefix that ends in `*`.
fn is_match(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix))
}

/// The pod's sysctls: dotted names and values.
pub(crate) fn requested_sysctls(pod: &Object) -> Vec<(String, String)> {
    let requested = pod::spec::security_context::SYSCTLS.get(pod);
    requested
        .map(|entry| (to_dotted_name(sysctl::NAME.get(entry)), sysctl::VALUE.get(entry).to_owned()))
        .collect()
}

/// Converts a name with slashes: `net/ipv4/conf/eth0.1/x` is `net.ipv4.conf.eth0/1.x`. The first separator
/// tells which form it is.
fn to_dotted_name(name: &str) -> String {
    if name.find(['.', '/']).is_none_or(|at| name[at..].starts_with('.')) {
        return name.to_owned();
    }
    let swapped = |letter| match letter {
        '/' => '.',
        '.' => '/',
        other => other,
    };
    name.chars().map(swapped).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    fn spec(names: &[&str], mut fields: Value) -> Object {
        let sysctls: Vec<Value> = names.iter().map(|name| json!({"name": name, "value": "1"})).collect();
        fields["securityContext"] = json!({"sysctls": sysctls});
        fields["containers"] = json!([]);
        Object::from_typed(&json!({"spec": fields}))
    }

    #[test]
    fn only_safe_sysctls_are_allowed() {
        assert_eq!(forbidden_reason(&spec(&SAFE_SYSCTLS, json!({})), &[]), None);
        assert_eq!(forbidden_reason(&spec(&["net/ipv4/tcp_rmem"], json!({})), &[]), None);
        let net = "net.ipv4.tcp_rmem";
        let ipc = "kernel.shm_rmid_forced";
        assert_eq!(forbidden_reason(&spec(&[net], json!({"hostIPC": true})), &[]), None);
        assert_eq!(forbidden_reason(&spec(&[ipc], json!({"hostNetwork": true})), &[]), None);
        let cases = [
            spec(&[ipc, "kernel.msgmax"], json!({})),
            spec(&["vm.swappiness"], json!({})),
            spec(&["net.ipv4.tcp_rmem.x"], json!({})),
            spec(&[net], json!({"hostNetwork": true})),
            spec(&["kernel/shm_rmid_forced"], json!({"hostIPC": true})),
        ];
        let refusals = cases.map(|spec| forbidden_reason(&spec, &[]).expect("it is forbidden"));
        let output = refusals.map(|text| text.replace(&SAFE_SYSCTLS.join(", "), "SAFE")).join("\n");
        expect![[r#"
            forbidden sysctl "kernel.msgmax": a pod may set the node's allowed_unsafe_sysctls and SAFE
            forbidden sysctl "vm.swappiness": a pod may set the node's allowed_unsafe_sysctls and SAFE
            forbidden sysctl "net.ipv4.tcp_rmem.x": a pod may set the node's allowed_unsafe_sysctls and SAFE
            forbidden sysctl "net.ipv4.tcp_rmem": with hostNetwork it would apply to the host: remove one of the two
            forbidden sysctl "kernel.shm_rmid_forced": with hostIPC it would apply to the host: remove one of the two"#]]
        .assert_eq(&output);
    }

    #[test]
    fn the_node_can_allow_unsafe_sysctls() {
        let allowed = ["net.core.somaxconn", "kernel.msg*"].map(str::to_owned);
        let is_allowed = |name, fields| forbidden_reason(&spec(&[name], fields), &allowed).is_none();
        assert!(is_allowed("net/core/somaxconn", json!({})) && is_allowed("kernel.msgmax", json!({})));
        assert!(!is_allowed("net.core.somaxconn2", json!({})) && !is_allowed("kernel.sem", json!({})));
        assert!(!is_allowed("net.core.somaxconn", json!({"hostNetwork": true})));
        assert!(!is_allowed("kernel.msgmax", json!({"hostIPC": true})));
    }

    #[test]
    fn names_with_slashes_are_converted() {
        for (name, expected) in [
            ("net.ipv4.tcp_rmem", "net.ipv4.tcp_rmem"),
            ("net/ipv4/tcp_rmem", "net.ipv4.tcp_rmem"),
            ("net/ipv4/conf/eth0.1/x", "net.ipv4.conf.eth0/1.x"),
            ("net.ipv4.conf.eth0/1.x", "net.ipv4.conf.eth0/1.x"),
            ("plain", "plain"),
            ("", ""),
        ] {
            assert_eq!(to_dotted_name(name), expected, "{name}");
        }
    }
}
