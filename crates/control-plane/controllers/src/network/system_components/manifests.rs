//! The manifests of the system namespaces, the Service `kubernetes` and the proxy, and the parts that all
//! components share.

use std::collections::BTreeMap;

use xebec_apimachinery::ip::{IpFamily, address_at};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{PodSpec, pod_spec};

use super::{node_spread, privileges};
use crate::ensure::object;
use crate::network::endpoint_slice::MANAGED_BY;
use crate::network::endpoint_slice::mirroring::SKIP_LABEL;
use crate::view::ClusterSettings;

pub(super) const NAMESPACES: [&str; 4] = ["default", "kube-node-lease", "kube-public", "kube-system"];
pub(super) const KUBERNETES: &str = "kubernetes";
pub(super) const PROXY: &str = "kube-proxy";
pub(super) const PROXY_METRICS_PORT: u16 = 10249;
pub(super) const KUBE_SYSTEM: &str = "kube-system";
/// The ConfigMap with the addresses of the masters, and its key.
pub(super) const MASTERS: &str = "masters";
const SERVERS: &str = "servers";

pub(super) fn namespace(name: &str) -> Object {
    object(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}))
}

/// `default/kubernetes`, with the first address of the Service network. `None` without masters.
pub(super) fn kubernetes_service(settings: &ClusterSettings, masters: &[String]) -> Option<Object> {
    let address = address_at(settings.service_cidr.primary(), 1);
    let port = masters.iter().filter_map(|master| split_host_port(master)).map(|(_, port)| port).min()?;
    Some(object(json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"namespace": "default", "name": KUBERNETES,
            "labels": {"component": "apiserver", "provider": "kubernetes"}},
        "spec": {"type": "ClusterIP", "clusterIP": address, "clusterIPs": [address],
            "ports": [{"name": "https", "port": 443, "protocol": "TCP", "targetPort": port}]},
    })))
}

/// One slice per port. The first one has the name of the Service.
///
/// An unavailable master stays listed as not ready, because the proxies keep other Services off the listed ports.
pub(super) fn kubernetes_slices(masters: &[String], unavailable: &[String], family: IpFamily) -> Vec<Object> {
    let ports = group_by_port(masters, |master, host| {
        let is_ready = !unavailable.iter().any(|it| it == master);
        json!({"addresses": [host], "conditions": {"ready": is_ready, "serving": is_ready, "terminating": false}})
    });
    let first = ports.keys().next().copied();
    let name =
        |port| if Some(port) == first { KUBERNETES.to_owned() } else { format!("{KUBERNETES}-{port}") };
    ports
        .into_iter()
        .map(|(port, endpoints)| {
            object(json!({
                "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
                "metadata": {"namespace": "default", "name": name(port),
                    "labels": {SERVICE_NAME: KUBERNETES, MANAGED_BY: "xebec-system-components"}},
                "addressType": family.name(),
                "ports": [{"name": "https", "port": port, "protocol": "TCP"}],
                "endpoints": endpoints,
            }))
        })
        .collect()
}

/// The masters for clients that read no slices, such as Prometheus, which must go on scraping unavailable ones.
pub(super) fn kubernetes_endpoints(masters: &[String], unavailable: &[String]) -> Object {
    let available = Vec::from_iter(masters.iter().filter(|it| !unavailable.contains(it)).cloned());
    let by_port = |masters: &[String]| group_by_port(masters, |_, host| json!({"ip": host})).into_iter();
    let ports = |port: u16| json!([{"name": "https", "port": port, "protocol": "TCP"}]);
    let ready = by_port(&available).map(|(port, hosts)| json!({"addresses": hosts, "ports": ports(port)}));
    let not_ready =
        by_port(unavailable).map(|(port, hosts)| json!({"notReadyAddresses": hosts, "ports": ports(port)}));
    let subsets = ready.chain(not_ready);
    object(json!({
        "apiVersion": "v1", "kind": "Endpoints",
        "metadata": {"namespace": "default", "name": KUBERNETES, "labels": {SKIP_LABEL: "true"}},
        "subsets": subsets.collect::<Value>(),
    }))
}

/// Publishes the Service network.
pub(super) fn service_cidr(settings: &ClusterSettings) -> Object {
    object(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR",
        "metadata": {"name": KUBERNETES}, "spec": {"cidrs": Vec::from_iter(settings.service_cidr.ranges().map(|range| range.to_string()))},
    }))
}

fn group_by_port(masters: &[String], describe: impl Fn(&str, &str) -> Value) -> BTreeMap<u16, Vec<Value>> {
    let mut ports: BTreeMap<u16, Vec<Value>> = BTreeMap::new();
    for master in masters {
        let Some((host, port)) = split_host_port(master) else { continue };
        ports.entry(port).or_default().push(describe(master, host));
    }
    ports
}

fn split_host_port(master: &str) -> Option<(&str, u16)> {
    let (host, port) = master.rsplit_once(':')?;
    Some((host.trim_matches(['[', ']']), port.parse().ok()?))
}

