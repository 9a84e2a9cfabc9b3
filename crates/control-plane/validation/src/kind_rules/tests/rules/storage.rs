//! Claims, volumes, the kinds of CSI, StorageClasses and PriorityClasses.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::{create_errors, update_errors};
use super::manifest;

fn claim(spec: Value) -> Value {
    manifest("v1", "PersistentVolumeClaim", json!({"spec": spec}))
}

#[test]
fn claims() {
    expect![[r#"
        spec.accessModes: Required value: at least 1 access mode is required
        spec.resources[storage]: Required value
    "#]]
    .assert_eq(&create_errors(&claim(json!({}))));
    let invalid = json!({"accessModes": ["ReadWriteOncePod", "Sometimes"], "volumeMode": "Tape",
        "resources": {"requests": {"storage": "0"}}});
    expect![[r#"
        spec.accessModes[1]: Unsupported value: "Sometimes": supported values: "ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"
        spec.accessModes: Forbidden: may not use ReadWriteOncePod with other access modes
        spec.volumeMode: Unsupported value: "Tape": supported values: "Block", "Filesystem"
        spec.resources[storage]: Invalid value: "0": must be greater than zero
    "#]]
    .assert_eq(&create_errors(&claim(invalid)));
    let sized_claim = |size: &str, volume: &str| {
        let mut spec =
            json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}});
        if !volume.is_empty() {
            spec["volumeName"] = volume.into();
        }
        claim(spec)
    };
    assert_eq!(
        update_errors(&sized_claim("1Gi", "v"), &sized_claim("1Gi", "")),
        "",
        "an unbound claim may get a volume"
    );
    expect![[r#"
        spec: Forbidden: spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims
    "#]]
    .assert_eq(&update_errors(&sized_claim("2Gi", ""), &sized_claim("1Gi", "")));
}

#[test]
fn a_claim_gets_a_class_only_once() {
    let unset = claim(json!({}));
    let empty = claim(json!({"storageClassName": ""}));
    let fast = claim(json!({"storageClassName": "fast"}));
    assert_eq!(update_errors(&fast, &unset), "");
    assert_ne!(update_errors(&fast, &empty), "");
    assert_ne!(update_errors(&unset, &fast), "");
}

#[test]
fn volumes() {
    let volume = |spec: Value| manifest("v1", "PersistentVolume", json!({"spec": spec}));
    expect![[r#"
        spec.accessModes: Required value: at least 1 access mode is required
        spec.capacity: Required value
        spec: Required value: must specify a volume type
    "#]]
    .assert_eq(&create_errors(&volume(json!({}))));
    let invalid = json!({"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "0", "cpu": "1"},
        "persistentVolumeReclaimPolicy": "Recycle", "local": {"path": "/a/../b"}, "nfs": {"server": "s", "path": "/"}});
    expect![[r#"
        spec.capacity: Unsupported value: "cpu": supported values: "storage"
        spec.capacity[storage]: Invalid value: "0": must be greater than zero
        spec.nodeAffinity: Required value: Local volume requires node affinity
        spec.nfs: Forbidden: may not specify more than 1 volume type
        spec.local.path: Invalid value: "/a/../b": must not contain '..'
    "#]]
    .assert_eq(&create_errors(&volume(invalid)));
    let old = volume(json!({"csi": {"driver": "d", "volumeHandle": "h"}}));
    let mut new = old.clone();
    new["spec"]["csi"]["controllerExpandSecretRef"] = json!({"namespace": "a", "name": "b"});
    assert_eq!(update_errors(&new, &old), "");
    new["spec"]["csi"]["volumeHandle"] = "other".into();
    expect![[r#"
        spec.persistentvolumesource: Forbidden: spec.persistentvolumesource is immutable after creation
    "#]]
    .assert_eq(&update_errors(&new, &old));
}

#[test]
fn kinds_of_csi() {
    let errors = [
        ("CSIDriver", json!({"spec": {"fsGroupPolicy": "All", "volumeLifecycleModes": ["Short"]}})),
        (
            "CSINode",
            json!({"spec": {"drivers": [{"name": "d", "nodeID": "1"}, {"name": "d", "nodeID": ""}]}}),
        ),
        ("CSIStorageCapacity", json!({})),
        ("VolumeAttachment", json!({"spec": {}})),
        ("VolumeAttributesClass", json!({})),
    ]
    .map(|(kind, rest)| create_errors(&manifest("storage.k8s.io/v1", kind, rest)));
    expect![[r#"
        spec.fsGroupPolicy: Unsupported value: "All": supported values: "File", "None", "ReadWriteOnceWithFSType"
        spec.volumeLifecycleModes[0]: Unsupported value: "Short": supported values: "Ephemeral", "Persistent"
        spec.drivers[1].name: Duplicate value: "d"
        spec.drivers[1].nodeID: Required value
        storageClassName: Required value
        spec.attacher: Required value
        spec.nodeName: Required value
        spec.source: Required value: must specify exactly one of inlineVolumeSpec and persistentVolumeName
        driverName: Required value
        parameters: Required value: must contain at least one key/value pair
    "#]].assert_eq(&errors.concat());
}

#[test]
fn storage_classes() {
    let class = |rest: Value| manifest("storage.k8s.io/v1", "StorageClass", rest);
    expect![[r#"
        provisioner: Required value
        reclaimPolicy: Unsupported value: "Keep": supported values: "Delete", "Retain"
    "#]]
    .assert_eq(&create_errors(&class(json!({"reclaimPolicy": "Keep"}))));
    let old = json!({"provisioner": "a"});
    let new = json!({"provisioner": "b", "volumeBindingMode": "WaitForFirstConsumer"});
    expect![[r#"
        provisioner: Forbidden: updates to provisioner are forbidden.
        volumeBindingMode: Invalid value: "WaitForFirstConsumer": field is immutable
    "#]]
    .assert_eq(&update_errors(&class(new), &class(old)));
}

#[test]
fn priority_classes() {
    let class = |value: i64| manifest("scheduling.k8s.io/v1", "PriorityClass", json!({"value": value}));
    let mut system = class(1_000_000_001);
    system["metadata"]["name"] = "system-mine".into();
    expect![[r#"
        metadata.name: Forbidden: priority class names with 'system-' prefix are reserved for system use only
        value: Forbidden: maximum allowed value of a user defined priority is 1000000000
    "#]]
    .assert_eq(&create_errors(&system));
    expect![[r#"
        value: Forbidden: may not be changed in an update.
    "#]]
    .assert_eq(&update_errors(&class(2), &class(1)));
}
