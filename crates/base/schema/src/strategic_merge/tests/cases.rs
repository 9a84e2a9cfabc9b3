//! One case for each directive and kind of list: the spec before, the patch, the spec after.

use xebec_json::Value;

use super::*;

#[test]
fn patches_match_the_kubernetes_documentation() {
    let cases = [
        // Lists of maps merge by key. New items come first, in the order of the patch.
        (
            json!({"containers": [{"name": "a", "image": "1"}, {"name": "b", "image": "1"}]}),
            json!({"containers": [{"name": "b", "image": "2"}]}),
            json!({"containers": [{"name": "a", "image": "1"}, {"name": "b", "image": "2"}]}),
        ),
        (
            json!({"containers": [{"name": "a"}]}),
            json!({"containers": [{"name": "b", "env": null}]}),
            json!({"containers": [{"name": "b"}, {"name": "a"}]}),
        ),
        // A patch can specify an order, with and without changes.
        (
            json!({"containers": [{"name": "a"}, {"name": "b"}]}),
            json!({"$setElementOrder/containers": [{"name": "b"}, {"name": "a"}]}),
            json!({"containers": [{"name": "b"}, {"name": "a"}]}),
        ),
        (
            json!({"containers": [{"name": "x"}, {"name": "a"}, {"name": "y"}]}),
            json!({"$setElementOrder/containers": [{"name": "a"}, {"name": "b"}], "containers": [{"name": "b"}]}),
            json!({"containers": [{"name": "x"}, {"name": "a"}, {"name": "b"}, {"name": "y"}]}),
        ),
        // Deletes items and values.
        (
            json!({"containers": [{"name": "a", "ports": [{"containerPort": 80}, {"containerPort": 81}]}]}),
            json!({"containers": [{"name": "a", "ports": [{"containerPort": 80, "$patch": "delete"}]}]}),
            json!({"containers": [{"name": "a", "ports": [{"containerPort": 81}]}]}),
        ),
        (
            json!({"containers": [{"name": "a", "env": [{"name": "A", "value": "1"}, {"name": "B", "value": "2"}]}]}),
            json!({"containers": [{"name": "a", "env": [{"name": "A", "$patch": "delete"}, {"name": "B", "value": null, "valueFrom": {}}]}]}),
            json!({"containers": [{"name": "a", "env": [{"name": "B", "valueFrom": {}}]}]}),
        ),
        // Replaces existing values.
        (
            json!({"containers": [{"name": "a"}], "nodeSelector": {"a": "1"}}),
            json!({"containers": [{"name": "b"}, {"$patch": "replace"}], "nodeSelector": {"$patch": "replace", "b": "2"}}),
            json!({"containers": [{"name": "b"}], "nodeSelector": {"b": "2"}}),
        ),
        (
            json!({"securityContext": {"runAsUser": 1}}),
            json!({"securityContext": {"$patch": "delete"}}),
            json!({"securityContext": {}}),
        ),
        (json!({"nodeSelector": {"a": "1"}}), json!({"nodeSelector": null}), json!({})),
        // Only one volume source remains.
        (
            json!({"volumes": [{"name": "v", "emptyDir": {}}]}),
            json!({"volumes": [{"name": "v", "$retainKeys": ["name", "hostPath"], "hostPath": {"path": "/a"}}]}),
            json!({"volumes": [{"name": "v", "hostPath": {"path": "/a"}}]}),
        ),
        // Other lists are replaced.
        (
            json!({"containers": [{"name": "a", "args": ["1", "2"]}], "tolerations": [{"key": "a"}]}),
            json!({"containers": [{"name": "a", "args": ["3"]}], "tolerations": [{"key": "b"}]}),
            json!({"containers": [{"name": "a", "args": ["3"]}], "tolerations": [{"key": "b"}]}),
        ),
        // Unknown fields merge as in a JSON merge patch.
        (json!({"what": {"a": 1}}), json!({"what": {"b": [1]}}), json!({"what": {"a": 1, "b": [1]}})),
        // Directives in new values are removed.
        (
            json!({}),
            json!({"volumes": [{"name": "v", "$retainKeys": ["name"]}, {"name": "w", "$patch": "delete"}],
                "tolerations": [{"key": "a", "$retainKeys": ["key"]}]}),
            json!({"volumes": [{"name": "v"}], "tolerations": [{"key": "a"}]}),
        ),
    ];
    for (spec, patch, expected) in cases {
        assert_eq!(patched(spec, patch.clone()), Ok(expected), "{patch}");
    }
}

