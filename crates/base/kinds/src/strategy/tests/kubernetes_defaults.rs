//! Defaults of the kinds with many of them, compared with the complete objects that Kubernetes
//! returns.

use xebec_json::{SmolStr, Value, json};

use super::{admitted, object, row};

/// The value at `path` after defaulting.
fn defaulted(value: &Value, path: &str) -> Value {
    admitted(value).into_value().pointer(path).cloned().unwrap_or_default()
}

fn manifest(api_version: &str, kind: &str, spec: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "a", "namespace": "b", "uid": "u"}, "spec": spec})
}

fn template() -> Value {
    json!({"metadata": {"labels": {"app": "x"}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "b:1"}]}})
}

#[test]
fn jobs() {
    let job = |spec: Value| {
        let mut whole = json!({"template": template()});
        whole.as_object_mut().expect("a map").extend(spec.as_object().expect("a map").clone());
        let mut spec = defaulted(&manifest("batch/v1", "Job", &whole), "/spec");
        for field in ["template", "selector"] {
            spec.as_object_mut().expect("a map").remove(field);
        }
        spec
    };
    let plain = json!({"backoffLimit": 6, "completionMode": "NonIndexed", "completions": 1, "manualSelector": false,
        "parallelism": 1, "podReplacementPolicy": "TerminatingOrFailed", "suspend": false});
    assert_eq!(job(json!({})), plain);
    let by_index = json!({"backoffLimit": 2_147_483_647, "backoffLimitPerIndex": 1, "completionMode": "Indexed",
        "completions": 3, "manualSelector": false, "parallelism": 1, "podReplacementPolicy": "TerminatingOrFailed",
        "suspend": false});
    assert_eq!(
        job(json!({"backoffLimitPerIndex": 1, "completionMode": "Indexed", "completions": 3})),
        by_index
    );
    let rules = json!([{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]);
    let with_policy = job(json!({"podFailurePolicy": {"rules": rules}, "parallelism": 2}));
    assert_eq!(
        with_policy.pointer("/podFailurePolicy/rules/0/onPodConditions/0/status"),
        Some(&json!("True"))
    );
    assert_eq!(
        (&with_policy["podReplacementPolicy"], &with_policy["completions"]),
        (&json!("Failed"), &Value::Null)
    );
}

#[test]
fn cron_job_templates_get_no_job_defaults() {
    let spec = json!({"schedule": "@daily", "jobTemplate": {"spec": {"template": template()}}});
    let found = defaulted(&manifest("batch/v1", "CronJob", &spec), "/spec");
    let fields: Vec<&SmolStr> = found["jobTemplate"]["spec"].as_object().expect("a map").keys().collect();
    assert_eq!(fields, ["template"]);
    assert_eq!(found.pointer("/jobTemplate/spec/template/spec/dnsPolicy"), Some(&json!("ClusterFirst")));
    assert_eq!(
        (&found["concurrencyPolicy"], &found["successfulJobsHistoryLimit"], &found["failedJobsHistoryLimit"]),
        (&json!("Allow"), &json!(3), &json!(1))
    );
}

#[test]
fn workloads_default_to_the_labels_of_their_template() {
    let spec = json!({"template": template()});
    let controller = manifest("v1", "ReplicationController", &spec);
    assert_eq!(defaulted(&controller, "/metadata/labels"), json!({"app": "x"}));
    assert_eq!(defaulted(&controller, "/spec/selector"), json!({"app": "x"}));
    let job = json!({"app": "x", "batch.kubernetes.io/controller-uid": "u", "batch.kubernetes.io/job-name": "a",
        "controller-uid": "u", "job-name": "a"});
    assert_eq!(defaulted(&manifest("batch/v1", "Job", &spec), "/metadata/labels"), job);
    for (version, kind) in [("v1", "ReplicationController"), ("batch/v1", "Job")] {
        let mut labeled = manifest(version, kind, &spec);
        labeled["metadata"]["labels"] = json!({"mine": "y"});
        assert_eq!(defaulted(&labeled, "/metadata/labels"), json!({"mine": "y"}), "{kind}");
    }
}

#[test]
fn volumes_and_their_drivers() {
    let spec =
        json!({"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/a"}});
    let volume = manifest("v1", "PersistentVolume", &spec);
    let expected = json!({"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
        "hostPath": {"path": "/a", "type": ""}, "persistentVolumeReclaimPolicy": "Retain", "volumeMode": "Filesystem"});
    assert_eq!(defaulted(&volume, "/spec"), expected);
    assert_eq!(defaulted(&volume, "/status"), json!({"phase": "Pending"}));
    let driver = json!({"attachRequired": true, "fsGroupPolicy": "ReadWriteOnceWithFSType", "podInfoOnMount": false,
        "requiresRepublish": false, "seLinuxMount": false, "storageCapacity": false,
        "preventPodSchedulingIfMissing": false, "volumeLifecycleModes": ["Persistent"]});
    assert_eq!(defaulted(&manifest("storage.k8s.io/v1", "CSIDriver", &json!({})), "/spec"), driver);
}

