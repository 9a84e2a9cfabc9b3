//! The table lists every field of every kind exactly once, and warnings are only for what a request
//! adds.

use std::collections::BTreeSet;

use expect_test::{Expect, expect};
use xebec_json::{Value, json};
use xebec_kinds::resource_table;
use xebec_schema::schema_table::TypeSchema;

use super::*;

/// Fields of all objects, which the server itself uses.
const COMMON_FIELDS: [&str; 4] = ["apiVersion", "kind", "metadata", "status"];

/// The types in the table, and the fields that it lists never or more than once.
#[derive(Default)]
struct SchemaWalk {
    visited: BTreeSet<String>,
    problems: Vec<String>,
}

impl SchemaWalk {
    fn visit(&mut self, schema: &TypeSchema) {
        let name = schema.name.strip_prefix("api.").unwrap_or(schema.name).to_owned();
        if !self.visited.insert(name.clone()) {
            return;
        }
        let Some(row) = find_row(schema.name) else {
            return self.problems.push(format!("{name} has no row"));
        };
        for field in &schema.fields {
            if !schema.kinds.is_empty() && COMMON_FIELDS.contains(&field.name) {
                continue;
            }
            let listings = listed_fields(row).filter(|word| *word == field.name).count();
            if listings != 1 {
                self.problems.push(format!("{name}.{} is listed {listings} times", field.name));
            }
            if !has_word(row.partial, field.name) {
                continue;
            }
            match field.shape.reference().and_then(schema_table::get) {
                Some(schema) => self.visit(schema),
                None => self.problems.push(format!("{name}.{} has no nested fields", field.name)),
            }
        }
    }
}

fn listed_fields(row: &TypeSupport) -> impl Iterator<Item = &'static str> {
    let unsupported = row.unsupported.iter().map(|entry| entry.fields);
    [row.supported, row.partial].into_iter().chain(unsupported).flat_map(str::split_ascii_whitespace)
}

#[test]
fn every_field_is_listed_once() {
    let mut walk = SchemaWalk::default();
    let bodies = ["binding", "eviction", "token"].into_iter().filter_map(resource_table::subresource_kind);
    for row in resource_table::served().filter(|row| !resource_table::is_metrics(row)).chain(bodies) {
        let schema =
            schema_table::for_kind(&row.api_version(), row.kind()).expect("every resource has a schema");
        let listings = [
            has_word(kinds::SUPPORTED, row.kind()),
            find_row(schema.name).is_some(),
            has_word(kinds::PLAIN_DATA, row.kind()),
        ];
        let count = listings.into_iter().filter(|is_listed| *is_listed).count();
        assert_eq!(count, 1, "{} {} must be listed exactly once", row.api_version(), row.kind());
        if listings[1] {
            walk.visit(schema);
        }
    }
    assert_eq!(walk.problems, [""; 0]);

    for row in all_rows() {
        for name in row.types.split_ascii_whitespace() {
            assert!(walk.visited.contains(name), "{name}: not reachable from any kind");
            let schema = schema_table::get(&format!("api.{name}")).expect("it was visited");
            for word in listed_fields(row) {
                assert!(schema.field(word).is_some(), "{name} has no field {word}");
            }
        }
    }
}

#[test]
fn no_field_of_a_workload_a_volume_or_a_device_is_ignored() {
    let rows = all_rows()
        .filter(|row| row.unsupported.iter().any(|entry| entry.treatment == FieldTreatment::Ignored));
    let types: Vec<&str> = rows.map(|row| row.types).collect();
    assert_eq!(types, ["core.v1.ServiceSpec", "core.v1.ServicePort", "core.v1.NodeSpec"]);
}

