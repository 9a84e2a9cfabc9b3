//! CustomResourceDefinitions.

use expect_test::expect;
use xebec_json::json;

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
    expect![[r#"
        spec.names.listKind: Invalid value: "Boat": kind and listKind may not be the same
        metadata.annotations[api-approved.kubernetes.io]: Required value: protected groups must have approval annotation "api-approved.kubernetes.io" with either a URL or a reason starting with "unapproved"
        spec.versions: Invalid value: ["v1","v1"]: must contain unique version names
        spec.versions[0].selectableFields[1].jsonPath: Duplicate value: ".color"
        spec.versions[0].selectableFields[2].jsonPath: Invalid value: ".crew": must point to a field of type string, boolean or integer
        spec.versions[0].selectableFields[3].jsonPath: Invalid value: ".size": is an invalid path: name a field of the schema, such as .spec.color
        spec.versions[0].selectableFields[4].jsonPath: Invalid value: ".metadata.name": must not point to fields in metadata
        spec.versions[1].schema.openAPIV3Schema: Required value: schemas are required
        spec.versions[1].deprecationWarning: Invalid value: "old": can only be set for deprecated versions
        spec.versions[1].additionalPrinterColumns[0].type: Unsupported value: "text": supported values: "boolean", "date", "integer", "number", "string"
        spec.versions[1].additionalPrinterColumns[0].jsonPath: Invalid value: "a": must be a simple json path starting with .
        spec.versions[1].subresources.scale.specReplicasPath: Invalid value: ".metadata.name": should be a json path under .spec
        spec.conversion.webhook.clientConfig: Required value: exactly one of url or service is required
        spec.conversion.webhook.conversionReviewVersions: Required value: must specify one of v1, v1beta1
        spec.preserveUnknownFields: Invalid value: true: cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead
    "#]].assert_eq(&create_errors(&definition));
}