#[test]
fn autoscalers() {
    let scaled = |behavior: Value| {
        let spec = json!({"maxReplicas": 3, "scaleTargetRef": {"kind": "Deployment", "name": "a"}, "behavior": behavior});
        defaulted(&manifest("autoscaling/v2", "HorizontalPodAutoscaler", &spec), "/spec")
    };
    assert_eq!(scaled(Value::Null).get("behavior"), None, "an unset behavior gets no defaults");
    let percent = json!({"type": "Percent", "value": 100, "periodSeconds": 15});
    let slow = scaled(json!({"scaleDown": {"stabilizationWindowSeconds": 60}}));
    let expected = json!({
        "scaleDown": {"stabilizationWindowSeconds": 60, "selectPolicy": "Max", "policies": [percent]},
        "scaleUp": {"stabilizationWindowSeconds": 0, "selectPolicy": "Max",
            "policies": [{"type": "Pods", "value": 4, "periodSeconds": 15}, percent]}});
    assert_eq!(slow["behavior"], expected);
    assert_eq!((&slow["minReplicas"], slow["metrics"].as_array().map(Vec::len)), (&json!(1), Some(1)));
}

#[test]
fn webhooks_and_policies() {
    let webhook = json!({"name": "a.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"],
        "clientConfig": {"service": {"namespace": "n", "name": "s"}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]});
    let configured = |kind: &str| {
        let configuration = json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind,
            "metadata": {"name": "a"}, "webhooks": [webhook]});
        defaulted(&configuration, "/webhooks/0")
    };
    let mut expected = webhook.clone();
    expected["clientConfig"]["service"]["port"] = json!(443);
    expected["rules"][0]["scope"] = json!("*");
    for (field, value) in [
        ("failurePolicy", json!("Fail")),
        ("matchPolicy", json!("Equivalent")),
        ("namespaceSelector", json!({})),
        ("objectSelector", json!({})),
        ("timeoutSeconds", json!(10)),
    ] {
        expected[field] = value;
    }
    assert_eq!(configured("ValidatingWebhookConfiguration"), expected);
    expected["reinvocationPolicy"] = json!("Never");
    assert_eq!(configured("MutatingWebhookConfiguration"), expected);

    let rule = json!({"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["*"], "resources": ["*"]});
    let spec =
        json!({"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "true"}]});
    let policy = manifest("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy", &spec);
    let mut matched = rule.clone();
    matched["scope"] = json!("*");
    let expected = json!({"failurePolicy": "Fail", "validations": [{"expression": "true"}], "matchConstraints": {
        "matchPolicy": "Equivalent", "namespaceSelector": {}, "objectSelector": {}, "resourceRules": [matched]}});
    assert_eq!(defaulted(&policy, "/spec"), expected);
}

#[test]
fn other_kinds() {
    for (api_version, kind, given, expected) in [
        ("flowcontrol.apiserver.k8s.io/v1", "FlowSchema", json!({}), json!({"matchingPrecedence": 1000})),
        (
            "flowcontrol.apiserver.k8s.io/v1",
            "PriorityLevelConfiguration",
            json!({"type": "Limited", "limited": {"limitResponse": {"type": "Queue", "queuing": {"queues": 7}}}}),
            json!({"type": "Limited", "limited": {"lendablePercent": 0, "nominalConcurrencyShares": 30,
                "limitResponse": {"type": "Queue", "queuing": {"handSize": 8, "queueLengthLimit": 50, "queues": 7}}}}),
        ),
        (
            "networking.k8s.io/v1",
            "IngressClass",
            json!({"controller": "c", "parameters": {"kind": "K", "name": "n"}}),
            json!({"controller": "c", "parameters": {"kind": "K", "name": "n", "scope": "Cluster"}}),
        ),
        (
            "networking.k8s.io/v1",
            "NetworkPolicy",
            json!({"podSelector": {}, "policyTypes": [], "egress": [{"ports": [{"port": 53}]}]}),
            json!({"podSelector": {}, "policyTypes": ["Ingress", "Egress"],
                "egress": [{"ports": [{"port": 53, "protocol": "TCP"}]}]}),
        ),
        (
            "resource.k8s.io/v1",
            "ResourceClaim",
            json!({"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "d",
                "tolerations": [{"key": "k"}]}}]}}),
            json!({"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "d", "count": 1,
                "allocationMode": "ExactCount", "tolerations": [{"key": "k", "operator": "Equal"}]}}]}}),
        ),
    ] {
        assert_eq!(defaulted(&manifest(api_version, kind, &given), "/spec"), expected, "{kind}");
    }
    let mut node = object(&json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"},
        "status": {"capacity": {"cpu": "4"}}}));
    row(&node).strategy.default_fields(&mut node);
    assert_eq!(node.get(&["status", "allocatable"]), Some(&json!({"cpu": "4"})));
}

