//! Turns a Service's `trafficDistribution` into the hints that proxies follow.

use serde_json::json;
use xebec_api::object::Object;
use xebec_dataplane::ZONE_LABEL;
use xebec_model::object::metadata;
use xebec_model::{Endpoint, endpoint, service};

use crate::controller::ObjectKey;
use crate::resources::{NODES, SERVICES};
use crate::view::ClusterView;

const PREFER_SAME_NODE: &str = "PreferSameNode";

pub(super) fn with_hints(view: &dyn ClusterView, service: &Object, mut endpoint: Endpoint) -> Endpoint {
    let Some(node) =
        wants_hints(service).then(|| view.get(NODES, "", endpoint::NODE_NAME.get(&endpoint))).flatten()
    else {
        return endpoint;
    };
    if !zone(&node).is_empty() {
        endpoint::ZONE.set(&mut endpoint, zone(&node));
        endpoint::hints::FOR_ZONES.push(&mut endpoint, json!({"name": zone(&node)}));
    }
    if service::spec::TRAFFIC_DISTRIBUTION.get(service) == PREFER_SAME_NODE {
        endpoint::hints::FOR_NODES.push(&mut endpoint, json!({"name": node.name()}));
    }
    endpoint
}

/// The Services with hints, if a node has moved to another zone.
pub(super) fn affected_services(view: &dyn ClusterView, node: &Object) -> Vec<ObjectKey> {
    if view.previous(NODES, "", node.name()).is_none_or(|before| zone(&before) == zone(node)) {
        return Vec::new();
    }
    view.scan(SERVICES, None)
        .filter(wants_hints)
        .map(|service| ObjectKey::from_object(SERVICES, &service))
        .collect()
}

fn wants_hints(service: &Object) -> bool {
    matches!(
        service::spec::TRAFFIC_DISTRIBUTION.get(service),
        "PreferClose" | "PreferSameZone" | PREFER_SAME_NODE
    )
}

fn zone(node: &Object) -> &str {
    metadata::LABELS.get(node).text(ZONE_LABEL)
}
