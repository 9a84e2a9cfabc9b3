//! Describes a container of a pod or of a pod template.

use xebec_model::field::{Boolean, Field, Integer, Text};
use xebec_model::{
    Container, ContainerPort, ContainerState, ContainerStatus, EnvFromSource, EnvVar, Probe,
    ResourceRequirements, SeccompProfile, UriScheme, VolumeDevice, VolumeMount, container, container_port,
    container_state, container_state_terminated as terminated, container_status, env_from_source, env_var,
    probe, resource_requirements, seccomp_profile, volume_device, volume_mount,
};

use super::page::{DescriptionPage, join, scalar};

/// Describes a container. A template has no `status`.
pub(super) fn describe(spec: &Container, status: Option<&ContainerStatus>, page: &mut DescriptionPage) {
    page.optional("Container ID", status.map_or("", |status| container_status::CONTAINER_ID.get(status)));
    page.field("Image", container::IMAGE.get(spec));
    page.optional("Image ID", status.map_or("", |status| container_status::IMAGE_ID.get(status)));
    page.optional("Ports", format_ports(spec, container_port::CONTAINER_PORT));
    page.optional("Host Ports", format_ports(spec, container_port::HOST_PORT));
    seccomp_profile(container::security_context::SECCOMP_PROFILE.get(spec), page);
    page.optional("Command", join(container::COMMAND.get(spec), " "));
    page.optional("Args", join(container::ARGS.get(spec), " "));
    if let Some(status) = status {
        describe_state("State", container_status::STATE.get(status), page);
        describe_state("Last State", container_status::LAST_STATE.get(status), page);
        page.field("Ready", scalar(container_status::READY.json(status)));
        page.field("Restart Count", scalar(container_status::RESTART_COUNT.json(status)));
    }
    resources(container::RESOURCES.get(spec), page);
    for (name, field) in [
        ("Liveness", container::LIVENESS_PROBE),
        ("Readiness", container::READINESS_PROBE),
        ("Startup", container::STARTUP_PROBE),
    ] {
        page.optional(name, field.find(spec).map(format_probe).unwrap_or_default());
    }
    page.optional("Environment From", join(container::ENV_FROM.get(spec).map(source), "\n"));
    page.optional("Environment", join(container::ENV.get(spec).map(variable), "\n"));
    page.optional("Mounts", join(container::VOLUME_MOUNTS.get(spec).map(mount), "\n"));
    page.optional("Devices", join(container::VOLUME_DEVICES.get(spec).map(device), "\n"));
}

/// The container's ports as `8080/TCP (http)`. Ports without this field are skipped.
fn format_ports(spec: &Container, field: Field<ContainerPort, Integer>) -> String {
    let ports = container::PORTS.get(spec).filter_map(|port| {
        let protocol = container_port::PROTOCOL.text(port);
        let protocol = if protocol.is_empty() { "TCP" } else { protocol };
        let name = container_port::NAME.non_empty(port).map(|name| format!(" ({name})"));
        Some(format!("{}/{protocol}{}", field.find(port)?, name.unwrap_or_default()))
    });
    join(ports, ", ")
}

/// The seccomp profile of a container or of a whole pod, as `Localhost my.json`.
pub(super) fn seccomp_profile(profile: &SeccompProfile, page: &mut DescriptionPage) {
    let kind = seccomp_profile::TYPE.text(profile);
    let file = seccomp_profile::LOCALHOST_PROFILE.get(profile);
    page.optional("Seccomp Profile", format!("{kind} {file}").trim_end());
}

/// `Requests` and `Limits` of a container or of a whole pod.
pub(super) fn resources(resources: &ResourceRequirements, page: &mut DescriptionPage) {
    for (name, field) in
        [("Requests", resource_requirements::REQUESTS), ("Limits", resource_requirements::LIMITS)]
    {
        let amounts = field.get(resources).untyped();
        page.optional(name, join(amounts.map(|(key, value)| format!("{key}={}", scalar(Some(value)))), ", "));
    }
}

