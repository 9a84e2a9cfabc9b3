//! Describes a container of a pod or of a pod template.

use serde_json::Value;

use super::page::{DescriptionPage, scalar};

/// Describes a container. A template has no `status`.
pub(super) fn describe(spec: &Value, status: Option<&Value>, page: &mut DescriptionPage) {
    let status_field = |field: &str| scalar(status.and_then(|status| status.get(field)));
    page.optional("Container ID", status_field("containerID"));
    page.field("Image", scalar(spec.get("image")));
    page.optional("Image ID", status_field("imageID"));
    page.optional("Ports", format_ports(spec, "containerPort"));
    page.optional("Host Ports", format_ports(spec, "hostPort"));
    let seccomp = spec.pointer("/securityContext/seccompProfile");
    page.optional("Seccomp Profile", seccomp_profile(seccomp));
    for (name, field) in [("Command", "command"), ("Args", "args")] {
        page.optional(name, join_words(spec.get(field)));
    }
    if let Some(status) = status {
        describe_state("State", status.get("state"), page);
        describe_state("Last State", status.get("lastState"), page);
        page.field("Ready", scalar(status.get("ready")));
        page.field("Restart Count", scalar(status.get("restartCount")));
    }
    resources(spec.get("resources"), page);
    for (name, field) in
        [("Liveness", "livenessProbe"), ("Readiness", "readinessProbe"), ("Startup", "startupProbe")]
    {
        if let Some(spec) = spec.get(field) {
            page.field(name, format_probe(spec));
        }
    }
    page.optional("Environment From", format_lines(spec, "envFrom", source));
    page.optional("Environment", format_lines(spec, "env", variable));
    page.optional("Mounts", format_lines(spec, "volumeMounts", mount));
    let device =
        |device: &Value| format!("{} from {}", scalar(device.get("devicePath")), scalar(device.get("name")));
    page.optional("Devices", format_lines(spec, "volumeDevices", device));
}

fn list<'a>(value: &'a Value, field: &str) -> impl Iterator<Item = &'a Value> {
    value.get(field).and_then(Value::as_array).into_iter().flatten()
}

fn format_lines(spec: &Value, field: &str, line: impl Fn(&Value) -> String) -> String {
    list(spec, field).map(line).collect::<Vec<_>>().join("\n")
}

/// The container's ports as `8080/TCP (http)`. Ports without this field are skipped.
fn format_ports(spec: &Value, field: &str) -> String {
    let ports = list(spec, "ports").filter_map(|port| {
        let number = scalar(port.get(field));
        let protocol = scalar(port.get("protocol"));
        let protocol = if protocol.is_empty() { "TCP" } else { &protocol };
        let name = scalar(port.get("name"));
        let name = if name.is_empty() { name } else { format!(" ({name})") };
        (!number.is_empty()).then(|| format!("{number}/{protocol}{name}"))
    });
    ports.collect::<Vec<_>>().join(", ")
}

/// A seccomp profile as `Localhost my.json`.
pub(super) fn seccomp_profile(profile: Option<&Value>) -> String {
    let text_at = |field: &str| scalar(profile.and_then(|profile| profile.get(field)));
    format!("{} {}", text_at("type"), text_at("localhostProfile")).trim_end().to_owned()
}

/// `Requests` and `Limits` of a container or of a whole pod.
pub(super) fn resources(resources: Option<&Value>, page: &mut DescriptionPage) {
    for (name, field) in [("Requests", "requests"), ("Limits", "limits")] {
        let amounts = resources.and_then(|resources| resources.get(field)).and_then(Value::as_object);
        let amounts =
            amounts.into_iter().flatten().map(|(key, value)| format!("{key}={}", scalar(Some(value))));
        page.optional(name, amounts.collect::<Vec<_>>().join(", "));
    }
}

fn join_words(list: Option<&Value>) -> String {
    let words = list.and_then(Value::as_array).into_iter().flatten().map(|word| scalar(Some(word)));
    words.collect::<Vec<_>>().join(" ")
}

