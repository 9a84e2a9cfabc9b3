//! Removes from watched objects what routing does not read, before a system pod caches them.
//!
//! Annotations, labels and field owners may be far larger than the rest. Without them, a change of
//! one also rebuilds no table.

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::built_in_ingress::{AUTH_NAMESPACES, TRAEFIK_SERVICE_PREFIX, is_ingress_service};
use xebec_model::field::{Field, Map, Parent as _, Text};
use xebec_model::well_known::{SERVICE_NAME, SOURCE_RANGES};
use xebec_model::{ObjectMeta, condition, endpoint, endpoint_slice, object, object_meta, service};

use crate::load_balancer::{ADDRESS_FROM_POOL, SERVED_BY_NODES};
use crate::waking::SLEEPERS;

const TRAEFIK_SETTINGS: [&str; 10] = [
    "nativelb",
    "serversscheme",
    "sticky.cookie",
    "sticky.cookie.domain",
    "sticky.cookie.httponly",
    "sticky.cookie.maxage",
    "sticky.cookie.name",
    "sticky.cookie.path",
    "sticky.cookie.samesite",
    "sticky.cookie.secure",
];
const MAX_SETTING_BYTES: usize = 256;

/// Whether the ingress reads this annotation of a Service for Traefik's Ingresses.
#[must_use]
pub fn is_traefik_setting(key: &str, value: &str) -> bool {
    let is_known = |name: &str| TRAEFIK_SETTINGS.iter().any(|known| known.eq_ignore_ascii_case(name));
    key.strip_prefix(TRAEFIK_SERVICE_PREFIX).is_some_and(is_known) && value.len() <= MAX_SETTING_BYTES
}

/// The part of a Service that the proxy and the ingress read.
#[must_use]
pub fn trim_service(mut service: Object) -> Object {
    let is_read = |(key, value): &(&str, &str)| {
        [SOURCE_RANGES, AUTH_NAMESPACES].contains(key)
            || is_traefik_setting(key, value)
            || is_ingress_service(&service)
    };
    let annotations = to_map(service.annotations().filter(is_read));
    let conditions: Vec<_> = [SERVED_BY_NODES, ADDRESS_FROM_POOL]
        .into_iter()
        .filter_map(|kind| condition::find(&service, kind))
        .cloned()
        .collect();
    replace_metadata(&mut service, object_meta::ANNOTATIONS, annotations);
    service::status::CONDITIONS.set(&mut service, conditions);
    service::spec::SELECTOR.remove(&mut service);
    service
}

/// The part of an EndpointSlice that the proxy and the ingress read.
#[must_use]
pub fn trim_slice(mut slice: Object) -> Object {
    let labels = to_map(slice.labels().filter(|(key, _)| *key == SERVICE_NAME));
    let has_sleepers = slice.annotation(SLEEPERS).is_some();
    replace_metadata(&mut slice, object_meta::LABELS, labels);
    if has_sleepers {
        object::metadata::ANNOTATIONS.insert(&mut slice, SLEEPERS, "");
    }
    let kept = [
        endpoint::ADDRESSES.name(),
        endpoint::CONDITIONS.name(),
        endpoint::HINTS.name(),
        endpoint::NODE_NAME.name(),
    ];
    for endpoint in endpoint_slice::ENDPOINTS.items_mut(&mut slice) {
        endpoint.entries_mut().retain(|field, _| kept.contains(&field.as_str()));
    }
    slice
}

fn to_map<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> Value {
    pairs.collect()
}

/// Leaves only the name, the age and one field.
pub fn replace_metadata(object: &mut Object, field: Field<ObjectMeta, Map<Text>>, value: Value) {
    let kept =
        [object_meta::NAMESPACE.name(), object_meta::NAME.name(), object_meta::CREATION_TIMESTAMP.name()];
    if let Some(metadata) = object::METADATA.find_mut(object) {
        metadata.entries_mut().retain(|field, _| kept.contains(&field.as_str()));
        field.set(metadata, value);
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;
    use crate::{ProxyNode, build_route_table};

    /// An object with 260 KB in each place that takes any text.
    fn stuffed(value: &Value) -> Object {
        let mut object = Object::from_json(value.to_string().as_bytes()).expect("a map");
        let filling = "x".repeat(260_000);
        for field in ["annotations", "labels"] {
            object.set(&["metadata", field, "note"], filling.as_str());
        }
        object.set(&["metadata", "managedFields"], json!([{"manager": filling}]));
        object
    }

    #[test]
    fn trimmed_objects_are_small_and_give_the_same_routes() {
        let metadata = json!({"namespace": "a", "name": "web", "labels": {SERVICE_NAME: "web"},
            "annotations": {SOURCE_RANGES: "192.0.2.0/24"}});
        let ports = json!([{"port": 80, "nodePort": 30080}]);
        let service = stuffed(&json!({"metadata": metadata,
            "spec": {"type": "LoadBalancer", "clusterIP": "10.43.0.7", "ports": ports},
            "status": {"loadBalancer": {"ingress": [{"ip": "10.99.0.21", "ports": ports}]},
                "conditions": [{"type": "Other"}, {"type": SERVED_BY_NODES, "message": "10.99.0.21"}]}}));
        let slice =
            stuffed(&json!({"metadata": metadata, "addressType": "IPv4", "ports": ports, "endpoints": [
            {"addresses": ["10.42.0.1"], "nodeName": "n1", "targetRef": {"name": "x".repeat(9000)}},
            {"addresses": ["10.42.0.2"], "conditions": {"ready": false}}]}));
        let own_addresses = [[10, 99, 0, 22].into()].into();
        let node = ProxyNode { name: "n1".to_owned(), own_addresses, ..ProxyNode::default() };
        let services = [trim_service(service.clone())];
        let slices = [trim_slice(slice.clone())];
        assert!(services[0].to_json().len() + slices[0].to_json().len() < 1000);
        assert_eq!(
            build_route_table(&services, &slices, &node),
            build_route_table(&[service], &[slice], &node)
        );
    }
}