#[test]
fn disabled_fields_are_dropped_unless_they_are_stored() {
    let cases = [
        ("pods", "schedulingGroup", json!({"schedulingGroup": {"podGroupName": "a"}})),
        ("deployments", "workloadRef", json!({"template": {"spec": {"workloadRef": {"name": "a"}}}})),
        ("jobs", "scheduling", json!({"scheduling": {"schedulingPolicy": {"gang": {}}}})),
        ("resourceslices", "ints", json!({"devices": [{}, {"attributes": {"a": {"ints": [1]}}}]})),
    ];
    for (plural, field, spec) in cases {
        let row = resource_table::resolve(plural).expect("a kind");
        let sent = object(json!({"spec": spec}));
        for (old, is_kept) in [(None, false), (Some(&Object::default()), false), (Some(&sent), true)] {
            let mut new = sent.clone();
            let warnings = drop_fields(row, &mut new, old).concat();
            assert_eq!(warnings.contains(&format!(".{field} is dropped")), !is_kept, "{warnings}");
            assert_eq!(new.into_value().to_string().contains(field), is_kept, "{field}");
        }
    }
}

fn object(value: Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("an object")
}

fn warning_text(plural: &str, new: &Value, old: Option<&Value>) -> String {
    let row = resource_table::resolve(plural).expect("a kind");
    warnings(row, &object(new.clone()), old.cloned().map(object).as_ref()).join("\n")
}

fn check(plural: &str, new: Value, expected: &Expect) {
    expected.assert_eq(&warning_text(plural, &new, None));
}

#[test]
fn only_a_handler_that_nodes_lack_causes_a_warning() {
    assert_eq!(warning_text("runtimeclasses", &json!({"handler": "runc"}), None), "");
    check(
        "runtimeclasses",
        json!({"handler": "runsc"}),
        &expect!["handler is not supported: nodes have only runc, and pods of this class wait"],
    );
}

/// A pod with many rare fields.
fn pod() -> Value {
    json!({"spec": {
        "shareProcessNamespace": true, "setHostnameAsFQDN": true,
        "imagePullSecrets": [{"name": "a"}], "ephemeralContainers": [{"name": "e"}],
        "resourceClaims": [{"name": "gpu"}], "preemptionPolicy": "Never",
        "securityContext": {"windowsOptions": {"runAsUserName": "a", "hostProcess": true}, "fsGroup": 7},
        "initContainers": [{"name": "i", "restartPolicyRules": [{"action": "Restart"}]}],
        "containers": [{
            "name": "c",
            "ports": [{"containerPort": 80}, {"containerPort": 81, "hostPort": 81, "hostIP": "192.0.2.1"}],
            "env": [{"name": "A", "valueFrom": {"fileKeyRef": {"key": "a"}}}],
            "lifecycle": {"stopSignal": "SIGINT", "preStop": {"tcpSocket": {"port": 80}}},
            "resources": {"limits": {"cpu": "1", "ephemeral-storage": "1Gi"}, "claims": [{"name": "gpu"}]},
            "resizePolicy": [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}],
            "securityContext": {"procMount": "Unmasked", "windowsOptions": {"hostProcess": false}},
            "volumeMounts": [{"name": "v", "mountPropagation": "Bidirectional"}],
            "volumeDevices": [{"name": "v", "devicePath": "/dev/v"}],
        }],
        "volumes": [
            {"name": "v", "nfs": {"server": "s", "path": "/"}}, {"name": "w", "emptyDir": {"medium": "HugePages"}},
            {"name": "x", "projected": {"sources": [{"podCertificate": {"keyType": "RSA4096"}}]}},
            {"name": "y", "gitRepo": {"repository": "r"}},
        ],
    }})
}

