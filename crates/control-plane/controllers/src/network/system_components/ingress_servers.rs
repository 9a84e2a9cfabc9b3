//! The ingress: an IngressClass, a Deployment with two replicas, and a Service with node ports. Its
//! permissions are the built-in role `system:ingress`.
//!
//! While trusted proxies are configured, or while it is in use on more nodes than it has replicas, a DaemonSet adds
//! a pod to every node: only a pod on the node that a client connects to sees its address.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::MEMORY_LIMIT_GIB;
use xebec_json::json;
use xebec_model::built_in_ingress::{DISABLED_BY_CONFIG, is_disabled, needs_true_peers};
use xebec_model::built_in_part::BuiltInPart;
use xebec_model::ingress_class::CONTROLLER;
use xebec_model::object::metadata;
use xebec_model::well_known::IS_DEFAULT_INGRESS_CLASS;
use xebec_model::{Container, PodSpec, ServiceType, container, service, service_port};
use xebec_service_routes::load_balancer::{IN_USE_SINCE, declared_ports};

use super::manifests::{KUBE_SYSTEM, account, daemon_set_beside, metrics_service, spread_deployment};
use super::pod_templates::ensure_workload;
use super::{node_spread, privileges, second_family};
use crate::ensure::{ensure, object};
use crate::network::gateway::has_served_gateway;
use crate::object_link::ObjectLink;
use crate::plan::Plan;
use crate::resources::{DAEMON_SETS, DEPLOYMENTS, INGRESS_CLASSES, NODES, PODS, SERVICE_ACCOUNTS, SERVICES};
use crate::view::{ClusterSettings, ClusterView};

const NAME: &str = "ingress";
const PER_NODE: &str = "ingress-per-node";
const CLASS: &str = "xebec";
/// Two, so that the ingress works while one pod is replaced.
const REPLICAS: u32 = 2;
/// The node ports for HTTP and HTTPS.
const HTTP_NODE_PORT: u16 = 30880;
const HTTPS_NODE_PORT: u16 = 30443;
/// It has a Service of its own, because every port of the main one is public.
const METRICS_PORT: u16 = 10254;
/// Longer than `xebec ingress` waits for open requests.
const GRACE_SECONDS: u32 = 30;

/// Whether an object belongs to the ingress.
pub(super) fn is_managed(resource: &str, object: &Object) -> bool {
    match resource {
        INGRESS_CLASSES => object.name() == CLASS,
        DEPLOYMENTS | SERVICES | SERVICE_ACCOUNTS => {
            object.namespace() == KUBE_SYSTEM && object.name() == NAME
        }
        DAEMON_SETS => object.namespace() == KUBE_SYSTEM && object.name() == PER_NODE,
        _ => false,
    }
}

/// Creates missing objects and corrects changed ones.
pub(super) fn ensure_all(view: &dyn ClusterView, now: Timestamp, plan: &mut Plan) {
    let settings = ingress_service(view).unwrap_or_default();
    // The proxies and `why` learn of the setting through the Service.
    match (view.settings().disables(BuiltInPart::Ingress), settings.annotation(DISABLED_BY_CONFIG)) {
        (true, Some("true")) | (false, None) => {}
        (false, Some(_)) => {
            let mut unmarked = settings.clone();
            metadata::ANNOTATIONS.remove_key(&mut unmarked, DISABLED_BY_CONFIG);
            return plan.update(&settings, unmarked);
        }
        (true, _) => {
            let mut marked = closed_service(view.settings());
            metadata::ANNOTATIONS.insert(&mut marked, DISABLED_BY_CONFIG, "true");
            return ensure(view, SERVICES, marked, plan);
        }
    }
    if is_disabled(&settings) {
        for (resource, namespace, name) in [
            (INGRESS_CLASSES, "", CLASS),
            (DEPLOYMENTS, KUBE_SYSTEM, NAME),
            (DAEMON_SETS, KUBE_SYSTEM, PER_NODE),
        ] {
            view.get(resource, namespace, name).iter().for_each(|stored| plan.delete(resource, stored));
        }
        return ensure(view, SERVICES, closed_service(view.settings()), plan);
    }
    // Its spec cannot change, and whether it is the default is up to the user.
    if view.get(INGRESS_CLASSES, "", CLASS).is_none() {
        plan.create(class());
    }
    ensure(view, SERVICE_ACCOUNTS, account(NAME), plan);
    ensure(view, SERVICES, open_service(view, &settings), plan);
    ensure(view, SERVICES, metrics_service(NAME, METRICS_PORT), plan);
    let earlier_writes = plan.actions.len();
    ensure_workload(
        view,
        DEPLOYMENTS,
        spread_deployment(NAME, REPLICAS, &json!(1), server_spec(view.settings())),
        plan,
    );
    // One pod goes at a time, and none beside a change of the template.
    if plan.actions.len() == earlier_writes
        && let Some(pod) = second_family::pod_without(view, now, NAME)
    {
        plan.delete(PODS, &pod);
    } else {
        node_spread::separate_pods(view, now, NAME, REPLICAS, plan);
    }
    let is_in_use = settings.annotation(IN_USE_SINCE).is_some() || has_served_gateway(view);
    if needs_true_peers(&settings) || (is_in_use && view.names(NODES).len() > REPLICAS as usize) {
        ensure_workload(
            view,
            DAEMON_SETS,
            daemon_set_beside(NAME, PER_NODE, server_spec(view.settings())),
            plan,
        );
    } else if let Some(stored) = view.get(DAEMON_SETS, KUBE_SYSTEM, PER_NODE) {
        plan.delete(DAEMON_SETS, &stored);
    }
}

