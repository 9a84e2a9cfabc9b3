//! Applies to custom kinds, which merge by the schema of their definition.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{RestFixture, apply, merge, owners, refusal};

const V1: &str = "/apis/a.io/v1/boats/a";
const V2: &str = "/apis/a.io/v2/boats/a";

/// Applies a definition that is too large for client-side apply, and establishes it.
async fn serve_boats() -> RestFixture {
    let text = json!({"type": "string"});
    let sail = json!({"type": "object", "required": ["name"], "properties": {"name": text, "mast": {"type": "integer", "default": 1}}});
    let spec = json!({"type": "object", "description": "x".repeat(150_000), "properties": {
        "crew": {"type": "integer"},
        "flags": {"type": "array", "items": text, "x-kubernetes-list-type": "set"},
        "route": {"type": "array", "items": text},
        "sails": {"type": "array", "items": sail, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name", "mast"]},
        "paint": {"type": "object", "additionalProperties": text, "x-kubernetes-map-type": "atomic"},
        "cargo": {"type": "object", "x-kubernetes-embedded-resource": true, "x-kubernetes-preserve-unknown-fields": true},
    }});
    let versions = ["v1", "v2"].map(|name| {
        json!({"name": name, "served": true, "storage": name == "v1",
            "subresources": {"scale": {"specReplicasPath": ".spec.crew", "statusReplicasPath": ".status.crew"}},
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}})
    });
    let names = json!({"plural": "boats", "singular": "boat", "kind": "Boat", "listKind": "BoatList"});
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "spec": {"group": "a.io", "scope": "Cluster", "names": names, "versions": versions}});
    let rest = RestFixture::new().await;
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/boats.a.io";
    apply(&rest, path, "kubectl", definition).await;
    let status = json!({"acceptedNames": names, "conditions": [{"type": "Established", "status": "True"}]});
    merge(&rest, &format!("{path}/status"), "controller", json!({"status": status})).await;
    rest
}

fn boat(version: &str, spec: Value) -> Value {
    json!({"apiVersion": format!("a.io/{version}"), "kind": "Boat", "spec": spec})
}

#[tokio::test]
async fn list_and_map_types_decide_the_merge_in_every_version() {
    let rest = &serve_boats().await;
    let spec = |word: &str| json!({"flags": [word], "route": [word], "sails": [{"name": word}], "paint": {word: "red"}});
    apply(rest, V1, "one", boat("v1", spec("a"))).await;
    expect![[r#"
        409 Conflict: Apply failed with 2 conflicts: conflicts with "one":
        - .spec.paint
        - .spec.route"#]]
    .assert_eq(&refusal(rest, V2, "two", boat("v2", spec("b"))).await);
    let forced = apply(rest, V2, "two&force=true", boat("v2", spec("b"))).await;
    expect![[r#"{"flags":["a","b"],"paint":{"b":"red"},"route":["b"],"sails":[{"mast":1,"name":"a"},{"mast":1,"name":"b"}]}"#]]
        .assert_eq(&forced["spec"].to_string());
    assert_eq!(apply(rest, V2, "two", boat("v2", spec("b"))).await, forced, "nothing is written");
    let scale = json!({"apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": 5}});
    apply(rest, &format!("{V1}/scale"), "scaler", scale).await;
    let pruned = apply(rest, V1, "two", boat("v1", json!({"flags": ["b"]}))).await;
    expect![[r#"
        {"crew":5,"flags":["a","b"],"sails":[{"mast":1,"name":"a"}]}
        one Apply a.io/v1 {"f:spec":{"f:flags":{"v:\"a\"":{}},"f:sails":{"k:{\"mast\":1,\"name\":\"a\"}":{".":{},"f:name":{}}}}}
        scaler Apply a.io/v1 scale {"f:spec":{"f:crew":{}}}
        two Apply a.io/v1 {"f:spec":{"f:flags":{"v:\"b\"":{}}}}
    "#]].assert_eq(&format!("{}\n{}", pruned["spec"], owners(&pruned)));
}

#[tokio::test]
async fn undeclared_fields_are_refused_unless_they_are_preserved() {
    let mut body = boat("v1", json!({"cargo": {"preserved": 1, "metadata": {"inner": 1}}}));
    body["root"] = json!(1);
    body["metadata"] = json!({"outer": 1});
    expect![[r#"
        400 BadRequest: failed to create typed patch object (/a; a.io/v1, Kind=Boat): errors:
          .metadata.outer: field not declared in schema
          .root: field not declared in schema
          .spec.cargo.metadata.inner: field not declared in schema"#]]
    .assert_eq(&refusal(&serve_boats().await, V1, "one", body).await);
}
