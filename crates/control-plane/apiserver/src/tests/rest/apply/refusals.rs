//! Applies that are refused, and change nothing.

use expect_test::expect;
use xebec_json::json;

use super::{MAP, RestFixture, TestRequest, apply, config_map, refusal, request};

#[tokio::test]
async fn bad_configurations_are_explained() {
    let rest = &RestFixture::new().await;
    let revision = rest.api.0.state().revision();
    let mut errors = vec![refusal(rest, MAP, "", config_map(json!({}))).await];
    for body in ["[]", "data: {}", "{apiVersion: v1, kind: Secret}"] {
        errors.push(refusal(rest, MAP, "one", body).await);
    }
    for fields in [
        "metadata: {name: b}",
        "metadata: {uid: u}",
        "metadata: {managedFields: []}",
        "metadata: {finalizers: [a/b, a/b], ownerReferences: [{name: x}], color: red}",
        "data: {a: []}",
        "data:\n  a: x\n  a: z",
    ] {
        let body = format!("\napiVersion: v1\nkind: ConfigMap\n{fields}");
        errors.push(refusal(rest, MAP, "one&fieldValidation=Strict", body).await);
    }
    let forced = request(MAP, "one&force=true", "{}").header("content-type", "application/merge-patch+json");
    errors.push(rest.call(forced).await.failure());
    expect![[r#"
        422 Invalid: Options.meta.k8s.io "" is invalid: fieldManager: Required value: is required for apply patch
        400 BadRequest: the request body is not an object
        400 BadRequest: invalid object type: an applied configuration needs apiVersion and kind
        400 BadRequest: the object provided is unrecognized: kind is "Secret", but configmaps takes "ConfigMap"
        400 BadRequest: the name of the object (b) does not match the name on the request (a)
        409 Conflict: Operation cannot be fulfilled on configmaps "a": uid mismatch: the provided object specified uid u, and no existing object was found
        400 BadRequest: metadata.managedFields must be nil: remove it from the configuration
        400 BadRequest: failed to create typed patch object (default/a; v1, Kind=ConfigMap): errors:
          .metadata.color: field not declared in schema
          .metadata.finalizers: duplicate entries for key [="a/b"]
          .metadata.ownerReferences: element 0 omits all key fields ["uid"]
        400 BadRequest: failed to create typed patch object (default/a; v1, Kind=ConfigMap): .data.a: expected string, got list
        400 BadRequest: error strict decoding patch: line 6: key "a" already set in map
        422 Invalid: Options.meta.k8s.io "" is invalid: force: Forbidden: may not be specified for non-apply patch"#]].assert_eq(&errors.join("\n"));
    assert_eq!(rest.api.0.state().revision(), revision);
}

#[tokio::test]
async fn a_stale_resource_version_is_a_conflict_even_with_force() {
    let rest = &RestFixture::new().await;
    let mut body = config_map(json!({"a": "1"}));
    body["metadata"]["resourceVersion"] =
        apply(rest, MAP, "one", &body).await["metadata"]["resourceVersion"].take();
    apply(rest, MAP, "two", &body).await;
    assert!(refusal(rest, MAP, "one&force=true", &body).await.contains("the object has been modified"));
}

#[tokio::test]
async fn creating_needs_the_permission_to_create() {
    let rest = &RestFixture::new().await;
    let group = "rbac.authorization.k8s.io";
    let role = json!({"metadata": {"name": "r"}, "rules": [{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["patch"]}]});
    let binding = json!({"metadata": {"name": "r"}, "roleRef": {"apiGroup": group, "kind": "Role", "name": "r"},
        "subjects": [{"apiGroup": group, "kind": "User", "name": "ann"}]});
    for (plural, object) in [("roles", role), ("rolebindings", binding)] {
        assert_eq!(
            rest.send("POST", &format!("/apis/{group}/v1/namespaces/default/{plural}"), &object).await.code,
            201
        );
    }
    let by = |user| rest.call(request(MAP, user, config_map(json!({"a": "1"}))).by(user, "crew"));
    assert!(by("ann").await.failure().contains("cannot create"));
    apply(rest, MAP, "one", config_map(json!({"b": "1"}))).await;
    assert_eq!((by("ann").await.code, by("bob").await.code), (200, 403));
}

#[tokio::test]
async fn strict_validation_names_unknown_and_duplicate_fields_together() {
    let create =
        TestRequest::new("POST", "/apis/apps/v1/namespaces/default/deployments?fieldValidation=Strict");
    let create = create.body("", r#"{"spec": {"color": 1, "replicas": 2, "replicas": 3}}"#);
    let error = RestFixture::new().await.call(create).await.failure();
    assert!(
        error.ends_with(
            r#"strict decoding error: unknown field "spec.color", duplicate field "spec.replicas""#
        ),
        "{error}"
    );
}
