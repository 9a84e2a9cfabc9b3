//! Decodes a client's object as its kind, before defaulting and validation. Errors never quote the
//! values of a Secret.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::object;
use xebec_schema::{schema_table, strict_decoding};

use crate::custom::CustomVersion;
use crate::resource::Resource;

/// How many unknown fields of a custom object are reported.
const MAX_REPORTED_FIELDS: usize = 100;

/// Prepares a client's object for defaulting and storage: removes nulls, and canonicalizes
/// quantities and bytes. Returns the unknown fields, which the caller refuses or warns about.
///
/// # Errors
/// The first field of a wrong type.
pub fn decode(row: &Resource, object: &mut Object) -> Result<Vec<FieldError>, FieldError> {
    decode_with(row, object, false)
}

/// Like [`decode`], and removes the unknown fields.
///
/// # Errors
/// The first field of a wrong type.
pub fn decode_and_prune(row: &Resource, object: &mut Object) -> Result<Vec<FieldError>, FieldError> {
    decode_with(row, object, true)
}

fn decode_with(
    row: &Resource,
    object: &mut Object,
    prune_unknown: bool,
) -> Result<Vec<FieldError>, FieldError> {
    if let Some(custom) = &row.custom {
        return decode_custom(custom, object);
    }
    let Some(schema) = row.schema() else { return Ok(Vec::new()) };
    let unknown = edit_as_value(object, |value| strict_decoding::decode(schema, value, prune_unknown));
    unknown.map_err(|error| without_secrets(row, error))
}

/// Lets code that works on plain JSON change an object.
pub(crate) fn edit_as_value<T>(object: &mut Object, edit: impl FnOnce(&mut Value) -> T) -> T {
    let mut value = std::mem::take(object).into_value();
    let result = edit(&mut value);
    if let Value::Object(map) = value {
        *object = Object::from_map(map);
    }
    result
}

/// The type of the part that custom objects share with the built-in ones.
pub(crate) fn metadata_schema() -> &'static schema_table::TypeSchema {
    schema_table::get(schema_table::OBJECT_META).expect("the table has ObjectMeta")
}

/// Always prunes. Only the metadata has types here: the schema checks those of the rest in validation.
fn decode_custom(custom: &CustomVersion, object: &mut Object) -> Result<Vec<FieldError>, FieldError> {
    let below_metadata =
        |error: FieldError| FieldError { field: format!("metadata.{}", error.field), ..error };
    let mut unknown = Vec::new();
    if let Some(metadata) = object::METADATA.json_mut(object) {
        let found = strict_decoding::decode(metadata_schema(), metadata, true).map_err(below_metadata)?;
        unknown.extend(found.into_iter().map(below_metadata));
    }
    let pruned = custom.schema.prune(object).into_iter().take(MAX_REPORTED_FIELDS);
    unknown.extend(pruned.map(|path| FieldError::invalid(path, "unknown field")));
    Ok(unknown)
}

