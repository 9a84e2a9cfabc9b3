//! The cluster's DNS servers: a Deployment with two replicas behind the Service `kube-dns`. The
//! Service has the tenth address of the Service network, which is the nameserver in every pod's
//! resolv.conf.
//!
//! Each node asks its own server first. With more nodes than replicas, a DaemonSet gives each one.

use jiff::Timestamp;
use xebec_apimachinery::ip::address_at;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::built_in_part::BuiltInPart;
use xebec_model::{Container, PodSpec, container, workload};

use super::manifests::{KUBE_SYSTEM, account, daemon_set_beside, metrics_port, spread_deployment};
use super::pod_templates::ensure_workload;
use super::{node_spread, privileges};
use crate::ensure::{ensure, object};
use crate::plan::Plan;
use crate::resources::{DAEMON_SETS, DEPLOYMENTS, NODES, SERVICE_ACCOUNTS, SERVICES};
use crate::view::{ClusterSettings, ClusterView};

/// The name of all these objects, as in Kubernetes.
const NAME: &str = "kube-dns";
const PER_NODE: &str = "kube-dns-per-node";
/// The offset of the Service's address in the Service network. The allocator reserves it.
const ADDRESS_OFFSET: u32 = 10;
/// Two, so that DNS works while one pod is replaced.
const REPLICAS: u32 = 2;
const COMMAND: [&str; 2] = ["/xebec", "dns"];
const HEALTH_PORT: u16 = 8080;
const METRICS_PORT: u16 = 9153;

/// Whether an object belongs to the DNS servers.
pub(super) fn is_managed(object: &Object) -> bool {
    object.namespace() == KUBE_SYSTEM && object.name() == NAME
}

/// Creates missing objects and corrects changed ones.
pub(super) fn ensure_all(view: &dyn ClusterView, now: Timestamp, plan: &mut Plan) {
    let settings = view.settings();
    if settings.disables(BuiltInPart::Dns) {
        return remove_servers(view, plan);
    }
    ensure(view, SERVICES, service(settings), plan);
    // The built-in role `system:kube-dns` is bound to it.
    ensure(view, SERVICE_ACCOUNTS, account(NAME), plan);
    ensure_workload(
        view,
        DEPLOYMENTS,
        spread_deployment(NAME, REPLICAS, &json!("25%"), server_spec(settings)),
        plan,
    );
    if view.names(NODES).len() > REPLICAS as usize {
        ensure_workload(view, DAEMON_SETS, daemon_set_beside(NAME, PER_NODE, server_spec(settings)), plan);
    } else if let Some(stored) = view.get(DAEMON_SETS, KUBE_SYSTEM, PER_NODE) {
        plan.delete(DAEMON_SETS, &stored);
    }
    node_spread::separate_pods(view, now, NAME, REPLICAS, plan);
}

/// The Service stays, because pods have its address. A replacement may change it, and may use the same names.
fn remove_servers(view: &dyn ClusterView, plan: &mut Plan) {
    if view.get(SERVICES, KUBE_SYSTEM, NAME).is_none() {
        plan.create(service(view.settings()));
    }
    let is_own = |stored: &Object| {
        let mut containers = workload::spec::template::spec::CONTAINERS.get(stored);
        containers.any(|it| container::COMMAND.get(it).eq(COMMAND))
    };
    for (resource, name) in [(DEPLOYMENTS, NAME), (DAEMON_SETS, PER_NODE)] {
        if let Some(own) = view.get(resource, KUBE_SYSTEM, name).filter(is_own) {
            plan.delete(resource, &own);
        }
    }
}

fn service(settings: &ClusterSettings) -> Object {
    let address = address_at(settings.service_cidr.primary(), ADDRESS_OFFSET);
    object(json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"namespace": KUBE_SYSTEM, "name": NAME,
            "labels": {"k8s-app": NAME, "kubernetes.io/cluster-service": "true", "kubernetes.io/name": "Xebec"}},
        "spec": {"type": "ClusterIP", "clusterIP": address, "clusterIPs": [address],
            "selector": {"k8s-app": NAME},
            "ports": [
                {"name": "dns", "port": 53, "protocol": "UDP", "targetPort": 53},
                {"name": "dns-tcp", "port": 53, "protocol": "TCP", "targetPort": 53},
                metrics_port(METRICS_PORT),
            ]},
    }))
}

/// The pods reach the masters through the Service `kubernetes`, so that a change of the masters
/// does not restart them.
fn server_spec(settings: &ClusterSettings) -> PodSpec {
    let probe = |path: &str| json!({"path": path, "port": HEALTH_PORT, "scheme": "HTTP"});
    let mut container = Container::from(json!({
        "name": "dns", "image": settings.system_image, "imagePullPolicy": "IfNotPresent",
        "command": COMMAND,
        "env": [
            {"name": "XEBEC_SERVICE_CIDR", "value": settings.service_cidr.to_string()},
            {"name": "XEBEC_POD_CIDR", "value": settings.pod_cidr.to_string()},
            {"name": "POD_IP", "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": "status.podIP"}}},
        ],
        "ports": [
            {"name": "dns", "containerPort": 53, "protocol": "UDP"},
            {"name": "dns-tcp", "containerPort": 53, "protocol": "TCP"},
        ],
        "readinessProbe": {"httpGet": probe("/readyz"), "periodSeconds": 5, "timeoutSeconds": 5},
        "livenessProbe": {"httpGet": probe("/healthz"), "periodSeconds": 10, "timeoutSeconds": 5},
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "256Mi"}},
        "securityContext": privileges::server_container_context(),
    }));
    if let Some(domain) = &settings.domain {
        container::ENV.push(&mut container, json!({"name": "XEBEC_CLUSTER_DOMAIN", "value": domain}));
    }
    let spec = json!({
        "serviceAccountName": NAME, "dnsPolicy": "Default", "securityContext": privileges::server_pod_context(),
        "priorityClassName": "system-cluster-critical", "terminationGracePeriodSeconds": 10,
        "tolerations": [
            {"key": "CriticalAddonsOnly", "operator": "Exists"},
            {"key": "node-role.kubernetes.io/control-plane", "operator": "Exists", "effect": "NoSchedule"},
        ],
        "containers": [container],
    });
    spec.into()
}
