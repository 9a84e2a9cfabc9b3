//! Valid and invalid request bodies. An end-to-end test compares the objects that Kubernetes
//! publishes in both JSON and protobuf.

use proptest::prelude::*;
use xebec_json::{Value, json};

use super::*;

fn varint(number: u32, value: u64) -> Vec<u8> {
    let mut out = Vec::new();
    prost::encoding::uint64::encode(number, &value, &mut out);
    out
}

fn bytes(number: u32, value: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    prost::encoding::bytes::encode(number, &value.to_vec(), &mut out);
    out
}

fn encoded(object: &Value) -> Vec<u8> {
    encode(object.as_object().expect("a map")).expect("a built-in kind")
}

/// A body of this kind with an encoded message.
fn body(api_version: &str, kind: &str, raw: &[u8]) -> Vec<u8> {
    let type_meta = [bytes(1, api_version.as_bytes()), bytes(2, kind.as_bytes())].concat();
    [MAGIC.to_vec(), bytes(1, &type_meta), bytes(2, raw)].concat()
}

fn decode_error(body: &[u8]) -> String {
    decode(body).expect_err("refused").to_string()
}

#[test]
fn all_value_encodings_survive_a_round_trip() {
    let service = json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": "web", "creationTimestamp": "2026-11-24T10:00:00Z", "labels": {"app": "web", "empty": ""},
            "managedFields": [{"manager": "m", "fieldsV1": {"f:spec": {}}}]},
        "spec": {"ports": [{"port": 80, "targetPort": "http"}, {"port": 81, "targetPort": 8080}],
            "internalTrafficPolicy": "", "clusterIPs": ["10.43.0.9"]},
    });
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}, "immutable": false,
        "data": {"key": "AAEC", "none": ""}, "type": "Opaque"});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {
        "securityContext": {"runAsUser": 0, "supplementalGroups": [0, -1]},
        "containers": [{"name": "a", "ports": [{"containerPort": 0}], "resources": {"limits": {"cpu": "500m"}},
            "livenessProbe": {"exec": {"command": ["true"]}, "periodSeconds": 3}}],
        "volumes": [{"name": "v", "configMap": {"name": "c", "defaultMode": 420}}]}});
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "a"},
        "spec": {"renewTime": "2026-11-24T10:00:00.000010Z", "leaseTransitions": 0}});
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "a"},
        "spec": {"versions": [{"name": "v1", "served": true, "storage": false, "schema": {"openAPIV3Schema": {
            "$ref": "#/a", "maximum": 1.5, "default": {"a": [1]}, "additionalProperties": true,
            "items": {"type": "string", "x-kubernetes-int-or-string": true},
            "properties": {"p": {"additionalProperties": {"type": "string"}, "items": [{"type": "object"}]}},
            "dependencies": {"d": ["a", "b"], "e": {"type": "object"}}}}}]}});
    for object in [service, secret, pod, lease, definition] {
        assert_eq!(decode(&encoded(&object)).map(Value::Object), Ok(object));
    }
}

#[test]
fn lists_and_watch_events_wrap_their_objects() {
    let name = "n".repeat(200);
    let item = bytes(2, &bytes(1, &bytes(1, name.as_bytes())));
    for (api_version, kind) in [("v1", "PodList"), ("meta.k8s.io/v1", "PartialObjectMetadataList")] {
        let list = json!({"apiVersion": api_version, "kind": kind, "metadata": {"resourceVersion": "7"},
            "items": [{"metadata": {"name": name}}, {"metadata": {"name": name}}]});
        let message = [bytes(1, &bytes(2, b"7")), item.repeat(2)].concat();
        assert_eq!(encoded(&list), body(api_version, kind, &message));
    }
    let status = json!({"apiVersion": "v1", "kind": "Status", "code": 410});
    let event = [bytes(1, b"ERROR"), bytes(2, &bytes(1, &body("v1", "Status", &varint(6, 410))))].concat();
    let frame = [vec![0, 0, 0, u8::try_from(event.len()).expect("a short event")], event].concat();
    assert_eq!(watch_frame("ERROR", status.as_object().expect("a map")), Some(frame));
    let custom = json!({"apiVersion": "example.com/v1", "kind": "PodList"});
    assert_eq!(encode(custom.as_object().expect("a map")), None);
}

