//! Usage by resource name and scope, and the errors for exceeded quotas.

use std::sync::Arc;

use xebec_json::{Map, Value};
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource_table;

use super::*;

fn object(value: &Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("an object")
}

fn quota(spec: Value) -> Object {
    object(&json!({"metadata": {"name": "q"}, "spec": spec}))
}

fn pod(requests: Value, limits: Value, phase: &str) -> Object {
    let containers = json!([{"name": "a", "resources": {"requests": requests, "limits": limits}}]);
    object(&json!({"spec": {"containers": containers}, "status": {"phase": phase}}))
}

fn list_objects(resource: &str) -> Vec<Object> {
    match resource {
        "pods" => vec![
            pod(json!({"cpu": "100m", "memory": "1Gi", "x.io/gpu": "2"}), json!({"cpu": "1"}), "Running"),
            pod(json!({}), json!({}), "Running"),
            pod(json!({"cpu": "9"}), json!({}), "Succeeded"),
        ],
        DEVICE_CLAIMS => vec![object(&json!({"spec": {"devices": {"requests": [
            {"exactly": {"deviceClassName": "gpu", "count": 2}},
            {"firstAvailable": [{"deviceClassName": "gpu", "allocationMode": "All"}, {"deviceClassName": "gpu"}]},
        ]}}}))],
        "services" => vec![
            object(&json!({"spec": {"type": "NodePort", "ports": [{"port": 1}, {"port": 2}]}})),
            object(&json!({"spec": {"type": "LoadBalancer", "ports": [{"port": 1}]}})),
            object(&json!({"spec": {"type": "ClusterIP", "ports": [{"port": 1}]}})),
        ],
        "persistentvolumeclaims" => vec![object(
            &json!({"spec": {"storageClassName": "fast", "resources": {"requests": {"storage": "2Gi"}}}}),
        )],
        other => panic!("{other} must not be read"),
    }
}

/// The objects of [`list_objects`], and one of every other kind.
struct SampleNamespace;

impl CountedObjects for SampleNamespace {
    fn count(&self, _row: &Resource) -> usize {
        1
    }

    fn measure(&self, row: &Resource, meter: &QuotaMeter<'_>) -> Vec<Arc<ObjectUsage>> {
        list_objects(row.storage_name()).iter().map(|object| meter.measure(row, object).into()).collect()
    }
}

fn count_usage(quota: &Object) -> ResourceList {
    QuotaMeter::new(quota, std::iter::empty()).count_usage(&KindRegistry::default(), &SampleNamespace)
}

fn format_usage(quota: &Object) -> String {
    let used = count_usage(quota);
    used.iter().map(|(name, amount)| format!("{name}={amount}")).collect::<Vec<_>>().join(" ")
}

#[test]
fn usage_is_counted_under_all_resource_names() {
    let hard = |names: &[&str]| names.iter().map(|name| ((*name).to_owned(), json!("5"))).collect::<Map>();
    let usage_for = |names: &[&str]| format_usage(&quota(json!({"hard": hard(names)})));
    assert_eq!(
        usage_for(&[
            "pods",
            "count/pods",
            "cpu",
            "requests.cpu",
            "limits.cpu",
            "memory",
            "requests.x.io/gpu"
        ]),
        "count/pods=3 cpu=100m limits.cpu=1 memory=1Gi pods=2 requests.cpu=100m requests.x.io/gpu=2"
    );
    assert_eq!(
        usage_for(&["services", "services.nodeports", "services.loadbalancers"]),
        "services=3 services.loadbalancers=1 services.nodeports=3"
    );
    assert_eq!(
        usage_for(&[
            "persistentvolumeclaims",
            "requests.storage",
            "fast.storageclass.storage.k8s.io/requests.storage"
        ]),
        "fast.storageclass.storage.k8s.io/requests.storage=2Gi persistentvolumeclaims=1 requests.storage=2Gi"
    );
    assert_eq!(usage_for(&["count/deployments.apps", "secrets"]), "count/deployments.apps=1 secrets=1");
    let gpus = "gpu.deviceclass.resource.k8s.io/devices";
    assert_eq!(usage_for(&[gpus]), format!("{gpus}=34"));
    assert_eq!(usage_for(&[]), "");
}

#[test]
fn pod_usage_includes_sidecars_and_overhead() {
    let row = resource_table::find("", "pods").expect("a row");
    let request = json!({"requests": {"cpu": "100m"}, "limits": {"memory": "1Gi"}});
    let mut pod = object(&json!({"spec": {
        "containers": [{"name": "a", "resources": request}],
        "initContainers": [{"name": "b", "restartPolicy": "Always", "resources": request}],
        "overhead": {"cpu": "10m", "memory": "1Gi"},
    }}));
    let format_usage = |pod: &Object| {
        let usage = usage(row, pod);
        ["requests.cpu", "requests.memory", "limits.cpu", "limits.memory"]
            .map(|name| usage.get(name).map_or_else(String::new, ToString::to_string))
    };
    assert_eq!(format_usage(&pod), ["210m", "1Gi", "", "3Gi"]);
    pod.set(&["spec", "resources"], json!({"requests": {"cpu": "1"}}));
    assert_eq!(format_usage(&pod), ["1010m", "1Gi", "", "3Gi"]);
}

