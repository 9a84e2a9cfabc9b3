//! Reading and writing through generated fields.

use xebec_apimachinery::object::Object;
use xebec_json::json;

use crate::*;

fn object(json: xebec_json::Value) -> Object {
    Object::from_typed(&json)
}

#[test]
fn absent_null_and_mistyped_fields_read_as_zero_values() {
    let node = object(json!({"spec": {"podCIDR": null, "providerID": 7, "taints": {}}, "status": null}));
    assert_eq!((node::spec::POD_CIDR.get(&node), node::spec::POD_CIDR.find(&node)), ("", None));
    assert_eq!(node::spec::PROVIDER_ID.find(&node), None);
    assert!(!node::spec::UNSCHEDULABLE.get(&node));
    assert!(node::status::ADDRESSES.get(&node).is_empty() && node::spec::TAINTS.get(&node).is_empty());
    assert_eq!(node::status::CAPACITY.get(&node).get("cpu"), None);
    assert_eq!(node_system_info::MACHINE_ID.get(node::status::NODE_INFO.get(&node)), "");
}

#[test]
fn an_unknown_value_of_an_enum_keeps_its_text() {
    let service = object(json!({"spec": {"type": "Mesh", "externalTrafficPolicy": "Local"}}));
    assert_eq!((service::spec::TYPE.find(&service), service::spec::TYPE.text(&service)), (None, "Mesh"));
    assert!(service::spec::EXTERNAL_TRAFFIC_POLICY.is(&service, TrafficPolicy::Local));
}

#[test]
fn writes_create_missing_maps_and_keep_unknown_fields() {
    let mut node = object(json!({"metadata": {"labels": null}, "spec": {"unknown": 1}}));
    object::metadata::LABELS.insert(&mut node, "a", "b");
    node::spec::TAINTS.push(&mut node, json!({"key": "k"}));
    for taint in node::spec::TAINTS.items_mut(&mut node) {
        taint_spec::KEY.set_default(taint, "other");
        taint_spec::EFFECT.set_default(taint, TaintEffect::NoExecute);
    }
    let spec = json!({"unknown": 1, "taints": [{"key": "k", "effect": "NoExecute"}]});
    assert_eq!(node.into_value(), json!({"metadata": {"labels": {"a": "b"}}, "spec": spec}));
}

#[test]
fn removals_create_no_maps() {
    let mut set = object(json!({"spec": {"minReadySeconds": 5}}));
    workload::spec::MIN_READY_SECONDS.copy(&Object::default(), &mut set);
    workload::status::READY_REPLICAS.set_or_omit(&mut set, 0);
    object::metadata::LABELS.remove_key(&mut set, "a");
    object::metadata::FINALIZERS.retain(&mut set, |_| false);
    assert_eq!(set.into_value(), json!({"spec": {}}));
}

#[test]
fn a_change_of_nothing_does_not_copy_a_shared_object() {
    let stored = object(json!({"spec": {"hostname": "a"}}));
    let mut shared = stored.clone();
    pod::spec::NODE_NAME.remove(&mut shared);
    pod::spec::HOSTNAME.set_default(&mut shared, "b");
    assert_eq!(pod::spec::CONTAINERS.items_mut(&mut shared).count(), 0);
    assert!(stored.as_map().shares_entries_with(shared.as_map()));
}

#[test]
fn constants_have_the_paths_of_the_manifest() {
    assert_eq!(pod::status::POD_IPS.to_string(), "status.podIPs");
    assert_eq!(workload::spec::template::spec::HOST_IPC.to_string(), "spec.template.spec.hostIPC");
    assert_eq!(container::TARGET_CONTAINER_NAME.name(), "targetContainerName");
}