#[test]
fn zeros_that_go_always_sends_are_omitted() {
    let port = [bytes(1, b""), varint(2, 0), varint(3, 0), bytes(4, b"")].concat();
    let container = [bytes(1, b"a"), bytes(6, &port)].concat();
    let pod = bytes(2, &[bytes(2, &container), varint(4, 0)].concat());
    let decoded = decode(&body("v1", "Pod", &pod)).expect("a pod");
    let expected = json!({"apiVersion": "v1", "kind": "Pod",
        "spec": {"containers": [{"name": "a", "ports": [{"containerPort": 0}]}], "terminationGracePeriodSeconds": 0}});
    assert_eq!(Value::Object(decoded), expected);
}

#[test]
fn delete_options_of_every_group_are_decoded() {
    let options = [varint(1, 0), bytes(4, b"Foreground")].concat();
    let decoded = decode(&body("apps/v1", "DeleteOptions", &options)).expect("options");
    let expected = json!({"apiVersion": "apps/v1", "kind": "DeleteOptions", "gracePeriodSeconds": 0, "propagationPolicy": "Foreground"});
    assert_eq!(Value::Object(decoded), expected);
}

#[test]
fn invalid_bodies_are_reported() {
    assert_eq!(decode_error(b"{}"), "does not begin with k8s\\0");
    assert_eq!(
        decode_error(&body("v1", "Nonsense", b"")),
        "no kind \"Nonsense\" is registered for version \"v1\""
    );
    assert_eq!(decode_error(&body("v1", "Pod", &[0x0a, 0x05, 0x01])), "ends in the middle of a field");
    assert_eq!(decode_error(&body("v1", "Pod", &[0xff])), "malformed protobuf");
    assert_eq!(decode_error(&body("v1", "Pod", &varint(2, 1))), "spec: wrong wire type for this field");
    let name = bytes(1, &bytes(1, &[0xff]));
    assert_eq!(decode_error(&body("v1", "Pod", &name)), "metadata.name: string is not valid UTF-8");
    let port = bytes(6, &varint(2, 1 << 40));
    let pod = bytes(2, &bytes(2, &port));
    assert_eq!(
        decode_error(&body("v1", "Pod", &pod)),
        "spec.containers.ports.hostPort: number does not fit in 32 bits"
    );
    let time = bytes(1, &bytes(8, &varint(1, u64::MAX >> 1)));
    assert_eq!(
        decode_error(&body("v1", "Pod", &time)),
        "metadata.creationTimestamp: timestamp is out of range"
    );
    let encoded = [body("v1", "Pod", b""), bytes(3, b"gzip")].concat();
    assert_eq!(decode_error(&encoded), "contentEncoding is not supported");
}

#[test]
fn nesting_depth_is_limited() {
    let mut nested = Vec::new();
    for _ in 0..1000 {
        nested = bytes(28, &nested);
    }
    let schema = schema_table::get("apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps")
        .expect("a schema");
    let error = message::decode(schema, &nested, super::ByteBudget::new(usize::MAX)).expect_err("refused");
    assert_eq!(error.message, "messages are nested too deeply");
}

proptest! {
    #[test]
    fn decoding_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        for kind in ["Pod", "Service", "Secret", "Event"] {
            let _ = decode(&body("v1", kind, &bytes));
        }
        let _ = decode(&[MAGIC, &bytes].concat());
    }

    #[test]
    fn decoding_a_corrupted_pod_never_panics(at in 0..200_usize, byte in any::<u8>()) {
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "creationTimestamp": "2026-11-24T10:00:00Z"},
            "spec": {"containers": [{"name": "a", "ports": [{"containerPort": 1}], "resources": {"limits": {"cpu": "1"}}}]}});
        let mut message = encoded(&pod);
        let length = message.len();
        message[at % length] = byte;
        let _ = decode(&message);
    }
}

#[test]
fn a_body_decodes_within_its_memory() {
    let containers = vec![xebec_json::json!({"name": "a"}); 1_000];
    let pod = xebec_json::json!({"apiVersion": "v1", "kind": "Pod", "spec": {"containers": containers}});
    let body = super::encode(pod.as_object().expect("a map")).expect("a protobuf form");
    assert!(super::decode_within(&body, 64 << 10).is_ok());
    let refused = super::decode_within(&body, 16 << 10).expect_err("too many maps").to_string();
    assert_eq!(refused, "spec.containers: the document has too many values: split it into several objects");
}