#[test]
fn ports_with_the_same_number_are_identified_by_protocol() {
    let dns = || json!([{"containerPort": 53, "name": "tcp"}, {"containerPort": 53, "protocol": "UDP", "name": "udp"}]);
    let ports = |ports: Value| json!({"containers": [{"name": "a", "ports": ports}]});
    let order = |patch: Value| {
        json!({"containers": [{"name": "a", "ports": patch,
            "$setElementOrder/ports": [{"containerPort": 53}, {"containerPort": 53}]}]})
    };
    for (old, patch, new) in [
        (
            dns(),
            ports(json!([{"containerPort": 53, "protocol": "UDP", "name": "u"}])),
            json!([{"containerPort": 53, "name": "tcp"}, {"containerPort": 53, "protocol": "UDP", "name": "u"}]),
        ),
        // kubectl adds a port with the same number, so its order has the number twice.
        (
            json!([{"containerPort": 53, "protocol": "TCP"}]),
            order(json!([{"containerPort": 53, "protocol": "UDP"}])),
            json!([{"containerPort": 53, "protocol": "TCP"}, {"containerPort": 53, "protocol": "UDP"}]),
        ),
        // There are as many changes as items in the order.
        (
            json!([{"containerPort": 50}, {"containerPort": 53, "protocol": "TCP"}]),
            order(
                json!([{"containerPort": 50, "$patch": "delete"}, {"containerPort": 53, "protocol": "UDP"}]),
            ),
            json!([{"containerPort": 53, "protocol": "TCP"}, {"containerPort": 53, "protocol": "UDP"}]),
        ),
        // kubectl changes the protocol of the only port.
        (
            json!([{"containerPort": 53, "protocol": "TCP"}]),
            ports(json!([{"containerPort": 53, "protocol": "UDP"}])),
            json!([{"containerPort": 53, "protocol": "UDP"}]),
        ),
        (
            dns(),
            ports(json!([{"containerPort": 53, "protocol": "TCP", "$patch": "delete"}])),
            json!([{"containerPort": 53, "protocol": "UDP", "name": "udp"}]),
        ),
        (json!([]), ports(dns()), dns()),
    ] {
        assert_eq!(patched(ports(old), patch.clone()), Ok(ports(new)), "{patch}");
    }
}

#[test]
fn scalars_are_added_to_and_deleted_from_lists() {
    let object_type = deployment();
    let finalizers = |list: Value| json!({"metadata": {"finalizers": list}});
    for (old, patch, new) in [
        (json!(["a"]), json!({"finalizers": ["a", "b"]}), json!(["a", "b"])),
        (json!(["a", "b"]), json!({"$deleteFromPrimitiveList/finalizers": ["a"]}), json!(["b"])),
        (json!(["a", "b"]), json!({"$setElementOrder/finalizers": ["b", "a"]}), json!(["b", "a"])),
        (
            json!(["a", "b"]),
            json!({"$deleteFromPrimitiveList/finalizers": ["b"], "$setElementOrder/finalizers": ["c", "a"], "finalizers": ["c"]}),
            json!(["c", "a"]),
        ),
    ] {
        let patched = apply(object_type, map(finalizers(old)), &map(json!({"metadata": patch})));
        assert_eq!(patched, Ok(map(finalizers(new))), "{patch}");
    }
}

