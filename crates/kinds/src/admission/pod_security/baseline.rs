//! The level `baseline`: forbids known privilege escalations.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{PodSpec, Violation, context, name, quoted, quoted_with_noun, strings_at};

const ALLOWED_CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];
/// The types of AppArmor and seccomp profiles that confine a container.
const CONFINING_PROFILES: [&str; 2] = ["Localhost", "RuntimeDefault"];
const SE_LINUX_TYPES: [&str; 5] =
    ["", "container_engine_t", "container_init_t", "container_kvm_t", "container_t"];
const SAFE_SYSCTLS: [&str; 14] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_notsent_lowat",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_slow_start_after_idle",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_wmem",
];

/// All violations. `for_restricted` skips the rules that the level `restricted` replaces.
pub(super) fn check(pod: &PodSpec<'_>, for_restricted: bool) -> Vec<Violation> {
    let baseline_only = |violation: Option<Violation>| violation.filter(|_| !for_restricted);
    let found = [
        app_armor(pod),
        baseline_only(capabilities(pod)),
        host_namespaces(pod),
        baseline_only(host_paths(pod)),
        host_ports(pod),
        probe_hosts(pod),
        privileged(pod),
        proc_mount(pod),
        se_linux(pod),
        baseline_only(seccomp(pod)),
        sysctls(pod),
        host_process(pod),
    ];
    found.into_iter().flatten().collect()
}

fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The pod and the containers that set a field of their security context to a value other than the allowed
/// ones, with these values.
fn forbidden_values<'a>(
    pod: &PodSpec<'a>,
    pointer: &str,
    allowed: &[&str],
) -> Option<(String, Vec<&'a str>)> {
    let is_forbidden = |value: &str| !value.is_empty() && !allowed.contains(&value);
    let contexts = pod.contexts_where(|context| is_forbidden(text(context, pointer)))?;
    let values = pod.containers().chain([pod.spec]).map(|owner| text(context(owner), pointer));
    let values: BTreeSet<&str> = values.filter(|value| is_forbidden(value)).collect();
    Some((contexts, values.into_iter().collect()))
}

fn app_armor(pod: &PodSpec<'_>) -> Option<Violation> {
    let is_confining =
        |value: &str| matches!(value, "" | "runtime/default") || value.starts_with("localhost/");
    let annotations = pod.app_armor_annotations.iter().filter(|(_, value)| !is_confining(value));
    let annotations: Vec<String> = annotations.map(|(key, value)| format!("{key}={value:?}")).collect();
    let (contexts, types) = forbidden_values(pod, "/appArmorProfile/type", &CONFINING_PROFILES).unzip();
    let noun = if annotations.len() == 1 { "annotation" } else { "annotations" };
    let setters: Vec<&str> =
        contexts.as_deref().into_iter().chain(annotations.first().map(|_| noun)).collect();
    let values: Vec<String> =
        types.into_iter().flatten().map(|kind| format!("{kind:?}")).chain(annotations).collect();
    let reason = if values.len() == 1 { "forbidden AppArmor profile" } else { "forbidden AppArmor profiles" };
    let detail =
        format!("{} must not set AppArmor profile type to {}", setters.join(" and "), values.join(", "));
    (!values.is_empty()).then_some((reason, detail))
}

fn capabilities(pod: &PodSpec<'_>) -> Option<Violation> {
    forbidden_capabilities(pod, &ALLOWED_CAPABILITIES).map(|detail| ("non-default capabilities", detail))
}

/// The containers that add capabilities other than the allowed ones, with these capabilities.
pub(super) fn forbidden_capabilities(pod: &PodSpec<'_>, allowed: &[&str]) -> Option<String> {
    let forbidden = |container: &'_ Value| -> Vec<String> {
        let added = strings_at(container, "/securityContext/capabilities/add");
        added.filter(|capability| !allowed.contains(capability)).map(str::to_owned).collect()
    };
    let containers = pod.containers_where(|container| !forbidden(container).is_empty())?;
    let mut all: Vec<String> = pod.containers().flat_map(forbidden).collect();
    all.sort_unstable();
    all.dedup();
    let all: Vec<&str> = all.iter().map(String::as_str).collect();
    Some(format!("{containers} must not include {} in securityContext.capabilities.add", quoted(&all)))
}

fn host_namespaces(pod: &PodSpec<'_>) -> Option<Violation> {
    let fields = ["hostNetwork", "hostPID", "hostIPC"];
    let shared = fields.iter().filter(|field| pod.spec.get(**field) == Some(&Value::Bool(true)));
    let shared: Vec<String> = shared.map(|field| format!("{field}=true")).collect();
    (!shared.is_empty()).then(|| ("host namespaces", shared.join(", ")))
}

