//! The rules by type, by their complete output. The release check compares all of them with Kubernetes.

use expect_test::expect;
use xebec_json::json;
use xebec_kinds::{decoding, resource_table};

use super::*;

fn violations(kind: &str, manifest: &Value) -> String {
    let row = resource_table::all().iter().find(|row| row.kind() == kind).expect("a row");
    let mut object = Object::from_typed(manifest);
    assert_eq!(decoding::decode(row, &mut object), Ok(Vec::new()));
    row.normalize(&mut object);
    row.strategy.default_fields(&mut object);
    let errors =
        if manifest.get("status").is_some() { validate_status(row, &object) } else { validate(row, &object) };
    errors.iter().map(|error| format!("{}: {:.90}\n", error.field, error.message)).collect()
}

#[test]
fn restrictions_that_would_have_no_effect_are_refused() {
    let pod = json!({"containers": [{"name": "a"}], "securityContext": {"seccompProfile": {"localhostProfile": "a.json"}}});
    let found = [
        violations("Pod", &json!({"spec": pod})),
        violations(
            "Service",
            &json!({"spec": {"type": "NodePort", "loadBalancerSourceRanges": ["10.0.0.1/8"]}}),
        ),
        violations(
            "LimitRange",
            &json!({"spec": {"limits": [{"type": "container"}, {"type": "Pod", "max": {"CPU": 1}}]}}),
        ),
        violations(
            "ResourceQuota",
            &json!({"spec": {"hard": {"pod": 1, "secrets": 0.5}, "scopes": ["BestEffort"]}}),
        ),
        violations("RuntimeClass", &json!({"handler": "a", "overhead": {"podFixed": {"cpu": "-1m"}}})),
    ];
    expect![[r#"
        spec.securityContext.seccompProfile.type: Required value
        spec.securityContext.seccompProfile.localhostProfile: Forbidden: can only be set when the type is Localhost
        spec.loadBalancerSourceRanges[0]: Invalid value: "10.0.0.1/8": must not have bits set beyond the prefix length: write 10.0.0
        spec.loadBalancerSourceRanges: Forbidden: may only be used when `type` is 'LoadBalancer'
        spec.limits[0].type: Invalid value: "container": must be Container, PersistentVolumeClaim or Pod, or have a dom
        spec.limits[1].max[CPU]: Forbidden: must be a standard resource for containers, or have a domain as its prefix
        spec.hard: Invalid value: "pod": must be a standard resource for quota, or have a domain as its prefi
        spec.hard[secrets]: Invalid value: "500m": must be an integer
        spec.scopes[0]: Invalid value: "BestEffort": unsupported scope applied to resource secrets
        overhead.podFixed[cpu]: Invalid value: "-1m": must be greater than or equal to 0
    "#]].assert_eq(&found.concat());
}

#[test]
fn the_parts_of_a_pod_must_fit_together() {
    let container = json!({"name": "a", "volumeDevices": [{"name": "v", "devicePath": "/d"}],
        "resources": {"claims": [{"name": "gpu"}], "requests": {"a.io/b": 1}},
        "securityContext": {"procMount": "Unmasked"}, "lifecycle": {"preStop": {"sleep": {"seconds": 31}}}});
    let file = json!({"path": "f", "fieldRef": {"fieldPath": "spec.nodeName"}});
    let term = json!({"matchFields": [{"key": "name", "operator": "In", "values": ["a", "b"]}]});
    let spec = json!({"containers": [container], "hostPID": true, "shareProcessNamespace": true,
        "resourceClaims": [{"name": "c"}],
        "volumes": [{"name": "v", "projected": {"sources": [{"downwardAPI": {"items": [file, file]}}]}}],
        "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"preference": term}]}}});
    let annotations = json!({"container.apparmor.security.beta.kubernetes.io/b": "runtime/default"});
    expect![[r#"
        spec.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].preference.matchFields[0].key: Unsupported value: "name": supported values: "metadata.name"
        spec.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].preference.matchFields[0].values: Required value: must be only one value for a node field selector
        spec.resourceClaims[0]: Invalid value: must specify exactly one of: `resourceClaimName`, `resourceClaimTemplateNam
        spec.volumes[0].projected.sources[0].downwardAPI.items[0].fieldRef.fieldPath: Unsupported value: "spec.nodeName": supported values: "metadata.annotations", "metadata.la
        spec.volumes[0].projected.sources[0].downwardAPI.items[1].fieldRef.fieldPath: Unsupported value: "spec.nodeName": supported values: "metadata.annotations", "metadata.la
        spec.volumes[0].projected.sources[0].downwardAPI.items[1].path: Invalid value: "f": conflicting duplicate paths
        spec.containers[0].resources.claims[0].name: Invalid value: "gpu": must be one of the names in the pod's resourceClaims
        spec.containers[0].volumeDevices[0].name: Invalid value: "v": can only use volume source type of PersistentVolumeClaim or Ephemeral 
        spec.containers[0].resources.limits.a.io/b: Required value: Limit must be set for non overcommitable resources
        spec.containers[0].lifecycle.preStop.sleep.seconds: Invalid value: 31: must be non-negative and less than terminationGracePeriodSeconds (30)
        spec.shareProcessNamespace: Invalid value: true: ShareProcessNamespace and HostPID cannot both be enabled
        spec.containers[0].securityContext.procMount: Invalid value: "Unmasked": `hostUsers` must be false to use `Unmasked`
        metadata.annotations[container.apparmor.security.beta.kubernetes.io/b]: Invalid value: "runtime/default": the pod has no container "b"
    "#]].assert_eq(&violations("Pod", &json!({"metadata": {"annotations": annotations}, "spec": spec})));
}

#[test]
fn a_device_may_come_from_a_claim_template() {
    let container = json!({"name": "a", "volumeDevices": [{"name": "v", "devicePath": "/d"}]});
    let spec = json!({"selector": {}, "template": {"spec": {"containers": [container]}},
        "volumeClaimTemplates": [{"metadata": {"name": "v"}}]});
    assert_eq!(violations("StatefulSet", &json!({"spec": spec})), "");
}

#[test]
fn a_kind_without_code_has_the_rules_of_its_types() {
    let devices = json!([{"name": "a", "attributes": {"1st": {}, "v": {"version": "1"}}}, {"name": "a", "allNodes": true}]);
    expect![[r#"
        spec.devices[1]: Duplicate value: "a"
        spec.devices[0].attributes: Invalid value: "1st": the name must be a C identifier of at most 32 bytes
        spec.devices[0].attributes[1st]: Invalid value: must specify exactly one of: `bool`, `bools`, `int`, `ints`, `string`, `str
        spec.devices[0].attributes[v].version: Invalid value: "1": must be a semantic version, such as 1.2.3
        spec.driver: Required value
        spec.pool.name: Required value
        spec.pool.resourceSliceCount: Invalid value: 0: must be greater than zero
        spec: Invalid value: must specify exactly one of: `allNodes`, `nodeName`, `nodeSelector`, `perDe
        spec.devices[1].allNodes: Forbidden: can only be set if `perDeviceNodeSelection` is true
    "#]].assert_eq(&violations("ResourceSlice", &json!({"spec": {"devices": devices}})));
}

#[test]
fn a_status_has_only_the_rules_that_name_it() {
    let found = [
        violations("Deployment", &json!({"status": {"readyReplicas": 1, "conditions": [{}]}})),
        violations(
            "PodDisruptionBudget",
            &json!({"status": {"conditions": [{"type": "A", "status": "Yes"}]}}),
        ),
        violations("Pod", &json!({"status": {"phase": "Odd", "hostIPs": [{"ip": "10.0.0.1"}]}})),
    ];
    expect![[r#"
        status.readyReplicas: Invalid value: 1: cannot be greater than replicas
        status.conditions[0].lastTransitionTime: Required value
        status.conditions[0].reason: Required value
        status.conditions[0].status: Unsupported value: "Yes": supported values: "False", "True", "Unknown"
        status.hostIPs[0].ip: Invalid value: "10.0.0.1": must be equal to `hostIP`
    "#]]
    .assert_eq(&found.concat());
}

#[test]
fn a_schema_with_a_separate_status_may_not_relate_its_top_level_fields() {
    for (subresources, is_refused) in [(json!({}), false), (json!({"status": {}}), true)] {
        let version =
            json!({"subresources": subresources, "schema": {"openAPIV3Schema": {"minProperties": 1}}});
        let found = violations("CustomResourceDefinition", &json!({"spec": {"versions": [version]}}));
        assert_eq!(found.contains("minProperties is not allowed"), is_refused, "{found}");
    }
}

#[test]
fn a_blank_address_mode_gets_no_default() {
    let status = json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.1", "ipMode": ""}]}});
    let found = violations("Service", &json!({"spec": {"type": "LoadBalancer"}, "status": status}));
    assert!(found.contains("ipMode: Unsupported value"), "{found}");
}

#[test]
fn a_claim_names_the_domain_of_an_attribute_in_lower_case() {
    for (name, is_refused) in [("a.io/Bus", false), ("A.IO/bus", true), ("bus", true)] {
        let spec = json!({"devices": {"constraints": [{"matchAttribute": name}]}});
        let found = violations("ResourceClaim", &json!({"spec": spec}));
        assert_eq!(found.contains("matchAttribute"), is_refused, "{name}: {found}");
    }
}

#[test]
fn an_empty_dir_may_be_sticky_and_no_more() {
    for (mode, is_refused) in [(-1, true), (0o1777, false), (0o2000, true)] {
        let found =
            violations("Pod", &json!({"spec": {"volumes": [{"name": "a", "emptyDir": {"mode": mode}}]}}));
        assert_eq!(found.contains("emptyDir.mode"), is_refused, "{mode}: {found}");
    }
}