#[test]
fn errors_name_the_path() {
    let base = || json!({"containers": [{"name": "a"}]});
    for (patch, expected) in [
        (
            json!({"containers": [{"name": "a"}, {"image": "b"}]}),
            "spec.containers[1]: name: Required value: it is the merge key of this list",
        ),
        (json!({"containers": ["a"]}), "spec.containers[0]: expected a map, not \"a\""),
        (
            json!({"containers": [{"name": "a", "$patch": "remove"}]}),
            "spec.containers[0].$patch: \"remove\" is not a valid directive: use merge, replace or delete",
        ),
        (
            json!({"$retainKeys": ["hostname"], "subdomain": "a"}),
            "spec.$retainKeys: \"subdomain\" is set by the patch, so it must be listed here",
        ),
        (json!({"$retainKeys": "hostname"}), "spec.$retainKeys: expected a list of field names"),
        (
            json!({"$setElementOrder/containers": {"name": "a"}}),
            "spec.$setElementOrder/containers: expected a list",
        ),
        (
            json!({"$setElementOrder/containers": [{"name": "a"}], "containers": [{"name": "b"}]}),
            "spec.containers[0]: this item is missing from the list's $setElementOrder",
        ),
        (
            json!({"$deleteFromPrimitiveList/containers": 1}),
            "spec.$deleteFromPrimitiveList/containers: expected a list",
        ),
    ] {
        assert_eq!(patched(base(), patch.clone()), Err(expected.to_owned()), "{patch}");
    }
}

/// A Service with the ports of a manifest, and that manifest.
fn service(ports: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Service", "spec": {"ports": ports}})
}

/// Simulates `kubectl apply`: the patch, with the manifest in its annotation.
fn applied(before: &Value, live: &Value, after: &Value, patch: Value) -> Value {
    let annotated = |ports: &Value| json!({"annotations": {"kubectl.kubernetes.io/last-applied-configuration": service(ports).to_string()}});
    let mut object = service(live);
    object["metadata"] = annotated(before);
    let patch = map(json!({"metadata": annotated(after), "spec": patch}));
    let object_type = schema_table::for_kind("v1", "Service").expect("a schema");
    let mut patched = apply(object_type, map(object), &patch).expect("a patch");
    patched["spec"]["ports"].take()
}

/// Simulates `kubectl edit`, which sends only the changes.
fn edited(live: &Value, patch: Value) -> Value {
    let object_type = schema_table::for_kind("v1", "Service").expect("a schema");
    let mut patched = apply(object_type, map(service(live)), &map(json!({"spec": patch}))).expect("a patch");
    patched["spec"]["ports"].take()
}

#[test]
fn ports_with_the_same_number_follow_the_manifest() {
    let http = json!({"name": "http", "port": 80});
    let https = json!({"name": "https", "port": 443});
    let http3 = json!({"name": "http3", "port": 443, "protocol": "UDP"});
    let both = json!([http, https, http3]);
    let live = json!([
        {"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30080},
        {"name": "https", "port": 443, "protocol": "TCP", "nodePort": 30443},
        {"name": "http3", "port": 443, "protocol": "UDP", "nodePort": 30444}]);
    let delete = json!({"$patch": "delete", "port": 443});
    let order = json!([{"port": 80}, {"port": 443}]);
    // The last port is removed: kubectl changes it into the other one and deletes "port 443".
    let patch = json!({"$setElementOrder/ports": order, "ports": [{"name": "https", "port": 443, "protocol": null}, delete]});
    assert_eq!(applied(&both, &live, &json!([http, https]), patch.clone()), json!([live[0], live[1]]));
    // Without the manifest, the change names https by both keys. The API sets the null to its
    // default.
    let mut https = live[1].clone();
    https["protocol"].take();
    assert_eq!(edited(&live, patch), json!([live[0], without_nulls(https)]));
    // The first port is removed: kubectl only says that one port 443 remains.
    let patch = json!({"$setElementOrder/ports": order, "ports": [delete]});
    assert_eq!(applied(&both, &live, &json!([http, http3]), patch.clone()), json!([live[0], live[2]]));
    assert_eq!(edited(&live, patch), json!([live[0], live[2]]));
}
