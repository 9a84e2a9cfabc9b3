//! The Nodes and Services that every node follows. Of all but its own Node, it gets only the fields that it needs.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheSelection, Client};
use xebec_model::field::{Field, Json};
use xebec_model::object::metadata;
use xebec_model::{node, service};

/// What the pod network needs of a Node.
const NODE_FIELDS: [Field<Object, Json>; 5] = [
    node::spec::TAINTS.untyped(),
    metadata::ANNOTATIONS.untyped(),
    metadata::CREATION_TIMESTAMP.untyped(),
    node::spec::POD_CIDRS.untyped(),
    node::status::ADDRESSES.untyped(),
];
/// What pods need of a Service.
const SERVICE_FIELDS: [Field<Object, Json>; 3] =
    [service::spec::CLUSTER_IP.untyped(), service::spec::PORTS.untyped(), service::spec::SELECTOR.untyped()];

/// The collections, with their fields.
#[must_use]
pub fn cluster_selections() -> [CacheSelection; 2] {
    [
        CacheSelection::all(node::KIND).with_fields(&NODE_FIELDS),
        CacheSelection::all(service::KIND).with_fields(&SERVICE_FIELDS),
    ]
}

pub(crate) fn watch_nodes(client: &Client) -> Arc<Cache> {
    let [nodes, _] = cluster_selections();
    Cache::start_with(client.clone(), nodes, |node| summary(node, &NODE_FIELDS)).0
}

pub(crate) fn watch_services(client: &Client) -> Arc<Cache> {
    let [_, services] = cluster_selections();
    Cache::start_with(client.clone(), services, |service| summary(service, &SERVICE_FIELDS)).0
}

/// The node's own Node, whole.
pub(crate) fn watch_own_node(client: &Client, name: &str) -> Arc<Cache> {
    let field_selector = format!("{}={name}", metadata::NAME);
    Cache::start(client.clone(), CacheSelection { field_selector, ..CacheSelection::all(node::KIND) }).0
}

/// Keeps only the name and these fields, so that a change of anything else wakes nobody.
fn summary(mut object: Object, fields: &[Field<Object, Json>]) -> Object {
    let mut summary = Object::default();
    for field in [metadata::NAMESPACE.untyped(), metadata::NAME.untyped()].iter().chain(fields) {
        if let Some(value) = field.remove(&mut object) {
            field.set(&mut summary, value);
        }
    }
    summary
}
