//! Merges of the last manifest, the new manifest and the live object.

use xebec_json::json;

use super::*;

fn object(value: Value) -> Object {
    match value {
        Value::Object(map) => Object::from_map(map),
        other => panic!("not an object: {other}"),
    }
}

/// Applies `last`, merges `live` as changes by the cluster, then applies `now`. Returns the resulting spec.
fn spec(kind: &str, last: &Value, live: &Value, now: &Value) -> Value {
    let version = if kind == "Deployment" { "apps/v1" } else { "v1" };
    let manifest = |spec: &Value| {
        object(json!({"apiVersion": version, "kind": kind, "metadata": {"name": "x"}, "spec": spec}))
    };
    let mut in_cluster = with_last_applied(&manifest(last));
    in_cluster.set(&["spec"], live.clone());
    let merged = three_way_merge(&manifest(now), &in_cluster);
    assert_eq!(merged.annotation(LAST_APPLIED), Some(last_applied_value(&manifest(now)).as_str()));
    merged.get(&["spec"]).cloned().unwrap_or_default()
}

#[test]
fn keeps_foreign_fields_and_removes_dropped_ones() {
    let merged = spec(
        "Unknown",
        &json!({"a": 1, "b": {"c": 1, "d": 1}}),
        &json!({"a": 5, "b": {"c": 1, "d": 1, "defaulted": true}, "by_others": 9}),
        &json!({"a": 2, "b": {"c": 1}}),
    );
    assert_eq!(merged, json!({"a": 2, "b": {"c": 1, "defaulted": true}, "by_others": 9}));
}

#[test]
fn merges_containers_by_name() {
    let merged = spec(
        "Pod",
        &json!({"containers": [{"name": "web", "image": "a:1", "env": [{"name": "X", "value": "1"}]}, {"name": "old"}]}),
        &json!({"containers": [
            {"name": "injected", "image": "i"},
            {"name": "web", "image": "a:1", "imagePullPolicy": "IfNotPresent",
             "env": [{"name": "X", "value": "1"}, {"name": "THEIRS", "value": "2"}]},
            {"name": "old"}]}),
        &json!({"containers": [{"name": "web", "image": "a:2"}]}),
    );
    let web = json!({"name": "web", "image": "a:2", "imagePullPolicy": "IfNotPresent"});
    // The whole `env` is removed because the manifest no longer names it, as in kubectl.
    assert_eq!(merged, json!({"containers": [web, {"name": "injected", "image": "i"}]}));
}

#[test]
fn keeps_the_node_port_of_a_service() {
    let merged = spec(
        "Service",
        &json!({"ports": [{"port": 80}]}),
        &json!({"ports": [{"port": 80, "protocol": "TCP", "nodePort": 31234, "targetPort": 80}]}),
        &json!({"ports": [{"port": 80, "name": "http"}, {"port": 80, "protocol": "UDP"}]}),
    );
    let first = json!({"port": 80, "protocol": "TCP", "nodePort": 31234, "targetPort": 80, "name": "http"});
    assert_eq!(merged, json!({"ports": [first, {"port": 80, "protocol": "UDP"}]}));
}

#[test]
fn replaces_lists_without_keys_and_null_removes_fields() {
    let merged = spec(
        "Unknown",
        &json!({"args": ["a"]}),
        &json!({"args": ["a", "b"], "replicas": 3}),
        &json!({"args": ["c"], "replicas": null}),
    );
    assert_eq!(merged, json!({"args": ["c"]}));
}

#[test]
fn applying_twice_changes_nothing() {
    let manifest = object(json!({"kind": "X", "metadata": {"name": "x", "labels": {"a": "b"}},
        "spec": {"ports": [{"port": 1}]}}));
    let created = with_last_applied(&manifest);
    assert_eq!(three_way_merge(&manifest, &created), created);
}

#[test]
fn a_new_variant_removes_the_defaults_of_the_old_one() {
    let volumes = |volume: Value| json!({"spec": {"volumes": [volume]}});
    let now = json!({"strategy": {"type": "Recreate"},
        "template": volumes(json!({"name": "v", "configMap": {"name": "c"}}))});
    let merged = spec(
        "Deployment",
        &json!({"template": volumes(json!({"name": "v"}))}),
        &json!({"strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%"}},
            "template": volumes(json!({"name": "v", "emptyDir": {}}))}),
        &now,
    );
    assert_eq!(merged, now);
}

#[test]
fn keeps_foreign_finalizers() {
    let manifest = |finalizers: Value| {
        object(
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "x", "finalizers": finalizers}}),
        )
    };
    let mut live = with_last_applied(&manifest(json!(["a/a", "b/b"])));
    live.set(&["metadata", "finalizers"], json!(["a/a", "b/b", "c/c"]));
    let merged = three_way_merge(&manifest(json!(["b/b", "d/d"])), &live);
    assert_eq!(merged.get(&["metadata", "finalizers"]), Some(&json!(["b/b", "d/d", "c/c"])));
}

#[test]
fn ignores_server_fields_in_manifests() {
    let printed = object(json!({"kind": "X", "metadata": {"name": "x", "uid": "old", "resourceVersion": "3",
        "generation": 1}, "status": {}, "spec": {"a": 1}}));
    let mut live = with_last_applied(&printed);
    // An earlier version stored the resource version too, and then removed the live one as a dropped field.
    live.set(
        &["metadata", "annotations", LAST_APPLIED],
        String::from_utf8(printed.to_json()).expect("valid UTF-8"),
    );
    live.set(&["metadata", "uid"], "new");
    live.set(&["metadata", "resourceVersion"], "9");
    for manifest in [&printed, &object(json!({"kind": "X", "metadata": {"name": "x"}, "spec": {"a": 1}}))] {
        let merged = three_way_merge(manifest, &live);
        assert_eq!((merged.uid(), merged.resource_version()), ("new", "9"));
    }
}

#[test]
fn merges_webhooks_by_name() {
    for kind in ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"] {
        let manifest = |webhooks: Value| {
            object(json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind,
                "metadata": {"name": "x"}, "webhooks": webhooks}))
        };
        let mut live = with_last_applied(&manifest(json!([{"name": "a"}, {"name": "dropped"}])));
        live.set(
            &["webhooks"],
            json!([{"name": "a", "failurePolicy": "Fail"}, {"name": "dropped"}, {"name": "foreign"}]),
        );
        let merged = three_way_merge(&manifest(json!([{"name": "a", "timeoutSeconds": 5}])), &live);
        let expected =
            json!([{"name": "a", "failurePolicy": "Fail", "timeoutSeconds": 5}, {"name": "foreign"}]);
        assert_eq!(merged.get(&["webhooks"]), Some(&expected), "{kind}");
    }
}

#[test]
fn zero_values_that_the_server_drops_are_no_change() {
    let manifest =
        Object::from_typed(&json!({"apiVersion": "v1", "kind": "Pod", "spec": {"hostPID": false}}));
    let mut live = with_last_applied(&manifest);
    assert_eq!(three_way_merge(&manifest, &live), live, "as earlier releases stored it");
    live.remove(&["spec", "hostPID"]);
    assert_eq!(three_way_merge(&manifest, &live), live);
}