/// The port that a ServiceMonitor names. Its target is a number: a new port in a pod template would restart
/// the pods when the masters are upgraded.
pub(super) fn metrics_port(port: u16) -> Value {
    json!({"name": "metrics", "port": port, "protocol": "TCP", "targetPort": port})
}

/// A headless Service that lists the pods of a component for Prometheus.
pub(super) fn metrics_service(component: &str, port: u16) -> Object {
    // Unchecked keys: labels.
    let labels = json!({"k8s-app": component});
    object(json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"namespace": KUBE_SYSTEM, "name": format!("{component}-metrics"), "labels": labels},
        "spec": {"type": "ClusterIP", "clusterIP": "None", "selector": labels, "ports": [metrics_port(port)]},
    }))
}

/// The ServiceAccount of a component.
pub(super) fn account(component: &str) -> Object {
    let metadata = json!({"namespace": KUBE_SYSTEM, "name": component});
    object(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}))
}

/// The Deployment of a component whose pods run on different nodes if possible.
pub(super) fn spread_deployment(
    component: &str,
    replicas: u32,
    max_surge: &Value,
    mut spec: PodSpec,
) -> Object {
    // Unchecked keys: labels.
    let labels = json!({"k8s-app": component});
    pod_spec::TOPOLOGY_SPREAD_CONSTRAINTS.set(&mut spec, node_spread::spread_constraints(component));
    object(json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"namespace": KUBE_SYSTEM, "name": component, "labels": labels},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": labels},
            "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 1, "maxSurge": max_surge}},
            "template": {"metadata": {"labels": labels}, "spec": spec},
        },
    }))
}

/// Adds a pod on every node to a component's Deployment. An update starts the new pod first.
pub(super) fn daemon_set_beside(component: &str, name: &str, mut spec: PodSpec) -> Object {
    // Unchecked keys: labels.
    let labels = json!({"k8s-app": component, "component": name});
    pod_spec::TOLERATIONS.push(&mut spec, json!({"operator": "Exists"}));
    object(json!({
        "apiVersion": "apps/v1", "kind": "DaemonSet",
        "metadata": {"namespace": KUBE_SYSTEM, "name": name, "labels": labels},
        "spec": {
            "selector": {"matchLabels": labels},
            "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 0, "maxSurge": "10%"}},
            "template": {"metadata": {"labels": labels}, "spec": spec},
        },
    }))
}

/// The addresses of the masters, for the proxy, which starts before the Service `kubernetes` works.
pub(super) fn masters_config_map(masters: &[String]) -> Object {
    let mut masters = masters.to_vec();
    masters.sort();
    object(json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": KUBE_SYSTEM, "name": MASTERS},
        "data": {SERVERS: masters.join(",")},
    }))
}

/// The proxy on every node. It starts with the addresses of the masters, since the Service
/// `kubernetes` needs a running proxy, and reads later changes from a volume. The template refers
/// to a ConfigMap instead of the addresses: a change of the template would replace all proxies.
pub(super) fn proxy_daemon_set(settings: &ClusterSettings) -> Object {
    // Unchecked keys: labels.
    let labels = json!({"k8s-app": PROXY});
    let field = |path: &str| json!({"fieldRef": {"apiVersion": "v1", "fieldPath": path}});
    let container = json!({
        "name": PROXY, "image": settings.system_image, "imagePullPolicy": "IfNotPresent",
        "command": ["/xebec", "proxy"],
        "env": [
            {"name": "XEBEC_SERVERS", "valueFrom": {"configMapKeyRef": {"name": MASTERS, "key": SERVERS}}},
            {"name": "XEBEC_SERVICE_CIDR", "value": settings.service_cidr.to_string()},
            {"name": "XEBEC_POD_CIDR", "value": settings.pod_cidr.to_string()},
            {"name": "NODE_NAME", "valueFrom": field("spec.nodeName")},
        ],
        // No memory limit: exceeding it would interrupt all connections of the node.
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}},
        "securityContext": privileges::proxy_container_context(),
        "volumeMounts": [
            {"name": "settings", "mountPath": "/run/xebec/ipv4"},
            {"name": MASTERS, "mountPath": "/run/xebec/masters", "readOnly": true},
        ],
    });
    object(json!({
        "apiVersion": "apps/v1", "kind": "DaemonSet",
        "metadata": {"namespace": KUBE_SYSTEM, "name": PROXY, "labels": labels},
        "spec": {
            "selector": {"matchLabels": labels},
            "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": "10%"}},
            "template": {
                "metadata": {"labels": labels},
                "spec": {
                    "hostNetwork": true, "serviceAccountName": PROXY, "priorityClassName": "system-node-critical",
                    "terminationGracePeriodSeconds": 30,
                    "tolerations": [{"operator": "Exists"}],
                    "containers": [container],
                    "volumes": [
                        // Mounted outside of /proc, which is read-only in unprivileged containers.
                        {"name": "settings", "hostPath": {"path": "/proc/sys/net/ipv4", "type": "Directory"}},
                        {"name": MASTERS, "configMap": {"name": MASTERS}},
                    ],
                },
            },
        },
    }))
}
