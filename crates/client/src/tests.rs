//! Tests with fake masters: which master gets a request, what is repeated, and that a cache misses
//! nothing.

mod caching;
mod failover;
mod lost_responses;
mod tls;

use serde_json::json;
use xebec_api::error::{ApiError, Reason};
use xebec_api::object::Object;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;

fn config_maps() -> &'static Resource {
    resource_table::find("", "configmaps").expect("ConfigMaps are in the resource table")
}

fn config_map(name: &str, value: &str) -> Object {
    let json = json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "default"}, "data": {"key": value}});
    Object::from_json(json.to_string().as_bytes()).expect("an object")
}

fn no_leader() -> ApiError {
    ApiError::new(Reason::ServiceUnavailable, "no leader")
}
