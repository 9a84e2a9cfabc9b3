//! Pod volumes: paths of their files, and one type for each source.

use expect_test::expect;
use xebec_json::json;

use super::super::create_errors;
use super::pod;

#[test]
fn file_paths_stay_inside_the_volume() {
    let field = json!({"fieldPath": "metadata.name"});
    let amount = json!({"containerName": "a", "resource": "limits.cpu"});
    let pod = pod(json!({"containers": [{"name": "a", "image": "b", "volumeMounts": [
            {"name": "c", "mountPath": "/c", "subPath": "x", "subPathExpr": "y"},
            {"name": "c", "mountPath": "/d", "subPath": "x"}, {"name": "c", "mountPath": "/e", "subPathExpr": "y"}]}],
        "volumes": [
            {"name": "c", "configMap": {"name": "c", "items": [{"key": "k", "path": "a/../b"}, {"key": "k", "path": "..data"}]}},
            {"name": "s", "secret": {"secretName": "s", "items": [{"key": "k", "path": "../b"}, {"key": "k", "path": "a/..b"}]}},
            {"name": "d", "downwardAPI": {"defaultMode": 512, "items": [
                {"path": "name", "fieldRef": field}, {"path": "/cpu", "resourceFieldRef": amount},
                {"path": "", "fieldRef": field, "resourceFieldRef": amount}, {"path": "x", "mode": 512}]}},
            {"name": "p", "projected": {"sources": [
                {"secret": {"name": "s", "items": [{"key": "k", "path": "/k"}]}, "configMap": {"name": "c"}},
                {"configMap": {"name": ""}},
                {"downwardAPI": {"items": [{"path": "a/..", "fieldRef": field}]}},
                {"serviceAccountToken": {"path": "../token"}},
                {"serviceAccountToken": {"path": "token"}}]}}]}));
    expect![[r#"
        spec.volumes[0].configMap.items[0].path: Invalid value: "a/../b": must not contain '..'
        spec.volumes[0].configMap.items[1].path: Invalid value: "..data": must not start with '..'
        spec.volumes[1].secret.items[0].path: Invalid value: "../b": must not contain '..'
        spec.volumes[2].downwardAPI.defaultMode: Invalid value: 512: must be a number between 0 and 0777 (octal), both inclusive
        spec.volumes[2].downwardAPI.path: Invalid value: "/cpu": must be a relative path
        spec.volumes[2].downwardAPI.path: Required value
        spec.volumes[2].downwardAPI: Invalid value: "resource": fieldRef and resourceFieldRef can not be specified simultaneously
        spec.volumes[2].downwardAPI: Required value: one of fieldRef and resourceFieldRef is required
        spec.volumes[2].downwardAPI.mode: Invalid value: 512: must be a number between 0 and 0777 (octal), both inclusive
        spec.volumes[3].projected.sources[0].secret.items[0].path: Invalid value: "/k": must be a relative path
        spec.volumes[3].projected.sources[0]: Forbidden: may not specify more than 1 volume type per source
        spec.volumes[3].projected.sources[1].configMap.name: Required value
        spec.volumes[3].projected.sources[2].downwardAPI.path: Invalid value: "a/..": must not contain '..'
        spec.volumes[3].projected.path: Invalid value: "../token": must not contain '..'
        spec.containers[0].volumeMounts[0].subPathExpr: Invalid value: "y": subPathExpr and subPath are mutually exclusive
    "#]]
    .assert_eq(&create_errors(&pod));
}

#[test]
fn trust_bundles_and_certificates_are_checked() {
    let pod = pod(json!({"containers": [{"name": "a", "image": "b"}],
        "volumes": [{"name": "p", "projected": {"defaultUser": -1, "sources": [
            {"clusterTrustBundle": {"name": "a.io:b:c", "path": "a"}},
            {"clusterTrustBundle": {"name": "a", "labelSelector": {}, "path": "/b"}},
            {"clusterTrustBundle": {"path": "c"}},
            {"podCertificate": {"signerName": "a.io/b", "keyType": "ED25519", "keyPath": "d", "maxExpirationSeconds": 3600}},
            {"podCertificate": {"signerName": "a", "keyType": "DSA", "maxExpirationSeconds": 3599, "userAnnotations": {"k": ""}}},
            {"podCertificate": {"signerName": "kubernetes.io/b", "keyType": "ED25519", "keyPath": "e",
                "certificateChainPath": "e", "maxExpirationSeconds": 86401}}]}}]}));
    expect![[r#"
        defaultUser: Invalid value: -1: must be between 0 and 2147483647, inclusive
        sources[1].clusterTrustBundle.labelSelector: Forbidden: labelSelector must be unset if name is specified
        sources[1].clusterTrustBundle.path: Invalid value: "/b": must be a relative path
        sources[2].clusterTrustBundle: Required value: either name or signerName must be specified
        sources[4].podCertificate.signerName: Invalid value: "a": must be a fully qualified domain and path of the form 'example.com/signer-name'
        sources[4].podCertificate.keyType: Unsupported value: "DSA": supported values: "RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"
        sources[4].podCertificate.userAnnotations[k]: Forbidden: the key must have a domain as its prefix, such as "example.com/role"
        sources[4].podCertificate.maxExpirationSeconds: Invalid value: 3599: if provided, maxExpirationSeconds must be >= 3600
        sources[4].podCertificate: Required value: specify at least one of credentialBundlePath, keyPath, and certificateChainPath
        sources[5].podCertificate.maxExpirationSeconds: Invalid value: 86401: if provided, maxExpirationSeconds must be <= 86400
        sources[5].podCertificate.certificateChainPath: Invalid value: "e": conflicting duplicate paths
    "#]].assert_eq(&create_errors(&pod).replace("spec.volumes[0].projected.", ""));
}

#[test]
fn options_of_a_mount_must_be_able_to_take_effect() {
    let both_ways = json!({"name": "v", "mountPath": "/a", "mountPropagation": "Bidirectional"});
    let pod = pod(json!({"volumes": [{"name": "v", "emptyDir": {}}], "containers": [
        {"name": "a", "image": "b", "securityContext": {"privileged": true}, "volumeMounts": [both_ways,
            {"name": "v", "mountPath": "/b", "readOnly": true, "recursiveReadOnly": "Enabled", "bindMountOptions": ["noexec"]}]},
        {"name": "b", "image": "b", "volumeMounts": [both_ways,
            {"name": "v", "mountPath": "/b", "recursiveReadOnly": "IfPossible", "mountPropagation": "HostToContainer"},
            {"name": "v", "mountPath": "/c", "recursiveReadOnly": "enabled", "mountPropagation": "rshared", "bindMountOptions": ["ro"]}]}]}));
    expect![[r#"
        spec.containers[1].volumeMounts[0].mountPropagation: Forbidden: Bidirectional mount propagation is available only to privileged containers
        spec.containers[1].volumeMounts[1].recursiveReadOnly: Forbidden: may only be specified when readOnly is true
        spec.containers[1].volumeMounts[1].recursiveReadOnly: Forbidden: may only be specified when mountPropagation is None or not specified
        spec.containers[1].volumeMounts[2].mountPropagation: Unsupported value: "rshared": supported values: "Bidirectional", "HostToContainer", "None"
        spec.containers[1].volumeMounts[2].recursiveReadOnly: Unsupported value: "enabled": supported values: "Disabled", "Enabled", "IfPossible"
        spec.containers[1].volumeMounts[2].bindMountOptions[0]: Unsupported value: "ro": supported values: "nodev", "noexec", "nosuid"
    "#]].assert_eq(&create_errors(&pod));
}