/// The stored Service of the ingress.
pub(crate) fn ingress_service(view: &dyn ClusterView) -> Option<Object> {
    view.get(SERVICES, KUBE_SYSTEM, NAME)
}

fn class() -> Object {
    object(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
        "metadata": {"name": CLASS, "annotations": {IS_DEFAULT_INGRESS_CLASS: "true"}},
        "spec": {"controller": CONTROLLER},
    }))
}

/// The Service while the ingress is switched off: it has the settings, and no port of the nodes.
fn closed_service(settings: &ClusterSettings) -> Object {
    let policy = if settings.service_cidr.ranges().count() > 1 { "PreferDualStack" } else { "SingleStack" };
    let port =
        |name: &str, port: u16| json!({"name": name, "port": port, "protocol": "TCP", "targetPort": name});
    object(json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"namespace": KUBE_SYSTEM, "name": NAME, "labels": {"k8s-app": NAME}},
        "spec": {
            "type": "ClusterIP",
            "ipFamilyPolicy": policy, "selector": {"k8s-app": NAME},
            "ports": [port("http", 80), port("https", 443)],
        },
    }))
}

/// The Service with its usual node ports. For one that it cannot have, the API chooses another.
fn open_service(view: &dyn ClusterView, stored: &Object) -> Object {
    let has_port = |service: &Object, number: u16| {
        declared_ports(service).any(|(_, node_port)| node_port.is_some_and(|port| port.number == number))
    };
    let is_free = |number: u16| {
        view.settings().node_ports.contains(&number)
            && view.related(&ObjectLink::EdgeServices).iter().all(|other| !has_port(other, number))
    };
    let mut open = closed_service(view.settings());
    // By this type, an administrator asks for an address of the pool.
    let is_balanced = service::spec::TYPE.is(stored, ServiceType::LoadBalancer);
    service::spec::TYPE
        .set(&mut open, if is_balanced { ServiceType::LoadBalancer } else { ServiceType::NodePort });
    for (port, number) in service::spec::PORTS.items_mut(&mut open).zip([HTTP_NODE_PORT, HTTPS_NODE_PORT]) {
        if has_port(stored, number) || is_free(number) {
            service_port::NODE_PORT.set(port, number);
        }
    }
    open
}

/// The pods reach the masters through the Service `kubernetes`, so that a change of the masters
/// does not restart them.
fn server_spec(settings: &ClusterSettings) -> PodSpec {
    let mut container = Container::from(json!({
        "name": NAME, "image": settings.system_image, "imagePullPolicy": "IfNotPresent",
        "command": ["/xebec", "ingress"],
        "ports": [
            {"name": "http", "containerPort": 8080, "protocol": "TCP"},
            {"name": "https", "containerPort": 8443, "protocol": "TCP"},
        ],
        // The server listens once it knows all rules.
        "readinessProbe": {"tcpSocket": {"port": "http"}, "periodSeconds": 5, "failureThreshold": 2},
        // The memory for the maximum number of connections.
        "resources": {"requests": {"cpu": "50m", "memory": "32Mi"}, "limits": {"memory": format!("{MEMORY_LIMIT_GIB}Gi")}},
        "securityContext": privileges::server_container_context(),
    }));
    if settings.pod_cidr.wildcard().is_ipv6() {
        let addresses = [("XEBEC_INGRESS_HTTP", "[::]:8080"), ("XEBEC_INGRESS_HTTPS", "[::]:8443")];
        container::ENV
            .set(&mut container, addresses.map(|(name, value)| json!({"name": name, "value": value})));
    }
    json!({
        "serviceAccountName": NAME, "priorityClassName": "system-cluster-critical",
        "terminationGracePeriodSeconds": GRACE_SECONDS, "securityContext": privileges::server_pod_context(),
        "containers": [container],
    })
    .into()
}
