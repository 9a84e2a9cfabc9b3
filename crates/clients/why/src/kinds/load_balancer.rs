//! Explains the external addresses of a Service. Clients inside the cluster do not depend on them.

use xebec_apimachinery::object::Object;
use xebec_messages::port_conflict::PortConflict;
use xebec_model::service::{spec, status};
use xebec_model::well_known::LOAD_BALANCER_PORTS_ERROR;
use xebec_model::{ConditionStatus, condition, event, load_balancer_ingress};

use super::service;
use crate::causes::traffic::missing_servers;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{inline_message, list};

/// Explains the state of a Service of type LoadBalancer.
pub(crate) fn explain(facts: &ClusterFacts, service: &Object) -> Explanation {
    let backends = service::explain(facts, service);
    match (port_problem(service).or_else(|| address_problem(facts, service)), backends.is_healthy()) {
        (Some(problem), true) => problem,
        (Some(problem), false) => problem.merge(backends),
        // No node announces the address of a Service without ready pods, so this comes after those.
        (None, true) => missing_servers::explain_unannounced(facts, service)
            .unwrap_or_else(|| backends.reason(describe_addresses(service))),
        (None, false) => backends,
    }
}

fn port_problem(service: &Object) -> Option<Explanation> {
    let error = condition::find_with(service, LOAD_BALANCER_PORTS_ERROR, ConditionStatus::True)?;
    let message = inline_message(condition::MESSAGE.get(error));
    let PortConflict { cause, is_with_ingress } = PortConflict::parse(&message);
    let fix = if is_with_ingress {
        "Choose another port in spec.ports, or expose the Service with an Ingress."
    } else {
        "Choose another port in spec.ports."
    };
    Some(Explanation::unhealthy(service, format!("lacks an external port: {cause}.")).fix(fix))
}

fn address_problem(facts: &ClusterFacts, service: &Object) -> Option<Explanation> {
    if !status::load_balancer::INGRESS.get(service).is_empty() {
        return None;
    }
    let warning = facts.latest_event(service, "AddressUnavailable")?;
    Some(Explanation::unhealthy(
        service,
        format!("has no external address: {}.", inline_message(event::MESSAGE.get(warning))),
    ))
}

fn describe_addresses(service: &Object) -> String {
    let entries = status::load_balancer::INGRESS.get(service);
    let addresses = entries
        .flat_map(|entry| [load_balancer_ingress::IP.get(entry), load_balancer_ingress::HOSTNAME.get(entry)]);
    let addresses: Vec<&str> = addresses.filter(|address| !address.is_empty()).collect();
    match (addresses.is_empty(), spec::LOAD_BALANCER_CLASS.get(service)) {
        (false, _) => format!("Its load balancer answers at {}.", list(&addresses)),
        (true, "") => "It has no external address yet: check that cluster.disable leaves load-balancer on, or use the node port.".to_owned(),
        (true, class) => format!(
            "No controller of its class {class} has given it an external address: without \
             spec.loadBalancerClass, it gets the addresses of the nodes."
        ),
    }
}
