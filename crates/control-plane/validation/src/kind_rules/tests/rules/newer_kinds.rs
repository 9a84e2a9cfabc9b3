//! Kinds with few rules: trust bundles, pod certificates, device taints and storage migrations.

use expect_test::expect;
use xebec_json::json;

use super::super::{create_errors, update_errors};
use super::manifest;

#[test]
fn invalid_specs_are_rejected() {
    let errors = [
        ("certificates.k8s.io/v1", "ClusterTrustBundle", json!({"signerName": "a.io/b/c"})),
        ("certificates.k8s.io/v1", "PodCertificateRequest", json!({"maxExpirationSeconds": 1})),
        ("resource.k8s.io/v1", "DeviceTaintRule", json!({"taint": {"effect": "Evict"}})),
        ("storagemigration.k8s.io/v1", "StorageVersionMigration", json!({})),
    ]
    .map(|(version, kind, spec)| create_errors(&manifest(version, kind, json!({"spec": spec}))));
    expect![[r#"
        metadata.name: Invalid value: "a": ClusterTrustBundle for signerName a.io/b/c must be named with prefix a.io:b:c:
        spec.signerName: Invalid value: "a.io/b/c": must be a fully qualified domain and path of the form 'example.com/signer-name'
        spec.signerName: Required value
        spec.podUID: Required value
        spec.serviceAccountUID: Required value
        spec.nodeUID: Required value
        spec.stubPKCS10Request: Required value
        spec.podName: Required value
        spec.serviceAccountName: Required value
        spec.nodeName: Required value
        spec.maxExpirationSeconds: Invalid value: 1: must be in the range [3600, 7862400]
        spec.taint.key: Required value
        spec.taint.effect: Unsupported value: "Evict": supported values: "NoExecute", "NoSchedule", "None"
        spec.resource.resource: Required value
    "#]]
    .assert_eq(&errors.concat());
}

#[test]
fn a_migration_keeps_its_resource() {
    let migration = |resource: &str| {
        let rest = json!({"spec": {"resource": {"resource": resource}}});
        manifest("storagemigration.k8s.io/v1", "StorageVersionMigration", rest)
    };
    assert_eq!(update_errors(&migration("pods"), &migration("pods")), "");
    assert!(update_errors(&migration("nodes"), &migration("pods")).ends_with("field is immutable\n"));
}
