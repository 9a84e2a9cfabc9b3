//! ConfigMaps and Secrets.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use expect_test::expect;
use xebec_json::json;

use super::super::{create_errors, update_errors};
use super::manifest;

/// The names of the keys do not count.
#[test]
fn total_size_is_limited() {
    let base64 = |bytes: usize| STANDARD.encode("x".repeat(bytes));
    let values = |bytes: usize| {
        let half = bytes / 2;
        [
            manifest("v1", "ConfigMap", json!({"data": {"config.json": "x".repeat(bytes)}})),
            manifest("v1", "ConfigMap", json!({"binaryData": {"config.bin": base64(bytes)}})),
            manifest(
                "v1",
                "ConfigMap",
                json!({"data": {"a": "x".repeat(half)}, "binaryData": {"b": base64(bytes - half)}}),
            ),
            manifest("v1", "Secret", json!({"data": {"key": base64(bytes)}})),
            manifest("v1", "Secret", json!({"stringData": {"key": "x".repeat(bytes)}})),
        ]
    };
    for value in values(1_048_576) {
        assert_eq!(create_errors(&value), "");
    }
    for value in values(1_048_577) {
        assert_eq!(create_errors(&value), "data: Too long: may not be more than 1048576 bytes\n");
    }
}

#[test]
fn config_maps_and_secrets() {
    let map =
        manifest("v1", "ConfigMap", json!({"data": {"a b": "c", "d": "e"}, "binaryData": {"d": "ZQ=="}}));
    expect![[r#"
        data[a b]: Invalid value: "a b": a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')
        binaryData[d]: Invalid value: "ZQ==": duplicate of key present in data
    "#]].assert_eq(&create_errors(&map));
    let tls = manifest("v1", "Secret", json!({"type": "kubernetes.io/tls", "data": {"tls.crt": "ZQ=="}}));
    expect![[r#"
        data[tls.key]: Required value
    "#]]
    .assert_eq(&create_errors(&tls));
    let old = manifest("v1", "Secret", json!({"immutable": true, "data": {"a": "ZQ=="}}));
    let new = manifest("v1", "Secret", json!({"type": "x", "stringData": {"a": "other"}}));
    expect![[r#"
        type: Invalid value: "x": field is immutable
        immutable: Forbidden: field is immutable when `immutable` is set
        data: Forbidden: field is immutable when `immutable` is set
    "#]]
    .assert_eq(&update_errors(&new, &old));
}
