//! StatefulSets and the claims of their pods.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::{admitted, create_errors, update_errors};
use super::manifest;

fn database(volumes: Value, claims: Value) -> Value {
    let mounts =
        json!([{"name": "data", "mountPath": "/var/lib/db"}, {"name": "config", "mountPath": "/etc/db"}]);
    let pod =
        json!({"containers": [{"name": "db", "image": "db:1", "volumeMounts": mounts}], "volumes": volumes});
    let template = json!({"metadata": {"labels": {"app": "db"}}, "spec": pod});
    let spec = json!({"serviceName": "db", "selector": {"matchLabels": {"app": "db"}}, "template": template,
        "volumeClaimTemplates": claims});
    manifest("apps/v1", "StatefulSet", json!({"spec": spec}))
}

fn claim(name: &str) -> Value {
    json!({"metadata": {"name": name},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
}

#[test]
fn claim_templates_are_volumes_of_the_pods() {
    let config = json!({"name": "config", "configMap": {"name": "db"}});
    assert_eq!(create_errors(&database(json!([config]), json!([claim("data")]))), "");
    assert_eq!(create_errors(&database(json!(null), json!([claim("data"), claim("config")]))), "");
    let scratch = json!({"name": "data", "emptyDir": {}, "hostPath": {"path": "/"}});
    assert_eq!(
        create_errors(&database(json!([scratch, config]), json!([claim("data")]))),
        "",
        "the claim replaces the volume of the same name"
    );
    expect![[r#"
        spec.template.spec.containers[0].volumeMounts[0].name: Not found: "data"
    "#]]
    .assert_eq(&create_errors(&database(json!([config]), json!([claim("other")]))));
}

#[test]
fn the_pods_get_their_names_from_the_controller() {
    let mut set = database(json!([]), json!([claim("data"), claim("config")]));
    set["spec"]["template"]["spec"]["hostname"] = "My_Database".into();
    set["spec"]["template"]["spec"]["subdomain"] = "a.b".into();
    assert_eq!(create_errors(&set), "");
}

#[test]
fn mutable_fields_of_a_stateful_set() {
    let old = database(json!([]), json!([claim("data"), claim("config")]));
    let mut new = old.clone();
    new["spec"]["replicas"] = json!(3);
    new["spec"]["template"]["spec"]["containers"][0]["image"] = "db:2".into();
    new["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
    new["spec"]["minReadySeconds"] = json!(5);
    // As other clusters print them with `kubectl get -o yaml`.
    new["spec"]["volumeClaimTemplates"][0] =
        admitted(&old).get(&["spec", "volumeClaimTemplates"]).expect("claims")[0].clone();
    new["spec"]["volumeClaimTemplates"][1]["status"] = json!({});
    assert_eq!(update_errors(&new, &old), "");
    new["spec"]["volumeClaimTemplates"][1]["spec"]["resources"]["requests"]["storage"] = "2Gi".into();
    new["spec"]["selector"]["matchExpressions"] = json!([]);
    let errors = update_errors(&new, &old);
    assert!(
        errors.starts_with("spec: Forbidden: updates to statefulset spec for fields other than"),
        "{errors}"
    );
    assert_eq!(errors.lines().count(), 1, "the selector is the same: {errors}");
}

#[test]
fn invalid_fields_of_a_stateful_set() {
    let errors = [
        ("serviceName", json!("a.b")),
        ("ordinals", json!({"start": -1})),
        ("updateStrategy", json!({"type": "OnDelete", "rollingUpdate": {"partition": 1}})),
        ("updateStrategy", json!({"rollingUpdate": {"maxUnavailable": 0}})),
        ("updateStrategy", json!({"rollingUpdate": {"maxUnavailable": "101%"}})),
        ("persistentVolumeClaimRetentionPolicy", json!({"whenScaled": "Keep"})),
        ("volumeClaimTemplates", json!([claim("data"), claim("config"), {}])),
    ]
    .map(|(field, value)| {
        let mut set = database(json!([]), json!([claim("data"), claim("config")]));
        set["spec"][field] = value;
        create_errors(&set)
    });
    expect![[r#"
        spec.serviceName: Invalid value: "a.b": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')
        spec.ordinals.start: Invalid value: -1: must be greater than or equal to 0
        spec.updateStrategy.rollingUpdate: Invalid value: {"partition":1}: only allowed for updateStrategy 'RollingUpdate'
        spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: 0: cannot be 0
        spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: "101%": must not be greater than 100%
        spec.persistentVolumeClaimRetentionPolicy.whenScaled: Unsupported value: "Keep": supported values: "Retain", "Delete"
        spec.volumeClaimTemplates[2].metadata.name: Required value
        spec.volumeClaimTemplates[2].spec.accessModes: Required value: at least 1 access mode is required
        spec.volumeClaimTemplates[2].spec.resources[storage]: Required value
    "#]].assert_eq(&errors.concat());
}

#[test]
fn pod_of_a_stateful_set_always_has_a_grace_period() {
    let row = xebec_kinds::resource_table::find("", "pods").expect("a built-in kind");
    let grace = |owner: &str| {
        let mut pod = admitted(&manifest(
            "v1",
            "Pod",
            json!({"spec": {"terminationGracePeriodSeconds": 0,
            "containers": [{"name": "db", "image": "db:1"}]}}),
        ));
        pod.set(&["metadata", "ownerReferences"], json!([{"kind": owner}]));
        row.strategy.default_grace_seconds(&pod)
    };
    assert_eq!(["StatefulSet", "ReplicaSet"].map(grace), [Some(1), Some(0)]);
}
