//! The level `baseline`: forbids known privilege escalations.

use std::collections::BTreeSet;

use xebec_model::field::Field;
use xebec_model::{
    Container, ProfileType, SecurityContext, container, container_port, lifecycle_handler, pod_spec, probe,
    security_context as context, sysctl, volume,
};

use super::{Level, PodSpec, Violation, quoted, quoted_with_noun};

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
const CONFINING_PROFILES: [&str; 2] = [ProfileType::Localhost.as_str(), ProfileType::RuntimeDefault.as_str()];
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

/// All violations, without the rules that `level` replaces by stricter ones.
pub(super) fn check(pod: &PodSpec<'_>, level: Level) -> Vec<Violation> {
    let baseline_only =
        |violation: Option<Violation>| if level == Level::Baseline { violation } else { None };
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

/// The pod and the containers that set a field of their security context to a value other than the allowed
/// ones, with these values.
fn forbidden_values<'a, T>(
    pod: &PodSpec<'a>,
    field: Field<SecurityContext, T>,
    allowed: &[&str],
) -> Option<(String, Vec<&'a str>)> {
    let is_forbidden = |value: &str| !value.is_empty() && !allowed.contains(&value);
    let contexts = pod.contexts_where(|context| is_forbidden(field.text(context)))?;
    let all = pod.containers().map(|container| container::SECURITY_CONTEXT.get(container));
    let values = all.chain([pod.context()]).map(|context| field.text(context));
    let values: BTreeSet<&str> = values.filter(|value| is_forbidden(value)).collect();
    Some((contexts, values.into_iter().collect()))
}

/// The names of the containers for which `values` finds something, and all that it finds, sorted and without
/// duplicates.
fn find_in_containers<'a, T: Ord>(
    pod: &PodSpec<'a>,
    values: impl Fn(&'a Container) -> Vec<T>,
) -> (Vec<&'a str>, Vec<T>) {
    let mut names = Vec::new();
    let mut all = BTreeSet::new();
    for container in pod.containers() {
        let found = values(container);
        if !found.is_empty() {
            names.push(container::NAME.get(container));
        }
        all.extend(found);
    }
    (names, all.into_iter().collect())
}

fn app_armor(pod: &PodSpec<'_>) -> Option<Violation> {
    let is_confining =
        |value: &str| matches!(value, "" | "runtime/default") || value.starts_with("localhost/");
    let annotations = pod.app_armor_annotations.iter().filter(|(_, value)| !is_confining(value));
    let annotations: Vec<String> = annotations.map(|(key, value)| format!("{key}={value:?}")).collect();
    let (contexts, types) =
        forbidden_values(pod, context::app_armor_profile::TYPE, &CONFINING_PROFILES).unzip();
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
    let (names, all) = find_in_containers(pod, |container| {
        let added = container::security_context::capabilities::ADD.get(container);
        added.filter(|capability| !allowed.contains(capability)).collect::<Vec<&str>>()
    });
    let containers = quoted_with_noun("container", &names)?;
    Some(format!("{containers} must not include {} in securityContext.capabilities.add", quoted(&all)))
}

fn host_namespaces(pod: &PodSpec<'_>) -> Option<Violation> {
    let fields = [pod_spec::HOST_NETWORK, pod_spec::HOST_PID, pod_spec::HOST_IPC];
    let shared = fields.iter().filter(|field| field.get(pod.spec));
    let shared: Vec<String> = shared.map(|field| format!("{field}=true")).collect();
    (!shared.is_empty()).then(|| ("host namespaces", shared.join(", ")))
}

fn host_paths(pod: &PodSpec<'_>) -> Option<Violation> {
    let volumes = pod_spec::VOLUMES.get(pod.spec).filter(|volume| volume::HOST_PATH.is_set(volume));
    let volumes: Vec<&str> = volumes.map(|volume| volume::NAME.get(volume)).collect();
    quoted_with_noun("volume", &volumes).map(|detail| ("hostPath volumes", detail))
}