fn describe_state(name: &str, state: &ContainerState, page: &mut DescriptionPage) {
    let kinds = [
        container_state::RUNNING.untyped(),
        container_state::TERMINATED.untyped(),
        container_state::WAITING.untyped(),
    ];
    let Some(kind) = kinds.into_iter().find(|kind| kind.is_set(state)) else { return };
    let mut text = kind.name().to_owned();
    // The fields of `terminated` include those of the two other states.
    for (label, field) in [
        ("reason", terminated::REASON.untyped()),
        ("exit code", terminated::EXIT_CODE.untyped()),
        ("signal", terminated::SIGNAL.untyped()),
        ("started", terminated::STARTED_AT.untyped()),
        ("finished", terminated::FINISHED_AT.untyped()),
        ("message", terminated::MESSAGE.untyped()),
    ] {
        let value = scalar(field.in_json().json(kind.get(state)));
        if !value.is_empty() {
            text.push_str(&format!(", {label} {value}"));
        }
    }
    page.field(name, text);
}

fn format_probe(spec: &Probe) -> String {
    let action = if probe::HTTP_GET.is_set(spec) {
        let scheme =
            probe::http_get::SCHEME.find(spec).unwrap_or(UriScheme::Http).as_str().to_ascii_lowercase();
        let host = probe::http_get::HOST.get(spec);
        let port = scalar(probe::http_get::PORT.json(spec));
        format!("http-get {scheme}://{host}:{port}{}", probe::http_get::PATH.get(spec))
    } else if probe::TCP_SOCKET.is_set(spec) {
        let host = probe::tcp_socket::HOST.get(spec);
        let port = scalar(probe::tcp_socket::PORT.json(spec));
        format!("tcp-socket {host}:{port}")
    } else if probe::EXEC.is_set(spec) {
        format!("exec [{}]", join(probe::exec::COMMAND.get(spec), " "))
    } else {
        let port = scalar(probe::grpc::PORT.json(spec));
        let service = probe::grpc::SERVICE.get(spec);
        format!("grpc :{port} {service}").trim_end().to_owned()
    };
    format!(
        "{action} delay={}s timeout={}s period={}s success={} failure={}",
        probe::INITIAL_DELAY_SECONDS.get(spec),
        probe::TIMEOUT_SECONDS.find(spec).unwrap_or(1),
        probe::PERIOD_SECONDS.find(spec).unwrap_or(10),
        probe::SUCCESS_THRESHOLD.find(spec).unwrap_or(1),
        probe::FAILURE_THRESHOLD.find(spec).unwrap_or(3),
    )
}

fn optional_suffix(is_optional: bool) -> &'static str {
    if is_optional { ", optional" } else { "" }
}

/// The ConfigMap or Secret of an `envFrom` entry.
fn source(source: &EnvFromSource) -> String {
    use env_from_source::{CONFIG_MAP_REF, PREFIX, SECRET_REF, config_map_ref, secret_ref};
    let prefix = PREFIX.non_empty(source).map(|prefix| format!(", each with the prefix {prefix:?}"));
    let (kind, name, optional) = if CONFIG_MAP_REF.is_set(source) {
        ("configmap", config_map_ref::NAME, config_map_ref::OPTIONAL)
    } else {
        (if SECRET_REF.is_set(source) { "secret" } else { "unknown" }, secret_ref::NAME, secret_ref::OPTIONAL)
    };
    let name = name.get(source);
    let suffix = optional_suffix(optional.get(source));
    format!("{kind} {name:?}{}{suffix}", prefix.unwrap_or_default())
}

