//! The rows that definitions make, and how the registry finds them.

use xebec_json::json;

use super::*;
use crate::registry::KindRegistry;
use crate::table_view;

fn object(value: Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("an object")
}

fn definition(versions: Value) -> Object {
    let names = json!({"plural": "boats", "singular": "boat", "kind": "Boat", "listKind": "Fleet", "shortNames": ["bt", "po"]});
    object(json!({"metadata": {"name": "boats.a.io", "resourceVersion": "7"},
        "spec": {"group": "a.io", "scope": "Namespaced", "names": names, "versions": versions},
        "status": {"acceptedNames": names, "conditions": [{"type": "Established", "status": "True"}]}}))
}

fn kind(versions: Value) -> CustomKind {
    CustomKind::from_definition(&definition(versions), None).expect("it is established")
}

#[test]
fn clients_find_served_versions_and_controllers_the_stored_one() {
    let versions = json!([{"name": "v1alpha1", "storage": true}, {"name": "v2beta1", "served": true}, {"name": "v1", "served": true}]);
    let kinds = KindRegistry::from_iter([kind(versions)]);
    for (found, expected) in [
        (kinds.find_version("a.io", "", "boats"), Some("a.io/v1")),
        (kinds.find_version("a.io", "v1alpha1", "boats"), None),
        (kinds.by_kind("a.io/v2beta1", "Boat"), Some("a.io/v2beta1")),
        (kinds.by_kind("b.io/v1", "Boat"), None),
        (kinds.stored_by_kind("a.io/v0", "Boat"), Some("a.io/v1alpha1")),
        (kinds.by_storage_name("a.io/boats"), Some("a.io/v1alpha1")),
        (kinds.resolve("BT.a.io"), Some("a.io/v1")),
        (kinds.resolve("po"), Some("v1")),
    ] {
        assert_eq!(found.map(|row| row.api_version()).as_deref(), expected);
    }
}

#[test]
fn definitions_never_reach_the_storage_of_the_server() {
    for (group, plural) in
        [("rbac.authorization.k8s.io", "roles"), ("xebec", "tokens"), ("metrics.k8s.io", "pods")]
    {
        let mut definition = definition(json!([{"name": "v9", "served": true, "storage": true}]));
        definition.set(&["spec", "group"], group);
        definition.set(&["spec", "names", "plural"], plural);
        assert!(CustomKind::from_definition(&definition, None).is_none(), "{group}");
    }
}

#[test]
fn only_bytes_written_under_the_present_definition_go_out_unchanged() {
    let kind = kind(json!([{"name": "v1", "served": true, "storage": true}]));
    assert!(kind.storage().serves_stored_bytes(br#"{"apiVersion":"a.io/v1"}"#, 8));
    assert!(!kind.storage().serves_stored_bytes(br#"{"apiVersion":"a.io/v1"}"#, 6));
    assert!(!kind.storage().serves_stored_bytes(br#"{"apiVersion":"a.io/v1beta1"}"#, 8));
}

#[test]
fn tables_have_the_columns_of_the_definition() {
    let kind = kind(json!([{"name": "v1", "storage": true, "additionalPrinterColumns": [
        {"name": "Crew", "type": "integer", "jsonPath": ".spec.crew", "priority": 1},
        {"name": "Ready", "type": "string", "jsonPath": ".status.conditions[?(@.type=='Ready')].status"},
        {"name": "Wrong", "type": "boolean", "jsonPath": ".spec.crew"},
        {"name": "Broken", "type": "string", "jsonPath": ".spec["},
        {"name": "Built", "type": "date", "jsonPath": ".spec.built"}]}]));
    let boat =
        object(json!({"metadata": {"name": "a"}, "spec": {"crew": 2.5, "built": "1970-01-01T00:00:00Z"},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]}}));
    assert_eq!(
        table_view::headers(kind.storage(), false, false),
        ["NAME", "READY", "WRONG", "BROKEN", "BUILT"]
    );
    assert_eq!(table_view::cells(kind.storage(), &boat, true, false, 5), ["a", "2", "True", "", "", "5s"]);
}

#[test]
fn deprecation_warnings_recommend_only_newer_versions() {
    let kind = kind(
        json!([{"name": "v1", "served": true, "deprecated": true}, {"name": "v2", "served": true, "storage": true},
        {"name": "v3", "served": true, "deprecated": true},
        {"name": "v4", "served": true, "deprecated": true, "deprecationWarning": "sunk"}]),
    );
    let warnings: Vec<_> =
        kind.served().filter_map(|row| row.custom.as_ref()?.deprecation_warning.as_deref()).collect();
    assert_eq!(
        warnings,
        ["sunk", "a.io/v3 Boat is deprecated", "a.io/v1 Boat is deprecated; use a.io/v2 Boat"]
    );
}

#[test]
fn only_the_metadata_has_a_normal_form_and_it_rewrites_no_stored_object() {
    let kind = kind(json!([{"name": "v1", "served": true, "storage": true}]));
    let sent = object(json!({"metadata": {"name": "a", "labels": {}}, "spec": {"ports": []}}));
    let mut written = sent.clone();
    kind.storage().normalize(&mut written);
    assert_eq!(written, object(json!({"metadata": {"name": "a"}, "spec": {"ports": []}})));
    kind.storage().normalize_changes(&mut written, &sent);
    assert_eq!(written, sent);
}