fn host_ports(pod: &PodSpec<'_>) -> Option<Violation> {
    let (names, all) = find_in_containers(pod, |container| {
        let ports = container::PORTS.get(container).map(|port| container_port::HOST_PORT.get(port));
        ports.filter(|port| *port > 0).collect::<Vec<i64>>()
    });
    let containers = quoted_with_noun("container", &names)?;
    let verb = if names.len() == 1 { "uses" } else { "use" };
    let plural = if all.len() == 1 { "" } else { "s" };
    let all = all.iter().map(i64::to_string).collect::<Vec<_>>().join(", ");
    Some(("hostPort", format!("{containers} {verb} hostPort{plural} {all}")))
}

/// With a custom host, a probe or lifecycle hook would make the node connect to hosts that the pod
/// cannot reach.
fn probe_hosts(pod: &PodSpec<'_>) -> Option<Violation> {
    let (names, all) = find_in_containers(pod, |container| {
        let probes = [container::LIVENESS_PROBE, container::READINESS_PROBE, container::STARTUP_PROBE];
        let probes = probes
            .map(|field| field.get(container))
            .map(|probe| [probe::http_get::HOST.get(probe), probe::tcp_socket::HOST.get(probe)]);
        let hooks = [container::lifecycle::POST_START, container::lifecycle::PRE_STOP]
            .map(|field| field.get(container))
            .map(|hook| {
                [lifecycle_handler::http_get::HOST.get(hook), lifecycle_handler::tcp_socket::HOST.get(hook)]
            });
        probes.into_iter().chain(hooks).flatten().filter(|host| !host.is_empty()).collect::<Vec<&str>>()
    });
    let containers = quoted_with_noun("container", &names)?;
    let verb = if names.len() == 1 { "uses" } else { "use" };
    Some(("probe or lifecycle host", format!("{containers} {verb} probe or lifecycle host {}", quoted(&all))))
}

fn privileged(pod: &PodSpec<'_>) -> Option<Violation> {
    let containers =
        pod.containers_where(|container| container::security_context::PRIVILEGED.get(container))?;
    Some(("privileged", format!("{containers} must not set securityContext.privileged=true")))
}

fn proc_mount(pod: &PodSpec<'_>) -> Option<Violation> {
    let (containers, values) = forbidden_values(pod, context::PROC_MOUNT, &["Default"])?;
    Some(("procMount", format!("{containers} must not set securityContext.procMount to {}", quoted(&values))))
}

fn se_linux(pod: &PodSpec<'_>) -> Option<Violation> {
    let contexts = pod.contexts_where(|context| {
        !SE_LINUX_TYPES.contains(&context::se_linux_options::TYPE.get(context))
            || !context::se_linux_options::USER.get(context).is_empty()
            || !context::se_linux_options::ROLE.get(context).is_empty()
    })?;
    Some(("seLinuxOptions", format!("{contexts} set forbidden securityContext.seLinuxOptions")))
}

pub(super) fn seccomp(pod: &PodSpec<'_>) -> Option<Violation> {
    let (contexts, types) = forbidden_values(pod, context::seccomp_profile::TYPE, &CONFINING_PROFILES)?;
    let detail = format!("{contexts} must not set securityContext.seccompProfile.type to {}", quoted(&types));
    Some(("seccompProfile", detail))
}

fn sysctls(pod: &PodSpec<'_>) -> Option<Violation> {
    let set = pod_spec::security_context::SYSCTLS.get(pod.spec).map(|sysctl| sysctl::NAME.get(sysctl));
    let forbidden: Vec<&str> = set.filter(|name| !SAFE_SYSCTLS.contains(name)).collect();
    (!forbidden.is_empty()).then(|| ("forbidden sysctls", forbidden.join(", ")))
}

fn host_process(pod: &PodSpec<'_>) -> Option<Violation> {
    let contexts = pod.contexts_where(|context| context::windows_options::HOST_PROCESS.get(context))?;
    Some(("hostProcess", format!("{contexts} must not set securityContext.windowsOptions.hostProcess=true")))
}
