//! Explains the kinds of the Gateway API, whose conditions lie in the entries of their listeners and parents.

use xebec_apimachinery::object::Object;
use xebec_ingress_routes::gateway::{GatewayKind, GatewayStatus};
use xebec_model::well_known::GATEWAY_GROUP;

use crate::causes::certificate_orders;
use crate::causes::traffic::{failed_requests, redirect_loops, summary};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::inline_message;

pub(crate) fn has_status(object: &Object) -> bool {
    object.api_version().split('/').next() == Some(GATEWAY_GROUP)
        && object.kind() != GatewayKind::ReferenceGrant.name()
}

pub(crate) fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    let status = GatewayStatus::from_object(object);
    if !status.is_written() {
        let fix = match object.kind() {
            "GatewayClass" => "Deploy the controller that spec.controllerName names, or use the class xebec.",
            "Gateway" => "Set its spec.gatewayClassName to xebec, or deploy a controller for its class.",
            "BackendTLSPolicy" => "Check that a route leads to a Service in its spec.targetRefs.",
            _ => "Check the name and the namespace of its parent, and that the parent is accepted.",
        };
        return Explanation::unhealthy(object, "has no effect: no controller has taken it.".to_owned())
            .fix(fix);
    }
    if let Some(failure) = certificate_orders::explain_failure(facts, object) {
        return failure;
    }
    match status.first_problem() {
        Some((reason, message)) => {
            Explanation::unhealthy(object, format!("has the problem {reason}: {}.", inline_message(&message)))
        }
        None => {
            let healthy =
                Explanation::healthy(object, "is healthy: its status reports no problem.".to_owned());
            if counts_requests(object.kind()) { check_requests(facts, object, healthy) } else { healthy }
        }
    }
}

/// Whether the ingress counts the requests of this kind of route.
pub fn counts_requests(kind: &str) -> bool {
    matches!(kind, "HTTPRoute" | "GRPCRoute")
}

fn check_requests(facts: &ClusterFacts, route: &Object, healthy: Explanation) -> Explanation {
    let name = format!("{}/{}", route.kind(), route.name());
    failed_requests::explain(facts, route, |key| key.route == name)
        .or_else(|| redirect_loops::find_rule(facts, route, &name))
        .unwrap_or_else(|| summary::add_for_route(facts, route.namespace(), &name, healthy))
}
