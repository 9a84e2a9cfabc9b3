//! Explains a Service: which pods it selects, whether they are ready and listen, and whether its traffic arrives.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::field::IntOrString;
use xebec_model::pod::{is_ready as is_ready_pod, is_terminal, runs_only_system_image};
use xebec_model::service::has_cluster_ip;
use xebec_model::service::spec;
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::workload::spec::template;
use xebec_model::{ServicePort, ServiceType, endpoint, endpoint_slice, service_port};
use xebec_service_routes::route_budget::MAX_ROUTES_PER_NAMESPACE;

use super::{pod, workload};
use crate::causes::traffic::{self, failed_lookups, listening, missing_servers, summary};
use crate::causes::{log_clue, ready_pods, sleep};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::{self, format_ports};
use crate::evidence::indexed_objects::IndexKey;
use crate::evidence::service_backend::ServiceBackend;
use crate::explanation::Explanation;
use crate::similar;
use crate::wording::{alternatives, count, label_pairs, list, singular_or_plural};

/// Explains the state of a Service.
pub(crate) fn explain(facts: &ClusterFacts, service: &Object) -> Explanation {
    let endpoints = explain_endpoints(facts, service, None);
    if !endpoints.is_healthy() || spec::TYPE.is(service, ServiceType::ExternalName) {
        return endpoints;
    }
    let backend = ServiceBackend::new(facts, service);
    let problem = missing_servers::explain_service(facts, &backend)
        .or_else(|| traffic::explain_failures(facts, service))
        .or_else(|| listening::explain_unmapped_port(facts, &backend))
        .or_else(|| failed_lookups::explain_misspelled(facts, service))
        .or_else(|| traffic::explain_limits(facts, &backend.pods));
    let verdict = match problem {
        Some(problem) => problem.about(service),
        None => summary::add_for_service(facts, service, endpoints),
    };
    ready_pods::check(facts, &backend.pods, verdict)
}

/// Explains whether a Service has endpoints that take connections, at the port that a client uses or at any.
pub(crate) fn explain_endpoints(
    facts: &ClusterFacts,
    service: &Object,
    used: Option<&ServicePort>,
) -> Explanation {
    if spec::TYPE.is(service, ServiceType::ExternalName) {
        if let Some(clue) = log_clue::explain_alias(facts, service) {
            return Explanation::unhealthy(service, format!("leads nowhere: {}.", clue.cause)).fix(clue.fix);
        }
        let host = spec::EXTERNAL_NAME.get(service);
        return Explanation::healthy(service, format!("is an alias for the external name {host}."));
    }
    if let Some((label, proxy)) =
        service.labels().find(|(key, _)| *key == xebec_model::well_known::SERVICE_PROXY_NAME)
    {
        let summary =
            format!("is not served by the built-in proxy: its label {label} leaves it to {proxy:?}.");
        return Explanation::unhealthy(service, summary).fix("Remove the label, unless that proxy runs.");
    }
    if let Some(explanation) = explain_over_budget(facts, service) {
        return explanation;
    }
    let selector: Vec<(&str, &str)> = spec::SELECTOR.get(service).collect();
    if selector.is_empty() {
        return explain_without_selector(facts, service);
    }
    if count_ready_endpoints(facts, service) == 0
        && let Some(workload) = sleep::find_behind(facts, service)
    {
        return sleep::explain_service(service, workload);
    }
    let pods = facts.pods_matching(service.namespace(), &LabelSelector::from_pairs(selector.iter().copied()));
    let pods: Vec<&Object> = pods.into_iter().filter(|pod| !is_terminal(pod)).collect();
    if pods.is_empty() {
        return explain_no_matching_pods(facts, service, &selector);
    }
    if let Some(explanation) = explain_unknown_port_name(service, &pods) {
        return explanation;
    }
    let ready = pods.iter().filter(|pod| is_ready_pod(pod) && !pod.is_terminating()).count();
    if ready == 0 {
        return explain_no_ready_pods(facts, service, &pods);
    }
    let backend = ServiceBackend::new(facts, service);
    // The declared ports are only a hint, for when the real ones are not known.
    let port_problem = if listening::is_known(facts, &backend) {
        listening::explain(facts, &backend, used).map(|problem| problem.about(service))
    } else {
        explain_undeclared_port(service, &pods)
    };
    port_problem.unwrap_or_else(|| explain_healthy(facts, service, ready, pods.len()))
}

/// Whether a Service has a selector that no pod of its namespace matches.
#[must_use]
pub fn selects_nothing(facts: &ClusterFacts, service: &Object) -> bool {
    let selector = LabelSelector::from_pairs(spec::SELECTOR.get(service));
    !selector.is_empty() && facts.pods_matching(service.namespace(), &selector).is_empty()
}