#[test]
fn scopes_select_pods() {
    let usage_for = |scopes: Value| format_usage(&quota(json!({"hard": {"pods": "5"}, "scopes": scopes})));
    assert_eq!([usage_for(json!(["BestEffort"])), usage_for(json!(["NotBestEffort"]))], ["pods=1", "pods=1"]);
    assert_eq!(
        [usage_for(json!(["Terminating"])), usage_for(json!(["NotTerminating"]))],
        ["pods=0", "pods=2"]
    );
    let class = |operator: &str, values: Value| {
        let selector = json!([{"scopeName": "PriorityClass", "operator": operator, "values": values}]);
        let spec = json!({"hard": {"pods": "5"}, "scopeSelector": {"matchExpressions": selector}});
        let mut important = Object::default();
        important.set(&["spec", "priorityClassName"], "high");
        covers(&quota(spec), resource_table::find("", "pods").expect("a row"), &important)
    };
    assert!(class("In", json!(["high"])) && class("Exists", json!([])) && class("NotIn", json!(["low"])));
    assert!(!class("In", json!(["low"])) && !class("DoesNotExist", json!([])));
}

#[test]
fn scopes_select_claims_by_volume_attributes_class() {
    let claims = resource_table::find("", "persistentvolumeclaims").expect("a row");
    let pods = resource_table::find("", "pods").expect("a row");
    let claim = |spec: &str, status: &str| {
        object(&json!({"spec": {"volumeAttributesClassName": spec},
            "status": {"currentVolumeAttributesClassName": status}}))
    };
    let selector = |operator: &str, values: Value| {
        let expression =
            json!({"scopeName": "VolumeAttributesClass", "operator": operator, "values": values});
        quota(json!({"hard": {"requests.storage": "5"}, "scopeSelector": {"matchExpressions": [expression]}}))
    };
    let all = [claim("gold", ""), claim("silver", "gold"), claim("silver", ""), Object::default()];
    let covered = |quota: &Object| all.each_ref().map(|claim| covers(quota, claims, claim));
    assert_eq!(covered(&selector("In", json!(["gold"]))), [true, true, false, false]);
    assert_eq!(covered(&selector("NotIn", json!(["gold"]))), [false, true, true, true]);
    assert_eq!(covered(&selector("Exists", json!([]))), [true, true, true, false]);
    assert_eq!(covered(&selector("DoesNotExist", json!([]))), [false, false, false, true]);
    let named = quota(json!({"hard": {"requests.storage": "5"}, "scopes": ["VolumeAttributesClass"]}));
    assert_eq!(covered(&named), [true, true, true, false]);
    assert!(!covers(&named, pods, &Object::default()));
    assert!(!covers(&quota(json!({"scopes": ["PriorityClass"]})), claims, &all[0]));
}

#[test]
fn scopes_select_pods_with_cross_namespace_affinity() {
    let quota = quota(json!({"hard": {"pods": "0"}, "scopes": ["CrossNamespacePodAffinity"]}));
    let pods = resource_table::find("", "pods").expect("a row");
    let covered = |kind: &str, field: &str, terms: Value| {
        let mut pod = Object::default();
        pod.set(&["spec", "affinity", kind, field], terms);
        covers(&quota, pods, &pod)
    };
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let preferred = "preferredDuringSchedulingIgnoredDuringExecution";
    assert!(covered("podAffinity", required, json!([{"topologyKey": "a"}, {"namespaces": ["b"]}])));
    assert!(covered("podAntiAffinity", required, json!([{"namespaceSelector": {}}])));
    assert!(covered("podAntiAffinity", preferred, json!([{"podAffinityTerm": {"namespaces": ["b"]}}])));
    assert!(!covered("podAffinity", required, json!([{"topologyKey": "a", "namespaces": []}])));
    assert!(!covers(&quota, pods, &Object::default()));
}

#[test]
fn exceeded_quotas_report_usage_and_limits() {
    let quota = quota(json!({"hard": {"pods": "2", "requests.cpu": "1", "limits.memory": "1Gi"}}));
    let used = count_usage(&quota);
    let row = resource_table::find("", "pods").expect("a row");
    let usage = |cpu: &str| usage(row, &pod(json!({"cpu": cpu}), json!({}), "Pending"));
    let error = charge(&quota, used.clone(), &ResourceList::new(), &usage("950m"))
        .expect_err("the quota is exceeded");
    assert_eq!(
        error,
        "requested: pods=1,requests.cpu=950m, used: pods=2,requests.cpu=100m, limited: pods=2,requests.cpu=1"
    );
    let changed = charge(&quota, used, &usage("100m"), &usage("500m")).expect("an update does not add a pod");
    assert_eq!(changed["requests.cpu"].to_string(), "500m");
    let incomplete = pod(json!({"cpu": "1"}), json!({}), "Pending");
    assert_eq!(missing_resources(&quota, &incomplete).as_deref(), Some("must specify limits.memory for: a"));
    assert_eq!(missing_resources(&quota, &pod(json!({"cpu": "1"}), json!({"memory": "1"}), "")), None);
}

#[test]
fn status_has_limits_and_usage() {
    let mut output = quota(json!({"hard": {"pods": "5"}}));
    let used = count_usage(&output);
    set_used(&mut output, &used);
    assert_eq!(output.get(&["status"]), Some(&json!({"hard": {"pods": "5"}, "used": {"pods": "2"}})));
}
