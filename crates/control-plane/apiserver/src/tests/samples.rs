//! A small valid object of every kind.

use std::sync::LazyLock;

use rcgen::KeyPair;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;

use super::object;
use super::pod_certificates::encoded_stub;
use crate::object_rules::trust_bundle::tests::certificate;

static TRUST_ANCHOR: LazyLock<String> = LazyLock::new(|| certificate(true));
static CERTIFICATE_STUB: LazyLock<String> =
    LazyLock::new(|| encoded_stub(&KeyPair::generate().expect("a key")));

/// A valid object of a kind. The fields that it needs besides metadata are defined below.
pub(super) fn sample(row: &Resource, name: &str) -> Object {
    let mut object = object(body(row));
    object.set(&["apiVersion"], row.api_version());
    object.set(&["kind"], row.kind());
    object.set(&["metadata", "name"], name_for(row, name));
    if row.kind() == "APIService" {
        let group = format!("{name}.example.com");
        object.set(
            &["spec"],
            json!({"group": group, "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}),
        );
    }
    if row.namespaced {
        object.set(&["metadata", "namespace"], "default");
    }
    object
}

/// The names of some kinds are derived from other fields.
fn name_for(row: &Resource, name: &str) -> String {
    match row.kind() {
        "IPAddress" => format!("10.0.0.{}", 1 + name.bytes().map(u32::from).sum::<u32>() % 250),
        "CustomResourceDefinition" => format!("{name}s.example.com"),
        "APIService" => format!("v1.{name}.example.com"),
        _ => name.to_owned(),
    }
}

fn pod_spec(restart: &str) -> Value {
    json!({"restartPolicy": restart, "containers": [{"name": "c", "image": "i"}]})
}

fn template(restart: &str) -> Value {
    json!({"metadata": {"labels": {"app": "a"}}, "spec": pod_spec(restart)})
}

fn selector() -> Value {
    json!({"matchLabels": {"app": "a"}})
}

fn pod_rules() -> Value {
    let rule = json!({"operations": ["*"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]});
    json!({"resourceRules": [rule]})
}

fn body(row: &Resource) -> Value {
    let role_ref = json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"});
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    match row.kind() {
        "Pod" => json!({"spec": pod_spec("Always")}),
        "ValidatingAdmissionPolicy" => {
            json!({"spec": {"matchConstraints": pod_rules(), "validations": [{"expression": "true"}]}})
        }
        "MutatingAdmissionPolicy" => {
            json!({"spec": {"matchConstraints": pod_rules(), "reinvocationPolicy": "Never",
            "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": "[]"}}]}})
        }
        "ValidatingAdmissionPolicyBinding" => {
            json!({"spec": {"policyName": "p", "validationActions": ["Deny"]}})
        }
        "MutatingAdmissionPolicyBinding" => json!({"spec": {"policyName": "p"}}),
        "PodTemplate" => json!({"template": template("Always")}),
        "Deployment" | "ReplicaSet" | "DaemonSet" => {
            json!({"spec": {"selector": selector(), "template": template("Always")}})
        }
        "StatefulSet" => {
            json!({"spec": {"serviceName": "s", "selector": selector(), "template": template("Always")}})
        }
        "ReplicationController" => {
            json!({"spec": {"selector": {"app": "a"}, "template": template("Always")}})
        }
        "Job" => json!({"spec": {"template": template("Never")}}),
        "CronJob" => {
            json!({"spec": {"schedule": "* * * * *", "jobTemplate": {"spec": {"template": template("Never")}}}})
        }
        "Service" => json!({"spec": {"ports": [{"port": 80}]}}),
        "EndpointSlice" => json!({"addressType": "IPv4", "endpoints": []}),
        "PersistentVolumeClaim" => json!({"spec": claim}),
        "PersistentVolume" => {
            json!({"spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"},
            "hostPath": {"path": "/tmp"}}})
        }
        "RoleBinding" | "ClusterRoleBinding" => json!({"roleRef": role_ref, "subjects": []}),
        "Event" if row.group().is_empty() => {
            json!({"involvedObject": {"namespace": "default", "name": "a", "kind": "Pod"}})
        }
        "Event" => {
            json!({"regarding": {"namespace": "default", "name": "a", "kind": "Pod"}, "type": "Normal",
            "reason": "Started", "action": "Starting", "eventTime": "2026-11-24T10:00:00.000000Z",
            "reportingController": "example.com/runner", "reportingInstance": "runner-1"})
        }
        "HorizontalPodAutoscaler" => json!({"spec": {"maxReplicas": 3,
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}}}),
        "Ingress" => json!({"spec": {"defaultBackend": {"service": {"name": "a", "port": {"number": 80}}}}}),
        "IngressClass" => json!({"spec": {"controller": "example.com/controller"}}),
        "ServiceCIDR" => json!({"spec": {"cidrs": ["10.50.0.0/24"]}}),
        "NetworkPolicy" => json!({"spec": {"podSelector": {}}}),
        "StorageClass" => json!({"provisioner": "example.com/p"}),
        "CSIStorageCapacity" => json!({"storageClassName": "c"}),
        "VolumeAttachment" => {
            json!({"spec": {"attacher": "d", "nodeName": "n", "source": {"persistentVolumeName": "v"}}})
        }
        "VolumeAttributesClass" => json!({"driverName": "d", "parameters": {"a": "b"}}),
        "FlowSchema" => json!({"spec": {"priorityLevelConfiguration": {"name": "catch-all"}}}),
        "PriorityLevelConfiguration" => {
            json!({"spec": {"type": "Limited", "limited": {"limitResponse": {"type": "Reject"}}}})
        }
        "ControllerRevision" => json!({"data": {"a": 1}, "revision": 1}),
        "PriorityClass" => json!({"value": 7}),
        "CertificateSigningRequest" => {
            json!({"spec": {"request": super::signing_requests::encoded_request("dev"), "usages": ["client auth"],
            "signerName": "kubernetes.io/kube-apiserver-client"}})
        }
        "CustomResourceDefinition" => json!({"spec": {"group": "example.com", "scope": "Namespaced",
            "names": {"plural": "firsts", "singular": "first", "kind": "First", "listKind": "FirstList"},
            "versions": [{"name": "v1", "served": true, "storage": true,
                "schema": {"openAPIV3Schema": {"type": "object"}}}]}}),
        "ClusterTrustBundle" => {
            json!({"spec": {"trustBundle": *TRUST_ANCHOR}})
        }
        "PodCertificateRequest" => {
            json!({"spec": {"signerName": "example.com/s", "stubPKCS10Request": *CERTIFICATE_STUB,
            "podName": "p", "podUID": "1", "nodeName": "n", "nodeUID": "2",
            "serviceAccountName": "a", "serviceAccountUID": "3"}})
        }
        "DeviceTaintRule" => json!({"spec": {"taint": {"key": "a", "effect": "None"}}}),
        "StorageVersionMigration" => json!({"spec": {"resource": {"resource": "pods"}}}),
        "IPAddress" => json!({"spec": {"parentRef": {"resource": "things", "name": "a"}}}),
        "ResourceSlice" => {
            json!({"spec": {"driver": "a", "allNodes": true, "pool": {"name": "a", "generation": 1, "resourceSliceCount": 1}}})
        }
        "RuntimeClass" => json!({"handler": "h"}),
        _ => json!({}),
    }
}