#[test]
fn unsupported_pod_fields_cause_warnings() {
    check(
        "pods",
        pod(),
        &expect![[r#"
            spec.containers[0].lifecycle.preStop.tcpSocket is not supported: the hook fails, as in Kubernetes; use exec or httpGet
            spec.securityContext.windowsOptions.hostProcess is not supported: it is for Windows; on Linux, use privileged
            spec.volumes[2].projected.sources[0].podCertificate.keyType is not supported: the pod waits; use ECDSAP256, ECDSAP384 or ED25519
            spec.volumes[3].gitRepo is not supported: the pod waits; clone in an init container"#]],
    );
}

#[test]
fn pod_templates_are_searched() {
    let template =
        json!({"spec": {"securityContext": {"windowsOptions": {"hostProcess": true}}, "containers": []}});
    let spec = json!({"template": template});
    for kind in ["deployments", "daemonsets", "replicasets", "replicationcontrollers"] {
        let expected = "spec.template.spec.securityContext.windowsOptions.hostProcess is not supported: it is for Windows; on Linux, use privileged";
        assert_eq!(warning_text(kind, &json!({"spec": spec}), None), expected, "{kind}");
    }
    let expected = "template.spec.securityContext.windowsOptions.hostProcess is not supported";
    assert!(warning_text("podtemplates", &json!({"template": template}), None).starts_with(expected));
}

#[test]
fn values_that_match_the_behavior_cause_no_warnings() {
    let container = json!({
        "name": "c", "image": "a:1", "imagePullPolicy": "Always", "ports": [{"containerPort": 80, "hostPort": 0}],
        "securityContext": {"procMount": "Default"}, "volumeDevices": [],
        "volumeMounts": [{"name": "v", "mountPath": "/v", "mountPropagation": "HostToContainer",
                          "recursiveReadOnly": "Disabled"}],
        "resizePolicy": [{"resourceName": "cpu", "restartPolicy": "NotRequired"}],
    });
    let spec = json!({
        "containers": [container], "shareProcessNamespace": false, "setHostnameAsFQDN": null, "os": {"name": "linux"},
        "preemptionPolicy": "PreemptLowerPriority", "volumes": [{"name": "v", "emptyDir": {"medium": "Memory"}}],
        "securityContext": {"supplementalGroupsPolicy": "Merge", "fsGroupChangePolicy": "OnRootMismatch"},
    });
    check("pods", json!({"spec": spec}), &expect![[""]]);
    let ports = json!([{"port": 80, "protocol": "UDP"}]);
    let service = json!({"type": "LoadBalancer", "allocateLoadBalancerNodePorts": true, "ports": ports,
        "ipFamilies": ["IPv4"], "ipFamilyPolicy": "PreferDualStack", "healthCheckNodePort": 0});
    check("services", json!({"spec": service}), &expect![[""]]);
}

#[test]
fn defaults_cause_no_warnings() {
    for kind in ["pods", "deployments", "daemonsets", "replicasets", "services", "resourcequotas"] {
        let row = resource_table::resolve(kind).expect("a kind");
        let pod = json!({"containers": [{"name": "c", "image": "i", "ports": [{"containerPort": 80}]}],
            "volumes": [{"name": "v"}]});
        let spec = match kind {
            "pods" => pod,
            "services" => json!({"type": "LoadBalancer", "ports": [{"port": 80}]}),
            "resourcequotas" => json!({"hard": {"pods": "1"}}),
            _ => json!({"template": {"spec": pod}}),
        };
        let mut object = object(json!({"metadata": {"name": "a"}, "spec": spec}));
        row.strategy.default_fields(&mut object);
        assert_eq!(warnings(row, &object, None), [""; 0], "{kind}");
    }
}

#[test]
fn updates_cause_warnings_only_for_changes() {
    let old = pod();
    assert_eq!(warning_text("pods", &old, Some(&old)), "");
    let mut new = old.clone();
    new["spec"]["containers"][0]["image"] = "b".into();
    new["spec"]["containers"][0]["securityContext"]["windowsOptions"]["hostProcess"] = true.into();
    new["spec"]["volumes"].as_array_mut().expect("a list").remove(0);
    let expected = "spec.containers[0].securityContext.windowsOptions.hostProcess is not supported: it is for Windows; on Linux, use privileged";
    assert_eq!(warning_text("pods", &new, Some(&old)), expected);
}

#[test]
fn unsupported_fields_of_other_kinds_cause_warnings() {
    let service = json!({"allocateLoadBalancerNodePorts": false, "healthCheckNodePort": 30001,
        "ipFamilies": ["IPv4", "IPv6"], "ipFamilyPolicy": "RequireDualStack", "trafficDistribution": "PreferClose",
        "ports": [{"port": 80}, {"port": 81, "protocol": "SCTP"}]});
    check(
        "services",
        json!({"spec": service}),
        &expect!["spec.ports[1].protocol has no effect: Services forward TCP and UDP only"],
    );
    check("serviceaccounts", json!({"imagePullSecrets": [{"name": "a"}]}), &expect![""]);
}