fn variable(variable: &EnvVar) -> String {
    use env_var::value_from::{self, config_map_key_ref, field_ref, resource_field_ref, secret_key_ref};
    let keyed = |kind: &str, fields: [Field<EnvVar, Text>; 2], optional: Field<EnvVar, Boolean>| {
        let [key, object] = fields.map(|field| field.get(variable));
        format!("<key {key:?} of {kind} {object:?}{}>", optional_suffix(optional.get(variable)))
    };
    let value = if value_from::SECRET_KEY_REF.is_set(variable) {
        keyed("secret", [secret_key_ref::KEY, secret_key_ref::NAME], secret_key_ref::OPTIONAL)
    } else if value_from::CONFIG_MAP_KEY_REF.is_set(variable) {
        keyed("configmap", [config_map_key_ref::KEY, config_map_key_ref::NAME], config_map_key_ref::OPTIONAL)
    } else if value_from::FIELD_REF.is_set(variable) {
        format!("({})", field_ref::FIELD_PATH.get(variable))
    } else if value_from::RESOURCE_FIELD_REF.is_set(variable) {
        format!("({})", resource_field_ref::RESOURCE.get(variable))
    } else {
        env_var::VALUE.get(variable).to_owned()
    };
    format!("{}: {value}", env_var::NAME.get(variable))
}

fn mount(mount: &VolumeMount) -> String {
    let mode = if volume_mount::READ_ONLY.get(mount) { "ro" } else { "rw" };
    let path = volume_mount::SUB_PATH.non_empty(mount).map(|path| format!(", path {path:?}"));
    let target = volume_mount::MOUNT_PATH.get(mount);
    let name = volume_mount::NAME.get(mount);
    format!("{target} from {name} ({mode}{})", path.unwrap_or_default())
}

fn device(device: &VolumeDevice) -> String {
    format!("{} from {}", volume_device::DEVICE_PATH.get(device), volume_device::NAME.get(device))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::json;

    use super::*;

    #[test]
    fn describes_all_fields_of_a_container() {
        let spec = json!({"name": "web", "image": "web:1",
            "ports": [{"containerPort": 8080, "name": "http"}, {"containerPort": 53, "protocol": "UDP", "hostPort": 53}],
            "envFrom": [{"configMapRef": {"name": "settings"}}, {"prefix": "DB_", "secretRef": {"name": "db", "optional": true}}],
            "env": [{"name": "CPUS", "valueFrom": {"resourceFieldRef": {"resource": "limits.cpu"}}},
                {"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "db", "key": "key", "optional": true}}}],
            "volumeMounts": [{"name": "data", "mountPath": "/data", "subPath": "a", "readOnly": true}],
            "volumeDevices": [{"name": "disk", "devicePath": "/dev/xvda"}],
            "securityContext": {"seccompProfile": {"type": "Localhost", "localhostProfile": "web.json"}},
            "livenessProbe": {"httpGet": {"port": 8080, "path": "/up", "scheme": "HTTPS"}},
            "readinessProbe": {"grpc": {"port": 9000, "service": "shop"}}});
        let mut page = DescriptionPage::default();
        describe(
            &spec.into(),
            Some(&json!({"containerID": "xebec://web", "ready": true, "restartCount": 0}).into()),
            &mut page,
        );
        expect![[r#"
            Container ID:           xebec://web
            Image:                  web:1
            Ports:                  8080/TCP (http), 53/UDP
            Host Ports:             53/UDP
            Seccomp Profile:        Localhost web.json
            Ready:                  true
            Restart Count:          0
            Liveness:               http-get https://:8080/up delay=0s timeout=1s period=10s success=1 failure=3
            Readiness:              grpc :9000 shop delay=0s timeout=1s period=10s success=1 failure=3
            Environment From:       configmap "settings"
                                    secret "db", each with the prefix "DB_", optional
            Environment:            CPUS: (limits.cpu)
                                    KEY: <key "key" of secret "db", optional>
            Mounts:                 /data from data (ro, path "a")
            Devices:                /dev/xvda from disk
        "#]]
        .assert_eq(&page.finish());
    }
}
