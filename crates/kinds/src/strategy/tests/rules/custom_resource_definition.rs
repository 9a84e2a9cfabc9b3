//! CustomResourceDefinitions.

use expect_test::expect;
use serde_json::json;

use super::super::create_errors;

#[test]
fn custom_resource_definitions() {
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "x"},
        "spec": {"group": "a.io", "scope": "Everywhere", "names": {"plural": "boats", "kind": "Boat"}, "versions": []}});
    expect![[r#"
        spec.scope: Unsupported value: "Everywhere": supported values: "Cluster", "Namespaced"
        metadata.name: Invalid value: "x": must be spec.names.plural+"."+spec.group: boats.a.io
        spec.versions: Invalid value: []: must have exactly one version marked as storage version
    "#]]
    .assert_eq(&create_errors(&definition));
}

#[test]
fn names_versions_and_conversion() {
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"color": {"type": "string"}, "crew": {"type": "array"}}}});
    let selectable =
        [".color", ".color", ".crew", ".size", ".metadata.name"].map(|path| json!({"jsonPath": path}));
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "boats.sea.k8s.io"},
        "spec": {"group": "sea.k8s.io", "scope": "Cluster", "names": {"plural": "boats", "kind": "Boat", "listKind": "Boat"},
            "preserveUnknownFields": true, "conversion": {"strategy": "Webhook"},
            "versions": [
                {"name": "v1", "served": true, "storage": true, "schema": schema, "selectableFields": selectable},
                {"name": "v1", "served": true, "storage": false, "deprecationWarning": "old",
                    "additionalPrinterColumns": [{"name": "A", "type": "text", "jsonPath": "a"}],
                    "subresources": {"scale": {"specReplicasPath": ".metadata.name", "statusReplicasPath": ".status.crew"}}}]}});
    expect![[""]].assert_eq(&create_errors(&definition));
}