#[test]
fn stateful_sets() {
    let set = |strategy: Value| {
        let spec = json!({"selector": {"matchLabels": {"app": "x"}}, "template": template(), "updateStrategy": strategy});
        defaulted(&manifest("apps/v1", "StatefulSet", &spec), "/spec")
    };
    let usual = set(Value::Null);
    let rolling = json!({"type": "RollingUpdate", "rollingUpdate": {"partition": 0, "maxUnavailable": 1}});
    assert_eq!(usual["updateStrategy"], rolling);
    assert_eq!(set(json!({"type": "RollingUpdate"}))["updateStrategy"], json!({"type": "RollingUpdate"}));
    assert_eq!(set(json!({"type": "OnDelete"}))["updateStrategy"], json!({"type": "OnDelete"}));
}

#[test]
fn a_blank_mode_of_a_probe_is_dropped() {
    let spec = json!({"containers": [{"name": "a", "image": "b:1", "startupProbe": {"grpc": {"port": 1, "mode": ""}}}]});
    assert_eq!(
        defaulted(&manifest("v1", "Pod", &spec), "/spec/containers/0/startupProbe/grpc"),
        json!({"port": 1, "service": ""})
    );
}

#[test]
fn latest_images_are_always_pulled() {
    for (image, policy) in [
        ("web", "Always"),
        ("registry:5000/web", "Always"),
        ("registry:5000/web:latest", "Always"),
        ("web:latest@sha256:00", "Always"),
        ("web:1", "IfNotPresent"),
        ("web@sha256:00", "IfNotPresent"),
        ("registry:5000/web:1@sha256:00", "IfNotPresent"),
    ] {
        let spec = json!({"containers": [{"name": "a", "image": image}]});
        assert_eq!(
            defaulted(&manifest("v1", "Pod", &spec), "/spec/containers/0/imagePullPolicy"),
            policy,
            "{image}"
        );
    }
}

/// Templating tools write such fields when a value is empty.
#[test]
fn empty_strings_get_defaults() {
    let spec = json!({"restartPolicy": "", "containers": [{"name": "a", "image": "b:1", "imagePullPolicy": "",
        "ports": [{"containerPort": 80, "protocol": ""}]}]});
    let pod = defaulted(&manifest("v1", "Pod", &spec), "/spec");
    let container = &pod["containers"][0];
    assert_eq!(
        (&pod["restartPolicy"], &container["imagePullPolicy"], &container["ports"][0]["protocol"]),
        (&json!("Always"), &json!("IfNotPresent"), &json!("TCP"))
    );
}
