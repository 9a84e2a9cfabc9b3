//! Explains the external addresses of a Service. Clients inside the cluster do not depend on them.

use xebec_api::object::Object;
use xebec_model::untyped::pod::condition;
use xebec_model::well_known::LOAD_BALANCER_PORTS_ERROR;

use super::service;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::{object_items, text};
use crate::explanation::Explanation;
use crate::wording::{inline_message, kind_and_name, list};

/// Explains the state of a Service of type LoadBalancer.
pub(crate) fn explain(facts: &ClusterFacts, service: &Object) -> Explanation {
    let backends = service::explain(facts, service);
    match (port_problem(service), backends.healthy) {
        (Some(problem), true) => problem,
        (Some(problem), false) => problem.merge(backends),
        (None, true) => backends.reason(describe_addresses(service)),
        (None, false) => backends,
    }
}

fn port_problem(service: &Object) -> Option<Explanation> {
    let error =
        condition(service, LOAD_BALANCER_PORTS_ERROR).filter(|entry| text(entry, "/status") == "True")?;
    let message = inline_message(text(error, "/message"));
    let (cause, fix) = message.split_once(": choose ").unwrap_or((&message, "another port in spec.ports"));
    let summary = format!("{} lacks an external port: {cause}.", kind_and_name(service));
    Some(Explanation::unhealthy(service, summary).fix(format!("Choose {fix}.")))
}

fn describe_addresses(service: &Object) -> String {
    let entries = object_items(service, &["status", "loadBalancer", "ingress"]);
    let addresses = entries.flat_map(|entry| [text(entry, "/ip"), text(entry, "/hostname")]);
    let addresses: Vec<&str> = addresses.filter(|address| !address.is_empty()).collect();
    match (addresses.is_empty(), service.text(&["spec", "loadBalancerClass"])) {
        (false, _) => format!("Its load balancer answers at {}.", list(&addresses)),
        (true, "") => "It has no external address yet: use the node port.".to_owned(),
        (true, class) => format!(
            "No controller of its class {class} has given it an external address: without \
             spec.loadBalancerClass, it gets the addresses of the nodes."
        ),
    }
}