/// Errors quote the wrong value. For a Secret, this removes it from the message.
fn without_secrets(row: &Resource, error: FieldError) -> FieldError {
    let is_data_entry = matches!(error.field.split_once('['), Some(("data" | "stringData", _)));
    let expected = match error.field.as_str() {
        "data" | "stringData" => "a map of keys and values",
        _ if is_data_entry => "a string; put quotes around it",
        _ => return error,
    };
    if row.kind() == "Secret" && error.message != strict_decoding::NOT_BASE64 {
        return FieldError { message: format!("invalid type: expected {expected}"), ..error };
    }
    error
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Map, json};

    use super::*;
    use crate::resource_table;

    fn decoded(value: Value) -> String {
        let mut object = Object::from_json(value.to_string().as_bytes()).expect("an object");
        let row = resource_table::by_kind(object.api_version(), object.kind()).expect("a row");
        let findings = match decode(row, &mut object) {
            Ok(unknown) => unknown,
            Err(error) => return format!("refused: {}: {}", error.field, error.message),
        };
        let lines: Vec<String> = findings.iter().map(|e| format!("{}: {}", e.field, e.message)).collect();
        format!("{}\n{}", lines.join("\n"), String::from_utf8_lossy(&object.to_json()))
    }

    fn deployment(spec: Value) -> Value {
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}, "spec": spec})
    }

    #[test]
    fn unknown_fields_are_reported_with_a_suggestion() {
        let mut deployment = deployment(json!({
            "replcas": 2, "selector": {},
            "template": {"spec": {"containers": [{"name": "a", "Image": "b", "zzz": 1}]}},
        }));
        deployment["metadata"]["lables"] = json!({});
        expect![[r#"
            metadata.lables: unknown field (did you mean "labels"?)
            spec.replcas: unknown field (did you mean "replicas"?)
            spec.template.spec.containers[0].Image: unknown field (did you mean "image"?)
            spec.template.spec.containers[0].zzz: unknown field
            {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"lables":{},"name":"a"},"spec":{"replcas":2,"selector":{},"template":{"spec":{"containers":[{"Image":"b","name":"a","zzz":1}]}}}}"#]]
        .assert_eq(&decoded(deployment));
    }

    #[test]
    fn unknown_fields_can_be_dropped() {
        let value = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "x/y~z": 1},
            "spec": {"containers": [{"name": "a", "imag": {"deep": []}}]}});
        let mut pod = Object::from_json(value.to_string().as_bytes()).expect("an object");
        let row = resource_table::by_kind("v1", "Pod").expect("a row");
        let dropped = decode_and_prune(row, &mut pod).expect("the object decodes");
        let dropped: Vec<&str> = dropped.iter().map(|error| error.field.as_str()).collect();
        assert_eq!(dropped, ["metadata.x/y~z", "spec.containers[0].imag"]);
        let expected = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"},
            "spec": {"containers": [{"name": "a"}]}});
        assert_eq!(pod.into_value(), expected);
    }

    #[test]
    fn reports_of_unknown_fields_are_limited() {
        let fields = (0..1000).map(|number| format!("name{number}")).chain(["metadata".repeat(100_000)]);
        let more: Map = fields.map(|field| (field, json!(1))).collect();
        let mut value = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}});
        value.as_object_mut().expect("a map").extend(more);
        let mut map = Object::from_json(value.to_string().as_bytes()).expect("an object");
        let row = resource_table::by_kind("v1", "ConfigMap").expect("a row");
        assert_eq!(decode_and_prune(row, &mut map).expect("the object decodes").len(), 100);
        assert_eq!(map.as_map().len(), 3);
    }

    #[test]
    fn type_errors_name_the_path() {
        let spec = json!({"replicas": "two", "selector": {}, "template": {}});
        expect![[r#"refused: spec.replicas: invalid type: string "two", expected i32"#]]
            .assert_eq(&decoded(deployment(spec)));
        let spec = json!({"selector": {"matchLabels": {"a/b": 1}}, "template": {}});
        expect!["refused: spec.selector.matchLabels[a/b]: invalid type: integer `1`, expected a string"]
            .assert_eq(&decoded(deployment(spec)));
        let spec = json!({"selector": {}, "template": {"spec": {"containers": {"name": "a"}}}});
        expect!["refused: spec.template.spec.containers: invalid type: map, expected a sequence"]
            .assert_eq(&decoded(deployment(spec)));
    }

    #[test]
    fn objects_and_lists_reject_other_types() {
        let containers = |containers: Value| {
            decoded(deployment(json!({"template": {"spec": {"containers": containers}}})))
        };
        for (value, expected) in [
            (json!(true), ": invalid type: boolean `true`, expected a sequence"),
            (json!([1]), "[0]: invalid type: integer `1`, expected Container"),
            (json!([{}, "a"]), "[1]: invalid type: string \"a\", expected Container"),
            (json!([[]]), "[0]: invalid type: sequence, expected Container"),
        ] {
            assert_eq!(containers(value), format!("refused: spec.template.spec.containers{expected}"));
        }
    }

    #[test]
    fn nulls_are_removed_and_quantities_canonicalized() {
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "creationTimestamp": null},
            "spec": {"containers": [{"name": "a", "resources":
                {"limits": {"cpu": 0.5, "memory": 1024, "x.io/gpu": " 1000m "}, "requests": {"memory": "1024Mi"}}}]}});
        expect![[r#"

            {"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"},"spec":{"containers":[{"name":"a","resources":{"limits":{"cpu":"500m","memory":"1024","x.io/gpu":"1"},"requests":{"memory":"1Gi"}}}]}}"#]]
        .assert_eq(&decoded(pod));
    }

    #[test]
    fn null_values_of_user_defined_keys_are_empty_strings() {
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"labels": {"a": null}, "name": null},
            "immutable": null, "data": {"app.conf": null}, "binaryData": {"b": null}});
        expect![[r#"

            {"apiVersion":"v1","binaryData":{"b":""},"data":{"app.conf":""},"kind":"ConfigMap","metadata":{"labels":{"a":""}}}"#]]
        .assert_eq(&decoded(map));
        let container =
            json!({"name": "a", "args": ["x", null], "env": null, "resources": {"limits": {"cpu": null}}});
        let spec = json!({"selector": null, "template": {"spec": {"nodeSelector": {"gpu": null}, "containers": [container]}}});
        expect![[r#"

            {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"a"},"spec":{"template":{"spec":{"containers":[{"args":["x",""],"name":"a","resources":{"limits":{"cpu":"0"}}}],"nodeSelector":{"gpu":""}}}}}"#]]
        .assert_eq(&decoded(deployment(spec)));
    }

    #[test]
    fn invalid_quantities_are_rejected() {
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"},
            "spec": {"containers": [{"name": "a", "resources": {"limits": {"cpu": "a lot"}}}]}});
        expect![[r#"refused: spec.containers[0].resources.limits[cpu]: "a lot" is not a valid quantity: write a number with an optional suffix, such as 500m, 2, 128Mi or 1Gi"#]]
        .assert_eq(&decoded(pod));
    }

    /// Covers all byte fields.
    #[test]
    fn base64_may_be_wrapped() {
        let wrapped = "LS0tLS1C\nRUdJTg==\n";
        let webhooks = json!({"webhooks": [{"name": "a", "clientConfig": {"caBundle": wrapped}}]});
        let conversion =
            json!({"webhook": {"clientConfig": {"caBundle": wrapped}, "conversionReviewVersions": []}});
        for (api_version, kind, rest, pointer) in [
            ("v1", "Secret", json!({"data": {"a/b~c": wrapped}}), "/data/a~1b~0c"),
            ("v1", "ConfigMap", json!({"binaryData": {"a": wrapped}}), "/binaryData/a"),
            (
                "certificates.k8s.io/v1",
                "CertificateSigningRequest",
                json!({"spec": {"request": wrapped}}),
                "/spec/request",
            ),
            (
                "certificates.k8s.io/v1",
                "CertificateSigningRequest",
                json!({"status": {"certificate": wrapped}}),
                "/status/certificate",
            ),
            (
                "admissionregistration.k8s.io/v1",
                "MutatingWebhookConfiguration",
                webhooks.clone(),
                "/webhooks/0/clientConfig/caBundle",
            ),
            (
                "admissionregistration.k8s.io/v1",
                "ValidatingWebhookConfiguration",
                webhooks,
                "/webhooks/0/clientConfig/caBundle",
            ),
            (
                "apiextensions.k8s.io/v1",
                "CustomResourceDefinition",
                json!({"spec": {"conversion": conversion}}),
                "/spec/conversion/webhook/clientConfig/caBundle",
            ),
            (
                "apiregistration.k8s.io/v1",
                "APIService",
                json!({"spec": {"caBundle": wrapped}}),
                "/spec/caBundle",
            ),
        ] {
            let mut value = json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "a"}});
            value.as_object_mut().expect("a map").extend(rest.as_object().expect("a map").clone());
            let mut object = Object::from_json(value.to_string().as_bytes()).expect("an object");
            let row = resource_table::by_kind(api_version, kind).expect("a row");
            assert_eq!(decode(row, &mut object), Ok(Vec::new()), "{kind}");
            let decoded = object.into_value();
            assert_eq!(decoded.pointer(pointer), Some(&json!("LS0tLS1CRUdJTg==")), "{kind}");
        }
    }

    #[test]
    fn errors_for_plain_text_in_base64_fields_do_not_quote_it() {
        let secret = |field: &str, value: Value| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}, field: {"a": value}});
        expect![
            "refused: data[a]: not base64: encode it, or for a Secret write plain text under `stringData`"
        ]
        .assert_eq(&decoded(secret("data", json!("pa$$word"))));
        expect!["refused: stringData[a]: invalid type: expected a string; put quotes around it"]
            .assert_eq(&decoded(secret("stringData", json!(4711))));
        for field in ["data", "stringData"] {
            let mut whole = secret(field, json!(null));
            whole[field] = "password=4711".into();
            let output = decoded(whole);
            assert_eq!(output, format!("refused: {field}: invalid type: expected a map of keys and values"));
        }
    }
}