fn explain_over_budget(facts: &ClusterFacts, service: &Object) -> Option<Explanation> {
    let namespace = service.namespace();
    facts.service_catalog().is_over_budget(service).then(|| {
        let summary = format!(
            "is not served: namespace {namespace} has more than {MAX_ROUTES_PER_NAMESPACE} routes \
             (ports times endpoints, addresses and source ranges), and it is among the largest Services."
        );
        Explanation::unhealthy(service, summary).fix("Give it fewer ports, or move it to another namespace.")
    })
}

fn explain_no_matching_pods(
    facts: &ClusterFacts,
    service: &Object,
    selector: &[(&str, &str)],
) -> Explanation {
    let namespace = service.namespace();
    let desired = label_pairs(selector).join(",");
    let summary =
        format!("has no endpoints: its selector {desired} matches no pod in namespace {namespace}.");
    let explanation = Explanation::unhealthy(service, summary);
    // If a workload's template has the selected labels, the cause is that it has no pods.
    let matcher = LabelSelector::from_pairs(selector.iter().copied());
    let mut workloads = ["Deployment", "DaemonSet", "StatefulSet"]
        .into_iter()
        .flat_map(|kind| facts.in_namespace(kind, namespace));
    let workload =
        workloads.find(|workload| matcher.matches_labels(template::metadata::LABELS.get(workload)));
    if let Some(workload) = workload {
        return explanation.caused_by(workload::explain(facts, workload));
    }
    let pods = facts.in_namespace("Pod", namespace);
    if let Some((nearest, names)) = similar::similar_labels(selector, &pods) {
        let verb = singular_or_plural(names.len(), "has", "have");
        return explanation.fix(format!(
            "Set spec.selector of the Service to {nearest}, which {} {verb}, or label the intended pods \
             with {desired}.",
            list(&names)
        ));
    }
    match facts.objects("Pod").find(|pod| matcher.matches(pod) && !is_terminal(pod)) {
        Some(pod) => {
            let other = pod.namespace();
            explanation.fix(format!(
                "Create the Service in namespace {other}, where such pods are: it selects only in its own."
            ))
        }
        None => explanation.reason("No pod in the namespace has similar labels.").fix(format!(
            "Correct its spec.selector, or apply the workload whose pods have the labels {desired}."
        )),
    }
}

fn explain_no_ready_pods(facts: &ClusterFacts, service: &Object, pods: &[&Object]) -> Explanation {
    let summary = format!(
        "has no ready endpoints: {} its selector, and {} ready.",
        match pods.len() {
            1 => "1 pod matches".to_owned(),
            many => format!("{many} pods match"),
        },
        if pods.len() == 1 { "it is not" } else { "none of them is" },
    );
    let worst = workload::worst_pod(pods).unwrap_or(pods[0]);
    Explanation::unhealthy(service, summary).caused_by(pod::explain(facts, worst))
}

/// Finds a named targetPort that no container declares.
fn explain_unknown_port_name(service: &Object, pods: &[&Object]) -> Option<Explanation> {
    let declared = declared_ports(pods);
    let names: Vec<&str> = declared.iter().map(|(_, name)| *name).filter(|name| !name.is_empty()).collect();
    for port in spec::PORTS.get(service) {
        let target = service_port::TARGET_PORT.text(port);
        if target.is_empty() || names.contains(&target) {
            continue;
        }
        let summary = format!(
            "has no endpoints for its port {}: its targetPort is {target}, and no container of {} that \
             it selects has a port with that name.",
            service_port::PORT.get(port),
            if pods.len() == 1 { "the pod".to_owned() } else { format!("the {} pods", pods.len()) },
        );
        let port_list = if declared.is_empty() { "none".to_owned() } else { list(&format_ports(&declared)) };
        let suggestion = similar::similar_name(target, names.iter().copied()).or(names.first().copied());
        let fix = match suggestion {
            Some(name) => format!("Set its targetPort to {name}, or name the container's port {target}."),
            None => format!("Set its targetPort to a number, or name the container's port {target}."),
        };
        return Some(
            Explanation::unhealthy(service, summary)
                .reason(format!("The containers declare {port_list}."))
                .fix(fix),
        );
    }
    None
}

