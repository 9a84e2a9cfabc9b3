//! Each rule, with values that cause a warning and similar ones that do not.

use expect_test::{Expect, expect};
use xebec_json::{Value, json};
use xebec_kinds::resource_table;

use super::*;

fn warning_text(plural: &str, value: Value, is_new: bool) -> String {
    let row = resource_table::resolve(plural).expect("a kind");
    let mut object = Object::from_json(value.to_string().as_bytes()).expect("an object");
    if object.name().is_empty() {
        object.set(&["metadata", "name"], "a");
    }
    warnings(row, &object, is_new).iter().map(|line| format!("{line}\n")).collect()
}

fn check(plural: &str, value: Value, expected: &Expect) {
    expected.assert_eq(&warning_text(plural, value, true));
}

fn check_container(container: Value, expected: &Expect) {
    check("pods", json!({"spec": {"containers": [container]}}), expected);
}

#[test]
fn duplicate_environment_variables() {
    check_container(
        json!({"env": [
            {"name": "A", "value": "1"}, {"name": "A", "value": "2"},
            {"name": "PATH", "value": "/a"}, {"name": "PATH", "value": "$(PATH):/b"},
            {"name": "B", "value": "1"}, {"name": "B", "value": "$(B)"},
            {"name": "C", "value": "1"}, {"name": "C", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
            {"name": "a", "value": "3"},
        ]}),
        &expect![[r#"
            spec.containers[0].env[1]: "A" is set twice: the last value wins, and kubectl apply may drop one of them
            spec.containers[0].env[5]: "B" is set twice: the last value wins, and kubectl apply may drop one of them
            spec.containers[0].env[7]: "C" is set twice: the last value wins, and kubectl apply may drop one of them
        "#]],
    );
}

#[test]
fn fractional_bytes() {
    check_container(
        json!({"resources": {
            "limits": {"memory": "128m", "cpu": "100m", "ephemeral-storage": "0.1Gi"},
            "requests": {"memory": "107374182400m", "ephemeral-storage": "1.5Gi", "cpu": "0.1"},
        }}),
        &expect![[r#"
            spec.containers[0].resources.limits[ephemeral-storage]: "0.1Gi" is not a whole number of bytes: write "107374183"
            spec.containers[0].resources.limits[memory]: "128m" is not a whole number of bytes: "m" means thousandths; write "128Mi" for mebibytes
            spec.containers[0].resources.requests[memory]: "107374182400m" is not a whole number of bytes: write "107374183"
        "#]],
    );
    check(
        "pods",
        json!({"spec": {"overhead": {"memory": 1.5, "cpu": 1.5}}}),
        &expect![[r#"
        spec.overhead[memory]: "1.5" is not a whole number of bytes
    "#]],
    );
    let claim = |storage: &str| json!({"spec": {"resources": {"requests": {"storage": storage}}}});
    check(
        "persistentvolumeclaims",
        claim("0.3Gi"),
        &expect![[r#"
            spec.resources.requests[storage]: "0.3Gi" is not a whole number of bytes: write "322122548"
        "#]],
    );
    check("persistentvolumeclaims", claim("0.5Gi"), &expect![[""]]);
    check(
        "statefulsets",
        json!({"spec": {"volumeClaimTemplates": [claim("5m")]}}),
        &expect![[r#"
        spec.volumeClaimTemplates[0].spec.resources.requests[storage]: "5m" is not a whole number of bytes: "m" means thousandths; write "5Mi" for mebibytes
    "#]],
    );
}

#[test]
fn duplicate_ports() {
    let port = |number: u16, more: Value| {
        let mut port = json!({"containerPort": number, "protocol": "TCP"});
        port.as_object_mut().expect("a map").extend(more.as_object().cloned().unwrap_or_default());
        port
    };
    let first = json!({"ports": [
        port(80, json!({"name": "web"})), port(53, json!({})), port(53, json!({"protocol": "UDP"})),
        port(90, json!({"hostPort": 90})), port(91, json!({"hostPort": 91})), port(92, json!({"hostIP": "192.0.2.1"})),
    ]});
    let second = json!({"ports": [
        port(80, json!({"name": "http"})), port(81, json!({"name": "web"})), port(90, json!({})),
        port(91, json!({"hostPort": 91, "hostIP": "192.0.2.1"})), port(91, json!({"hostPort": 95})), port(80, json!({})),
    ]});
    check(
        "pods",
        json!({"spec": {"containers": [first, second]}}),
        &expect![[r#"
            spec.containers[0].ports[5].hostIP is ignored without hostPort
            spec.containers[1].ports[0]: duplicates the port of spec.containers[0].ports[0]
            spec.containers[1].ports[1]: the port name "web" duplicates spec.containers[0].ports[0], which Services and probes use
            spec.containers[1].ports[2]: duplicates the container port of spec.containers[0].ports[3]
            spec.containers[1].ports[3]: its host port overlaps with that of spec.containers[0].ports[4]
            spec.containers[1].ports[5]: duplicates the port of spec.containers[0].ports[0]
        "#]],
    );
}

#[test]
fn deprecated_pod_fields() {
    let labels = json!({"beta.kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"});
    let term = json!({"matchExpressions": [{"key": "failure-domain.beta.kubernetes.io/zone", "operator": "Exists"}]});
    let affinity = json!({
        "nodeAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]},
            "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "preference": term}],
        },
        "podAntiAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "a"}],
            "preferredDuringSchedulingIgnoredDuringExecution": [
                {"podAffinityTerm": {"topologyKey": "a", "labelSelector": {}}},
                {"podAffinityTerm": {"topologyKey": "a"}},
            ],
        },
    });
    let spread = json!([{"topologyKey": "failure-domain.beta.kubernetes.io/region"}]);
    let spec = json!({"nodeSelector": labels, "affinity": affinity, "topologySpreadConstraints": spread});
    check(
        "pods",
        json!({"spec": spec}),
        &expect![[r#"
        spec.nodeSelector: the node label "beta.kubernetes.io/os" is deprecated: use "kubernetes.io/os"
        spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0].matchExpressions[0].key: the node label "failure-domain.beta.kubernetes.io/zone" is deprecated: use "topology.kubernetes.io/zone"
        spec.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].preference.matchExpressions[0].key: the node label "failure-domain.beta.kubernetes.io/zone" is deprecated: use "topology.kubernetes.io/zone"
        spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector: a missing selector matches no pods
        spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[1].podAffinityTerm.labelSelector: a missing selector matches no pods
        spec.topologySpreadConstraints[0].topologyKey: the node label "failure-domain.beta.kubernetes.io/region" is deprecated: use "topology.kubernetes.io/region"
        spec.topologySpreadConstraints[0].labelSelector: a missing selector matches no pods
    "#]],
    );
    let annotations = json!({
        "scheduler.alpha.kubernetes.io/critical-pod": "", "example.com/a": "",
        "seccomp.security.alpha.kubernetes.io/pod": "runtime/default",
        "container.apparmor.security.beta.kubernetes.io/a": "unconfined",
        "container.apparmor.security.beta.kubernetes.io/b": "unconfined",
    });
    let own = json!({"name": "a", "securityContext": {"appArmorProfile": {"type": "Unconfined"}}});
    let template =
        json!({"metadata": {"annotations": annotations}, "spec": {"containers": [own, {"name": "b"}]}});
    check(
        "deployments",
        json!({"spec": {"template": template}}),
        &expect![[r#"
        spec.template.metadata.annotations[container.apparmor.security.beta.kubernetes.io/b] is deprecated: use appArmorProfile
        spec.template.metadata.annotations[scheduler.alpha.kubernetes.io/critical-pod] is deprecated: use priorityClassName
        spec.template.metadata.annotations[seccomp.security.alpha.kubernetes.io/pod] is deprecated: use seccompProfile
    "#]],
    );
}

#[test]
fn overlapping_list_items_and_files() {
    let items = |paths: &[&str]| {
        let items: Vec<Value> = paths.iter().map(|path| json!({"key": "k", "path": path})).collect();
        json!({"name": "m", "items": items})
    };
    let projected = json!({"sources": [
        {"configMap": items(&["a", "b/c"])}, {"secret": items(&["b"])}, {}, {"serviceAccountToken": {"path": "a"}},
    ]});
    let volumes = json!([{"configMap": items(&["a/b", "a-b", "ab", "a"])}, {"projected": projected}]);
    let spec = json!({
        "volumes": volumes,
        "hostAliases": [{"ip": "192.0.2.1"}, {"ip": "192.0.2.2"}, {"ip": "192.0.2.1"}, {"ip": "2001:DB8::1"}],
        "imagePullSecrets": [{"name": "a"}, {"name": "a"}, {}],
        "dnsConfig": {"nameservers": ["192.0.2.1", "::ffff:192.0.2.1"]},
    });
    check(
        "pods",
        json!({"spec": spec}),
        &expect![[r#"
            spec.volumes[0].configMap: "a/b" and "a" conflict: one is a parent directory of the other
            spec.volumes[1].projected.sources[2] does not specify a source
            spec.volumes[1].projected: two files have the path "a", and the last one wins
            spec.volumes[1].projected: "b/c" and "b" conflict: one is a parent directory of the other
            spec.hostAliases[2].ip: "192.0.2.1" is listed twice, and kubectl apply may drop one of them
            spec.hostAliases[3].ip: "2001:DB8::1" is usually written "2001:db8::1"
            spec.imagePullSecrets[1].name: "a" is listed twice, and kubectl apply may drop one of them
            spec.imagePullSecrets[2].name is empty
            spec.dnsConfig.nameservers[1]: "::ffff:192.0.2.1" is usually written "192.0.2.1"
        "#]],
    );
}

#[test]
fn misleading_values() {
    let preference =
        json!({"matchExpressions": [{"key": "disk", "operator": "In", "values": ["ssd", "a b"]}]});
    let preferred = json!([{"weight": 1, "preference": preference}]);
    let affinity = json!({"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}});
    check(
        "pods",
        json!({"spec": {"terminationGracePeriodSeconds": -1, "affinity": affinity}}),
        &expect![[r#"
            spec.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].preference.matchExpressions[0].values[1]: no node has the label value "a b"
            spec.terminationGracePeriodSeconds: a negative value is treated as 1
        "#]],
    );
    check("pods", json!({"spec": {"terminationGracePeriodSeconds": 0}}), &expect![[""]]);
}

#[test]
fn names_that_are_not_valid_host_names() {
    check(
        "pods",
        json!({"metadata": {"name": "a.b"}}),
        &expect![[r#"
        metadata.name: pods get "a.b" as their host name, which should be a DNS label: a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')
    "#]],
    );
    assert_eq!(
        warning_text("deployments", json!({"metadata": {"name": "a.b"}}), false),
        "",
        "updates do not warn about the name"
    );
    assert_eq!(warning_text("configmaps", json!({"metadata": {"name": "a.b"}}), true), "");
}

#[test]
fn services() {
    let headless = json!({"type": "ClusterIP", "clusterIP": "None", "sessionAffinity": "ClientIP",
        "externalIPs": ["192.0.2.1"], "loadBalancerIP": "192.0.2.1"});
    check(
        "services",
        json!({"spec": headless}),
        &expect![[r#"
            spec.loadBalancerIP is ignored for a headless Service
            spec.externalIPs is ignored for a headless Service
            spec.sessionAffinity is ignored for a headless Service
        "#]],
    );
    let outside = json!({"type": "ExternalName", "externalName": "a.example", "externalIPs": ["192.0.2.1"]});
    check(
        "services",
        json!({"spec": outside}),
        &expect![[r#"
            spec.externalIPs is ignored for a Service of type ExternalName
        "#]],
    );
    let ranges =
        json!(["10.0.0.0/8", "10.0.0.1/8", "10.0.0.1/32", "2001:DB8::/32", "2001:db8::1/64", "0.0.0.0/0"]);
    let own =
        json!({"type": "LoadBalancer", "externalName": "a.example", "loadBalancerSourceRanges": ranges});
    let annotations = json!({"service.kubernetes.io/topology-aware-hints": "auto"});
    check(
        "services",
        json!({"metadata": {"annotations": annotations}, "spec": own}),
        &expect![[r#"
            metadata.annotations[service.kubernetes.io/topology-aware-hints] is deprecated: use service.kubernetes.io/topology-mode
            spec.externalName is ignored for a Service that is not of type ExternalName
            spec.loadBalancerSourceRanges[1]: "10.0.0.1/8" means "10.0.0.0/8"; for a single address, write "10.0.0.1/32"
            spec.loadBalancerSourceRanges[3]: "2001:DB8::/32" is usually written "2001:db8::/32"
            spec.loadBalancerSourceRanges[4]: "2001:db8::1/64" means "2001:db8::/64"; for a single address, write "2001:db8::1/128"
        "#]],
    );
}

#[test]
fn other_kinds() {
    let annotated = |name: &str| json!({"metadata": {"annotations": {name: "a"}}});
    check(
        "ingresses",
        annotated("kubernetes.io/ingress.class"),
        &expect![[r#"
        metadata.annotations[kubernetes.io/ingress.class] is deprecated: use spec.ingressClassName
    "#]],
    );
    assert_eq!(warning_text("ingresses", annotated("kubernetes.io/ingress.class"), false), "");
    check(
        "serviceaccounts",
        annotated("kubernetes.io/enforce-mountable-secrets"),
        &expect![[r#"
        metadata.annotations[kubernetes.io/enforce-mountable-secrets] is deprecated: use separate namespaces to isolate Secrets
    "#]],
    );
    check(
        "persistentvolumeclaims",
        annotated("volume.beta.kubernetes.io/storage-class"),
        &expect![[r#"
        metadata.annotations[volume.beta.kubernetes.io/storage-class] is deprecated: use spec.storageClassName
    "#]],
    );
    let hard = json!({"requests.cpu": "2", "limits.cpu": "1", "memory": "1Gi", "limits.memory": "1Gi"});
    check(
        "resourcequotas",
        json!({"spec": {"hard": hard}}),
        &expect![[r#"
        spec.hard[limits.cpu] is less than the quota for requests
    "#]],
    );
    let tls = json!({"type": "kubernetes.io/tls", "data": {"tls.crt": "", "tls.key": ""}});
    check(
        "secrets",
        tls,
        &expect![[r#"
        data: tls.crt is missing or empty
    "#]],
    );
    let selector = json!({"nodeSelector": {"node-role.kubernetes.io/master": ""}});
    check(
        "runtimeclasses",
        json!({"handler": "a", "scheduling": selector}),
        &expect![[r#"
        scheduling.nodeSelector: the node label "node-role.kubernetes.io/master" is deprecated: use "node-role.kubernetes.io/control-plane"
    "#]],
    );
    let topology =
        json!({"matchLabelExpressions": [{"key": "beta.kubernetes.io/arch", "values": ["amd64"]}]});
    check(
        "storageclasses",
        json!({"allowedTopologies": [topology]}),
        &expect![[r#"
        allowedTopologies[0].matchLabelExpressions[0].key: the node label "beta.kubernetes.io/arch" is deprecated: use "kubernetes.io/arch"
    "#]],
    );
    let block = json!({"cidr": "10.0.0.0/8", "except": ["10.1.0.1/16"]});
    check(
        "networkpolicies",
        json!({"spec": {"egress": [{"to": [{"ipBlock": block}]}]}}),
        &expect![[r#"
        spec.egress[0].to[0].ipBlock.except[0]: "10.1.0.1/16" means "10.1.0.0/16"; for a single address, write "10.1.0.1/32"
    "#]],
    );
    check(
        "persistentvolumes",
        json!({"spec": {"persistentVolumeReclaimPolicy": "Recycle"}}),
        &expect![[r#"
        spec.persistentVolumeReclaimPolicy: Recycle is deprecated: use Delete or Retain
    "#]],
    );
    let endpoints = json!([{"addresses": ["2001:DB8::1", "192.0.2.1"]}]);
    check(
        "endpointslices",
        json!({"addressType": "FQDN", "endpoints": endpoints}),
        &expect![[r#"
        addressType: FQDN is deprecated, and such endpoints are ignored
        endpoints[0].addresses[0]: "2001:DB8::1" is usually written "2001:db8::1"
    "#]],
    );
    check(
        "endpoints",
        json!({"subsets": [{"addresses": [{"ip": "2001:db8:0::1"}]}]}),
        &expect![[r#"
        subsets[0].addresses[0].ip: "2001:db8:0::1" is usually written "2001:db8::1"
    "#]],
    );
}

#[test]
fn only_old_versions_are_deprecated() {
    let old: Vec<&str> = resource_table::all().iter().filter_map(|row| deprecated_version(row)).collect();
    assert_eq!(
        old,
        ["v1 Endpoints is deprecated since Kubernetes 1.33: use discovery.k8s.io/v1 EndpointSlice"]
    );
}

#[test]
fn examples_cause_no_warnings() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../examples");
    let mut count = 0;
    for example in ["guestbook", "webshop"] {
        for file in std::fs::read_dir(folder.join(example)).expect("a folder") {
            let path = file.expect("an entry").path();
            if path.extension().is_none_or(|extension| extension != "yaml") {
                continue;
            }
            let text = std::fs::read_to_string(&path).expect("text");
            for document in serde_yaml_ng::Deserializer::from_str(&text) {
                let value: Value = serde::Deserialize::deserialize(document).expect("YAML");
                let Ok(mut object) = Object::from_json(value.to_string().as_bytes()) else { continue };
                let row = resource_table::by_kind(object.api_version(), object.kind()).expect("a kind");
                assert_eq!(crate::unsupported::warnings(row, &object, None), [""; 0], "{}", path.display());
                row.strategy.default_fields(&mut object);
                assert_eq!(warnings(row, &object, true), [""; 0], "{}", path.display());
                count += 1;
            }
        }
    }
    assert!(count > 20, "{count} objects");
}

#[test]
fn settings_for_coredns_name_their_counterpart() {
    check(
        "configmaps",
        json!({"metadata": {"namespace": "kube-system", "name": "coredns-custom"}}),
        &expect![[r#"
            the built-in DNS does not read this ConfigMap: use the annotations dns.xebec.io/names and dns.xebec.io/forwarders of the Service kube-system/kube-dns
        "#]],
    );
}
