//! The pod spec, which pods and the templates of all workloads share. The defaults are here, the
//! validation is in the submodules.

mod affinity;
mod certificate_projections;
mod containers;
mod env;
pub(super) mod ephemeral_containers;
mod network;
pub(super) mod pod_resources;
mod probes;
pub(super) mod resize;
mod resources;
mod restart;
mod scheduling;
mod sysctls;
mod validate;
mod volumes;

use serde_json::{Map, Value, json};

use super::defaults::{ensure_map, items_mut, map_mut, set_default, set_default_if_zero};
use super::volume_source;
pub(super) use scheduling::validate_node_requirement;
pub(super) use validate::{PodOwner, validate};

type JsonMap = Map<String, Value>;

/// Sets the defaults of the Kubernetes API reference.
pub(super) fn default_fields(spec: &mut JsonMap) {
    set_default(spec, "restartPolicy", "Always");
    set_default(spec, "dnsPolicy", "ClusterFirst");
    set_default(spec, "terminationGracePeriodSeconds", 30);
    set_default(spec, "schedulerName", "default-scheduler");
    set_default(spec, "securityContext", Map::new());
    sync_service_account(spec);
    for list in ["initContainers", "containers", "ephemeralContainers"] {
        items_mut(spec, list).for_each(default_container);
    }
    items_mut(spec, "volumes").for_each(default_volume);
}

/// Keeps `serviceAccount`, the deprecated name of `serviceAccountName`, equal to it.
fn sync_service_account(spec: &mut JsonMap) {
    let given = |field: &str| spec.get(field).filter(|name| **name != "").cloned();
    if let Some(name) = given("serviceAccountName").or_else(|| given("serviceAccount")) {
        spec.insert("serviceAccountName".to_owned(), name.clone());
        spec.insert("serviceAccount".to_owned(), name);
    }
}

fn default_container(container: &mut JsonMap) {
    let image = container.get("image").and_then(Value::as_str).unwrap_or_default();
    let policy = pull_policy(image);
    set_default(container, "imagePullPolicy", policy);
    set_default(container, "terminationMessagePath", "/dev/termination-log");
    set_default(container, "terminationMessagePolicy", "File");
    set_default(container, "resources", Map::new());
    items_mut(container, "ports").for_each(|port| set_default(port, "protocol", "TCP"));
    for name in ["livenessProbe", "readinessProbe", "startupProbe"] {
        if let Some(probe) = map_mut(container, name) {
            default_probe(probe);
        }
    }
    for name in ["postStart", "preStop"] {
        if let Some(handler) = map_mut(container, "lifecycle").and_then(|lifecycle| map_mut(lifecycle, name))
        {
            default_handler(handler);
        }
    }
    for from in items_mut(container, "env").filter_map(|variable| map_mut(variable, "valueFrom")) {
        if let Some(field) = map_mut(from, "fieldRef") {
            set_default(field, "apiVersion", "v1");
        }
        if let Some(key) = map_mut(from, "fileKeyRef") {
            set_default(key, "optional", false);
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
        set_default_if_zero(probe, field, value);
    }
    default_handler(probe);
}

fn default_handler(handler: &mut JsonMap) {
    if let Some(http) = map_mut(handler, "httpGet") {
        set_default(http, "path", "/");
        set_default(http, "scheme", "HTTP");
    }
    if let Some(grpc) = map_mut(handler, "grpc") {
        set_default(grpc, "service", "");
    }
}

fn default_volume(volume: &mut JsonMap) {
    if volume.keys().all(|key| key == "name") {
        volume.insert("emptyDir".to_owned(), json!({}));
    }
    for source in ["secret", "configMap", "downwardAPI", "projected"] {
        if let Some(source) = map_mut(volume, source) {
            set_default(source, "defaultMode", 0o644);
        }
    }
    volume_source::default_fields(volume);
    if let Some(image) = map_mut(volume, "image") {
        let policy = pull_policy(image.get("reference").and_then(Value::as_str).unwrap_or_default());
        set_default(image, "pullPolicy", policy);
    }
    let claim = map_mut(volume, "ephemeral").and_then(|source| map_mut(source, "volumeClaimTemplate"));
    if let Some(spec) = claim.and_then(|claim| map_mut(claim, "spec")) {
        set_default(spec, "volumeMode", "Filesystem");
    }
    default_field_refs(map_mut(volume, "downwardAPI"));
    let Some(projected) = map_mut(volume, "projected") else { return };
    for source in items_mut(projected, "sources") {
        if let Some(token) = map_mut(source, "serviceAccountToken") {
            set_default(token, "expirationSeconds", 3600);
        }
        default_field_refs(map_mut(source, "downwardAPI"));
    }
}

fn default_field_refs(downward: Option<&mut JsonMap>) {
    for item in downward.into_iter().flat_map(|source| items_mut(source, "items")) {
        if let Some(field) = map_mut(item, "fieldRef") {
            set_default(field, "apiVersion", "v1");
        }
    }
}

/// Sets missing requests to the limits. Only for pods: templates are not changed.
pub(super) fn requests_from_limits(spec: &mut JsonMap) {
    for list in ["initContainers", "containers"] {
        for container in items_mut(spec, list) {
            let Some(resources) = map_mut(container, "resources") else { continue };
            let limits = resources.get("limits").and_then(Value::as_object).cloned();
            let Some(limits) = limits.filter(|limits| !limits.is_empty()) else { continue };
            let Some(requests) = ensure_map(resources, "requests") else { continue };
            for (name, limit) in limits {
                set_default(requests, &name, limit);
            }
        }
    }
}

/// On the host network, a container port is a port of the host. Only for pods.
pub(super) fn default_host_ports(spec: &mut JsonMap) {
    if spec.get("hostNetwork") != Some(&Value::Bool(true)) {
        return;
    }
    for list in ["initContainers", "containers"] {
        for container in items_mut(spec, list) {
            for port in items_mut(container, "ports") {
                // Here zero means that the field is missing, as in Kubernetes.
                let given = port.get("hostPort").and_then(Value::as_i64).unwrap_or_default() != 0;
                if let Some(number) = port.get("containerPort").filter(|_| !given).cloned() {
                    port.insert("hostPort".to_owned(), number);
                }
            }
        }
    }
}
