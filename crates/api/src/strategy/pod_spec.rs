//! The pod spec, which pods and the templates of all workloads share. The defaults are here, the
//! validation is in the submodules.

mod affinity;
mod containers;
mod env;
mod network;
mod probes;
mod resources;
mod restart;
mod scheduling;
mod validate;
mod volumes;

use serde_json::{Map, Value, json};

use super::defaults::{each, fill, inner, made};
use super::volume_source;
pub(super) use validate::{Workload, validate};

type JsonMap = Map<String, Value>;

/// Sets the defaults of the Kubernetes API reference.
pub(super) fn default_fields(spec: &mut JsonMap) {
    fill(spec, "restartPolicy", "Always");
    fill(spec, "dnsPolicy", "ClusterFirst");
    fill(spec, "terminationGracePeriodSeconds", 30);
    fill(spec, "schedulerName", "default-scheduler");
    fill(spec, "securityContext", Map::new());
    same_service_account(spec);
    for list in ["initContainers", "containers", "ephemeralContainers"] {
        each(spec, list).for_each(default_container);
    }
    each(spec, "volumes").for_each(default_volume);
}

/// Keeps `serviceAccount`, the deprecated name of `serviceAccountName`, equal to it.
fn same_service_account(spec: &mut JsonMap) {
    let given = |field: &str| spec.get(field).filter(|name| **name != "").cloned();
    if let Some(name) = given("serviceAccountName").or_else(|| given("serviceAccount")) {
        spec.insert("serviceAccountName".to_owned(), name.clone());
        spec.insert("serviceAccount".to_owned(), name);
    }
}

fn default_container(container: &mut JsonMap) {
    let image = container.get("image").and_then(Value::as_str).unwrap_or_default();
    let policy = pull_policy(image);
    fill(container, "imagePullPolicy", policy);
    fill(container, "terminationMessagePath", "/dev/termination-log");
    fill(container, "terminationMessagePolicy", "File");
    fill(container, "resources", Map::new());
    each(container, "ports").for_each(|port| fill(port, "protocol", "TCP"));
    for name in ["livenessProbe", "readinessProbe", "startupProbe"] {
        if let Some(probe) = inner(container, name) {
            default_probe(probe);
        }
    }
    for name in ["postStart", "preStop"] {
        if let Some(handler) = inner(container, "lifecycle").and_then(|lifecycle| inner(lifecycle, name)) {
            default_handler(handler);
        }
    }
    for from in each(container, "env").filter_map(|variable| inner(variable, "valueFrom")) {
        if let Some(field) = inner(from, "fieldRef") {
            fill(field, "apiVersion", "v1");
        }
        if let Some(key) = inner(from, "fileKeyRef") {
            fill(key, "optional", false);
        }
    }
}

/// The default pull policy. Images with the tag `:latest`, explicit or implied, are always pulled.
fn pull_policy(image: &str) -> &'static str {
    let (name, digest) = image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
    let tag = name.rsplit('/').next().and_then(|name| name.split_once(':')).map(|(_, tag)| tag);
    let is_latest = tag.map_or(digest.is_none() && !name.is_empty(), |tag| tag == "latest");
    if is_latest { "Always" } else { "IfNotPresent" }
}

fn default_probe(probe: &mut JsonMap) {
    for (field, value) in
        [("timeoutSeconds", 1), ("periodSeconds", 10), ("successThreshold", 1), ("failureThreshold", 3)]
    {
        // Here zero means that the field is missing, as in Kubernetes.
        if probe.get(field).and_then(Value::as_i64).unwrap_or_default() == 0 {
            probe.insert(field.to_owned(), value.into());
        }
    }
    default_handler(probe);
}

fn default_handler(handler: &mut JsonMap) {
    if let Some(http) = inner(handler, "httpGet") {
        fill(http, "path", "/");
        fill(http, "scheme", "HTTP");
    }
    if let Some(grpc) = inner(handler, "grpc") {
        fill(grpc, "service", "");
    }
}

fn default_volume(volume: &mut JsonMap) {
    if volume.keys().all(|key| key == "name") {
        volume.insert("emptyDir".to_owned(), json!({}));
    }
    for source in ["secret", "configMap", "downwardAPI", "projected"] {
        if let Some(source) = inner(volume, source) {
            fill(source, "defaultMode", 0o644);
        }
    }
    volume_source::default_fields(volume);
    if let Some(image) = inner(volume, "image") {
        let policy = pull_policy(image.get("reference").and_then(Value::as_str).unwrap_or_default());
        fill(image, "pullPolicy", policy);
    }
    let claim = inner(volume, "ephemeral").and_then(|source| inner(source, "volumeClaimTemplate"));
    if let Some(spec) = claim.and_then(|claim| inner(claim, "spec")) {
        fill(spec, "volumeMode", "Filesystem");
    }
    default_field_refs(inner(volume, "downwardAPI"));
    let Some(projected) = inner(volume, "projected") else { return };
    for source in each(projected, "sources") {
        if let Some(token) = inner(source, "serviceAccountToken") {
            fill(token, "expirationSeconds", 3600);
        }
        default_field_refs(inner(source, "downwardAPI"));
    }
}

fn default_field_refs(downward: Option<&mut JsonMap>) {
    for item in downward.into_iter().flat_map(|source| each(source, "items")) {
        if let Some(field) = inner(item, "fieldRef") {
            fill(field, "apiVersion", "v1");
        }
    }
}

/// Sets missing requests to the limits. Only for pods: templates are not changed.
pub(super) fn requests_from_limits(spec: &mut JsonMap) {
    for list in ["initContainers", "containers"] {
        for container in each(spec, list) {
            let Some(resources) = inner(container, "resources") else { continue };
            let limits = resources.get("limits").and_then(Value::as_object).cloned();
            let Some(limits) = limits.filter(|limits| !limits.is_empty()) else { continue };
            let Some(requests) = made(resources, "requests") else { continue };
            for (name, limit) in limits {
                fill(requests, &name, limit);
            }
        }
    }
}

/// On the host network, a container port is a port of the host. Only for pods.
pub(super) fn host_ports(spec: &mut JsonMap) {
    if spec.get("hostNetwork") != Some(&Value::Bool(true)) {
        return;
    }
    for list in ["initContainers", "containers"] {
        for container in each(spec, list) {
            for port in each(container, "ports") {
                // Here zero means that the field is missing, as in Kubernetes.
                let given = port.get("hostPort").and_then(Value::as_i64).unwrap_or_default() != 0;
                if let Some(number) = port.get("containerPort").filter(|_| !given).cloned() {
                    port.insert("hostPort".to_owned(), number);
                }
            }
        }
    }
}