/// A valid status for the kind.
pub(super) fn status(row: &Resource, name: &str) -> Value {
    let mut conditions = json!([{"type": "Failed", "status": "True", "reason": "R", "message": "m",
        "lastTransitionTime": "2026-11-24T10:00:00Z"}]);
    if matches!(
        row.kind(),
        "DeviceTaintRule"
            | "Namespace"
            | "PodCertificateRequest"
            | "Service"
            | "ServiceCIDR"
            | "StorageVersionMigration"
    ) {
        return json!({"conditions": conditions});
    }
    if row.kind() == "CertificateSigningRequest" {
        conditions[0]["lastUpdateTime"] = conditions[0]["lastTransitionTime"].clone();
        return json!({"conditions": conditions});
    }
    let candidates = [
        json!({"observedGeneration": 7}),
        json!({"phase": "Failed"}),
        json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}),
        json!({"conditions": [{"type": "T", "status": "True"}]}),
        json!({"lastScheduleTime": "2026-11-24T10:00:00Z"}),
        json!({"attached": true}),
        json!({"hard": {"pods": "3"}}),
        json!({"active": 1}),
        json!({"storageHealth": [{"name": "a"}]}),
        json!({"allocation": {"devices": {}}}),
    ];
    let fits = |status: &Value| {
        let mut object = sample(row, name);
        object.set(&["status"], status.clone());
        row.unknown_fields(&object).is_ok_and(|unknown| unknown.is_empty())
    };
    candidates.into_iter().find(fits).unwrap_or_else(|| panic!("no status fits {}", row.kind()))
}
