//! Tests with fake masters: which master gets a request, what is repeated, and that a cache misses
//! nothing.

mod caching;
mod failover;
mod lost_responses;
mod tls;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_rpc::v1;

use crate::fake::{FakeMaster, client_for};

fn config_maps() -> &'static Resource {
    resource_table::find("", "configmaps").expect("ConfigMaps are in the resource table")
}

fn config_map(name: &str, value: &str) -> Object {
    let json = json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "default"}, "data": {"key": value}});
    Object::from_json(json.to_string().as_bytes()).expect("an object")
}

#[tokio::test]
async fn an_unreadable_item_is_reported_and_fails_no_list_or_watch() {
    let master = FakeMaster::start().await;
    let (sender, warnings) = std::sync::mpsc::channel();
    let client = client_for(&[&master]).on_warning(move |text| sender.send(text.to_owned()).expect("open"));
    let decode = |json: &'static str| {
        client
            .decode_item(Some(v1::Object { body: Some(v1::object::Body::Json(json.into())) }))
            .expect("no error")
    };
    let part = decode(r#"{"kind":"Node","metadata":{"name":"n1"},"z":1e999}"#).expect("the rest");
    assert_eq!(part.name(), "n1");
    assert!(warnings.try_recv().expect("a warning").starts_with("the stored Node n1 cannot be read whole"));
    assert_eq!(decode("no JSON"), None);
}

fn no_leader() -> ApiError {
    ApiError::new(Reason::ServiceUnavailable, "no leader")
}