/// Finds a numeric targetPort that no container declares, if the containers declare any ports.
fn explain_undeclared_port(service: &Object, pods: &[&Object]) -> Option<Explanation> {
    let declared = declared_ports(pods);
    // The cluster's own servers do not declare the port of their metrics, since a new port would restart them.
    if declared.is_empty()
        || service.namespace() == "kube-system" && pods.iter().all(|pod| runs_only_system_image(pod))
    {
        return None;
    }
    let is_declared = |number: i64| declared.iter().any(|(port, _)| *port == number);
    let (port, target_port) =
        spec::PORTS.get(service).find_map(|port| match service_port::TARGET_PORT.find(port)? {
            IntOrString::Int(target) if !is_declared(target) => Some((port, target)),
            _ => None,
        })?;
    let port_list = format_ports(&declared);
    let summary = format!(
        "has ready endpoints, but its port {} targets port {target_port}, and its pods only declare {}.",
        service_port::PORT.get(port),
        list(&port_list),
    );
    Some(
        Explanation::unhealthy(service, summary)
            .reason("Connections are refused unless a container listens on the undeclared port.")
            .fix(format!(
                "Set its targetPort to {}, or declare port {target_port}.",
                alternatives(&port_list)
            )),
    )
}

/// All distinct ports that the containers of these pods declare.
fn declared_ports<'a>(pods: &[&'a Object]) -> Vec<(i64, &'a str)> {
    let mut all: Vec<(i64, &str)> = Vec::new();
    for container in pods.iter().flat_map(|pod| container::in_start_order(pod)) {
        for port in container.ports() {
            if !all.contains(&port) {
                all.push(port);
            }
        }
    }
    all
}

/// The number of ready endpoints in the Service's EndpointSlices.
fn count_ready_endpoints(facts: &ClusterFacts, service: &Object) -> usize {
    let belongs_to_service = |slice: &&Object| {
        slice.namespace() == service.namespace()
            && slice.labels().any(|label| label == (SERVICE_NAME, service.name()))
    };
    let endpoints = facts
        .objects_by("EndpointSlice", IndexKey::LabelValue, service.name())
        .filter(belongs_to_service)
        .flat_map(|slice| endpoint_slice::ENDPOINTS.get(slice));
    endpoints.filter(|endpoint| endpoint::conditions::READY.find(endpoint) != Some(false)).count()
}

/// Whether the Service has ready pods or endpoints, or can wake some, regardless of its ports.
pub(crate) fn is_ready(facts: &ClusterFacts, service: &Object) -> bool {
    let selector: Vec<(&str, &str)> = spec::SELECTOR.get(service).collect();
    if selector.is_empty() {
        return count_ready_endpoints(facts, service) > 0;
    }
    let pods = facts.pods_matching(service.namespace(), &LabelSelector::from_pairs(selector));
    pods.iter().any(|pod| is_ready_pod(pod) && !pod.is_terminating())
        || has_cluster_ip(service) && sleep::find_behind(facts, service).is_some()
}

fn explain_without_selector(facts: &ClusterFacts, service: &Object) -> Explanation {
    let found = count_ready_endpoints(facts, service);
    if found == 0 {
        let summary = "has no endpoints: it has no selector and no EndpointSlice with a ready endpoint.";
        let fix = format!(
            "Give it a selector, or create an EndpointSlice with the label {SERVICE_NAME}={}.",
            service.name()
        );
        return Explanation::unhealthy(service, summary).fix(fix);
    }
    let verb = singular_or_plural(found, "is", "are");
    let endpoints = count(found, "endpoint");
    let summary = format!("is healthy: it has no selector, and {endpoints} {verb} configured manually.");
    Explanation::healthy(service, summary)
}

fn explain_healthy(facts: &ClusterFacts, service: &Object, ready: usize, all: usize) -> Explanation {
    if facts.has_kind("EndpointSlice") && count_ready_endpoints(facts, service) == 0 {
        let summary = "has ready pods, which its EndpointSlices do not list yet.";
        return Explanation::unhealthy(service, summary).fix(workload::RETRY_SHORTLY);
    }
    let address = match spec::CLUSTER_IP.get(service) {
        "None" | "" if spec::PORTS.get(service).is_empty() => {
            let summary = format!("is healthy: its DNS name leads to its ready pods ({ready} of {all}).");
            return Explanation::healthy(service, summary);
        }
        "None" | "" => "its DNS name on",
        address => address,
    };
    let ports: Vec<String> =
        spec::PORTS.get(service).map(|port| service_port::PORT.get(port).to_string()).collect();
    let node_ports =
        spec::PORTS.get(service).map(|port| service_port::NODE_PORT.get(port)).filter(|port| *port > 0);
    let node_ports: Vec<String> = node_ports.map(|port| port.to_string()).collect();
    let node_port_clause = match node_ports.as_slice() {
        [] => String::new(),
        ports => format!(" and node port {}", list(ports)),
    };
    let summary = format!(
        "is healthy: it routes {address} port {}{node_port_clause} to its ready pods ({ready} of {all}).",
        list(&ports),
    );
    Explanation::healthy(service, summary)
}