fn host_paths(pod: &PodSpec<'_>) -> Option<Violation> {
    let volumes: Vec<&str> =
        pod.items("volumes").filter(|volume| volume.get("hostPath").is_some()).map(name).collect();
    quoted_with_noun("volume", &volumes).map(|detail| ("hostPath volumes", detail))
}

fn host_ports(pod: &PodSpec<'_>) -> Option<Violation> {
    let ports = |container: &Value| -> Vec<u64> {
        let ports = container.get("ports").and_then(Value::as_array).into_iter().flatten();
        ports.filter_map(|port| port.get("hostPort")?.as_u64()).filter(|port| *port != 0).collect()
    };
    let containers = pod.containers_where(|container| !ports(container).is_empty())?;
    let mut all: Vec<u64> = pod.containers().flat_map(ports).collect();
    all.sort_unstable();
    all.dedup();
    let verb = if containers.starts_with("containers") { "use" } else { "uses" };
    let plural = if all.len() == 1 { "" } else { "s" };
    let all = all.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
    Some(("hostPort", format!("{containers} {verb} hostPort{plural} {all}")))
}

/// With a custom host, a probe or lifecycle hook would make the node connect to hosts that the pod
/// cannot reach.
fn probe_hosts(pod: &PodSpec<'_>) -> Option<Violation> {
    const HANDLERS: [&str; 5] =
        ["/livenessProbe", "/readinessProbe", "/startupProbe", "/lifecycle/postStart", "/lifecycle/preStop"];
    let hosts = |container: &Value| -> Vec<String> {
        let pointers = HANDLERS
            .iter()
            .flat_map(|pointer| ["httpGet", "tcpSocket"].map(|kind| format!("{pointer}/{kind}/host")));
        pointers.map(|pointer| text(container, &pointer).to_owned()).filter(|host| !host.is_empty()).collect()
    };
    let containers = pod.containers_where(|container| !hosts(container).is_empty())?;
    let mut all: Vec<String> = pod.containers().flat_map(hosts).collect();
    all.sort_unstable();
    all.dedup();
    let all: Vec<&str> = all.iter().map(String::as_str).collect();
    let verb = if containers.starts_with("containers") { "use" } else { "uses" };
    Some(("probe or lifecycle host", format!("{containers} {verb} probe or lifecycle host {}", quoted(&all))))
}

fn privileged(pod: &PodSpec<'_>) -> Option<Violation> {
    let is_privileged =
        |container: &Value| container.pointer("/securityContext/privileged") == Some(&Value::Bool(true));
    let containers = pod.containers_where(is_privileged)?;
    Some(("privileged", format!("{containers} must not set securityContext.privileged=true")))
}

fn proc_mount(pod: &PodSpec<'_>) -> Option<Violation> {
    let (containers, values) = forbidden_values(pod, "/procMount", &["Default"])?;
    Some(("procMount", format!("{containers} must not set securityContext.procMount to {}", quoted(&values))))
}

fn se_linux(pod: &PodSpec<'_>) -> Option<Violation> {
    let contexts = pod.contexts_where(|context| {
        let part = |field: &str| text(context, &format!("/seLinuxOptions/{field}"));
        !SE_LINUX_TYPES.contains(&part("type")) || !part("user").is_empty() || !part("role").is_empty()
    })?;
    Some(("seLinuxOptions", format!("{contexts} set forbidden securityContext.seLinuxOptions")))
}

pub(super) fn seccomp(pod: &PodSpec<'_>) -> Option<Violation> {
    let (contexts, types) = forbidden_values(pod, "/seccompProfile/type", &CONFINING_PROFILES)?;
    let detail = format!("{contexts} must not set securityContext.seccompProfile.type to {}", quoted(&types));
    Some(("seccompProfile", detail))
}

fn sysctls(pod: &PodSpec<'_>) -> Option<Violation> {
    let set = pod.spec.pointer("/securityContext/sysctls").and_then(Value::as_array).into_iter().flatten();
    let forbidden: Vec<&str> = set.map(name).filter(|name| !SAFE_SYSCTLS.contains(name)).collect();
    (!forbidden.is_empty()).then(|| ("forbidden sysctls", forbidden.join(", ")))
}

fn host_process(pod: &PodSpec<'_>) -> Option<Violation> {
    let is_set = |context: &Value| context.pointer("/windowsOptions/hostProcess") == Some(&Value::Bool(true));
    let contexts = pod.contexts_where(is_set)?;
    Some(("hostProcess", format!("{contexts} must not set securityContext.windowsOptions.hostProcess=true")))
}