fn describe_state(name: &str, state: Option<&Value>, page: &mut DescriptionPage) {
    let Some((kind, detail)) = state.and_then(Value::as_object).and_then(|state| state.iter().next()) else {
        return;
    };
    let mut text = kind.clone();
    for (label, key) in [
        ("reason", "reason"),
        ("exit code", "exitCode"),
        ("signal", "signal"),
        ("started", "startedAt"),
        ("finished", "finishedAt"),
        ("message", "message"),
    ] {
        let value = scalar(detail.get(key));
        if !value.is_empty() {
            text.push_str(&format!(", {label} {value}"));
        }
    }
    page.field(name, text);
}

fn format_probe(spec: &Value) -> String {
    let text_at = |pointer: &str| scalar(spec.pointer(pointer));
    let action = if spec.get("httpGet").is_some() {
        let scheme = text_at("/httpGet/scheme").to_ascii_lowercase();
        let scheme = if scheme.is_empty() { "http" } else { &scheme };
        let (host, port, path) =
            (text_at("/httpGet/host"), text_at("/httpGet/port"), text_at("/httpGet/path"));
        format!("http-get {scheme}://{host}:{port}{path}")
    } else if spec.get("tcpSocket").is_some() {
        format!("tcp-socket {}:{}", text_at("/tcpSocket/host"), text_at("/tcpSocket/port"))
    } else if let Some(exec) = spec.get("exec") {
        format!("exec [{}]", join_words(exec.get("command")))
    } else {
        format!("grpc :{} {}", text_at("/grpc/port"), text_at("/grpc/service")).trim_end().to_owned()
    };
    let setting = |key: &str, default: &str| {
        let value = scalar(spec.get(key));
        if value.is_empty() { default.to_owned() } else { value }
    };
    format!(
        "{action} delay={}s timeout={}s period={}s success={} failure={}",
        setting("initialDelaySeconds", "0"),
        setting("timeoutSeconds", "1"),
        setting("periodSeconds", "10"),
        setting("successThreshold", "1"),
        setting("failureThreshold", "3"),
    )
}

fn optional_suffix(source: &Value) -> &'static str {
    if source.get("optional") == Some(&Value::Bool(true)) { ", optional" } else { "" }
}

/// The ConfigMap or Secret of an `envFrom` entry.
fn source(source: &Value) -> String {
    let prefix = scalar(source.get("prefix"));
    let prefix = if prefix.is_empty() { prefix } else { format!(", each with the prefix {prefix:?}") };
    let kinds = [("configMapRef", "configmap"), ("secretRef", "secret")];
    let found = kinds.into_iter().find_map(|(field, kind)| Some((kind, source.get(field)?)));
    let (kind, object) = found.unwrap_or(("unknown", &Value::Null));
    format!("{kind} {:?}{prefix}{}", scalar(object.get("name")), optional_suffix(object))
}

fn variable(variable: &Value) -> String {
    let name = scalar(variable.get("name"));
    let from = |kind: &str| variable.pointer(&format!("/valueFrom/{kind}"));
    let keyed = |kind: &str, source: &Value| {
        let (key, object) = (scalar(source.get("key")), scalar(source.get("name")));
        format!("{name}: <key {key:?} of {kind} {object:?}{}>", optional_suffix(source))
    };
    if let Some(source) = from("secretKeyRef") {
        keyed("secret", source)
    } else if let Some(source) = from("configMapKeyRef") {
        keyed("configmap", source)
    } else if let Some(source) = from("fieldRef") {
        format!("{name}: ({})", scalar(source.get("fieldPath")))
    } else if let Some(source) = from("resourceFieldRef") {
        format!("{name}: ({})", scalar(source.get("resource")))
    } else {
        format!("{name}: {}", scalar(variable.get("value")))
    }
}

fn mount(mount: &Value) -> String {
    let mode = if mount.get("readOnly") == Some(&Value::Bool(true)) { "ro" } else { "rw" };
    let path = scalar(mount.get("subPath"));
    let path = if path.is_empty() { path } else { format!(", path {path:?}") };
    format!("{} from {} ({mode}{path})", scalar(mount.get("mountPath")), scalar(mount.get("name")))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::json;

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
            &spec,
            Some(&json!({"containerID": "xebec://web", "ready": true, "restartCount": 0})),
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
