//! Tests of complete explanations for complete situations.
//!
//! A test of `xebec-ctl` parses every `xctl` command in the expected texts below `tests/`.

mod api_extensions;
mod autoscalers;
mod config_maps;
mod image_pulls;
mod jobs;
mod mutual_waits;
mod pods;
mod ready_pods;
mod refusals;
mod rollouts;
mod scheduling;
mod services;
mod silent_programs;
mod situations;
mod stateful_sets;
mod traffic;
mod volume_claims;
mod workloads;

use std::sync::Arc;

use expect_test::Expect;
use xebec_apimachinery::object::Object;
use xebec_history::answers::{FieldChange, ObjectChange, ObjectDiff, ObjectName, WriteAction};
use xebec_json::{Value, json};
use xebec_traffic::TrafficReport;

use super::{ClusterFacts, explain};

/// API objects, and perhaps a container log, counts of traffic and changes.
#[derive(Default)]
struct Situation {
    objects: Vec<Object>,
    log: Option<Vec<String>>,
    traffic: Option<TrafficReport>,
    /// The newest first.
    changes: Vec<ObjectChange>,
}

/// The current time, ten minutes after the creation of all objects.
const NOW: &str = "2026-11-24T10:10:00Z";
const CREATED_AT: &str = "2026-11-24T10:00:00Z";

impl Situation {
    fn with(mut self, value: Value) -> Self {
        let mut object = Object::from_json(value.to_string().as_bytes()).expect("valid object");
        if object.get(&["metadata", "creationTimestamp"]).is_none() {
            object.set(&["metadata", "creationTimestamp"], CREATED_AT);
        }
        if object.uid().is_empty() {
            let uid = format!("{}-{}", object.kind(), object.name());
            object.set(&["metadata", "uid"], uid);
        }
        self.objects.push(object);
        self
    }

    fn log(mut self, lines: &[&str]) -> Self {
        self.log = Some(lines.iter().map(|line| (*line).to_owned()).collect());
        self
    }

    /// Adds the newest change.
    fn changed(mut self, target: &str, path: &str, values: [&str; 2], seconds_ago: u32) -> Self {
        let (kind, name) = target.split_once('/').expect("KIND/NAME");
        let [before, after] = values.map(|value| Some(value.to_owned()));
        let change = ObjectChange {
            revision: self.changes.len() as u64 + 2,
            time: jiff::Timestamp::from_second((traffic::now() - seconds_ago).into()).expect("in range"),
            user: "ann".to_owned(),
            impersonator: String::new(),
            client: "xctl".to_owned(),
            action: WriteAction::Update,
            target: ObjectName {
                group: match kind {
                    "StatefulSet" => "apps",
                    "CronJob" => "batch",
                    _ => "",
                }
                .to_owned(),
                resource: format!("{}s", kind.to_lowercase()),
                kind: kind.to_owned(),
                namespace: "default".to_owned(),
                name: name.to_owned(),
            },
            diff: ObjectDiff {
                fields: vec![FieldChange { path: path.to_owned(), before, after }],
                more_fields: 0,
            },
        };
        self.changes.insert(0, change);
        self
    }

    fn explain(&self, kind: &str, name: &str) -> super::Explanation {
        let now = xebec_apimachinery::time::parse(NOW).expect("valid timestamp").as_second();
        let mut facts = ClusterFacts::new(now, Some("default".to_owned()));
        for kind in KINDS {
            let objects = self.objects.iter().filter(|object| object.kind() == *kind).cloned();
            facts.set_objects(kind, objects.collect());
        }
        facts.traffic = self.traffic.clone().map(Arc::new);
        facts.changes = self.changes.clone().into();
        facts.has_all_policies = true;
        let subject =
            self.objects.iter().find(|it| it.kind() == kind && it.name() == name).expect("object exists");
        let mut explanation = explain(&facts, subject);
        while let (Some(key), Some(lines)) = (explanation.missing_log.clone(), &self.log) {
            facts.unresolved_names.extend(crate::outside_names(&facts, &key));
            facts.add_log(key, lines.clone());
            explanation = explain(&facts, subject);
        }
        explanation
    }

    /// Checks the paragraph. Explanations of healthy objects are marked with `(healthy)`.
    fn check(&self, subject: &str, expected: &Expect) -> &Self {
        let (kind, name) = subject.split_once('/').expect("KIND/NAME");
        let explanation = self.explain(kind, name);
        let mark = if explanation.is_healthy() { "(healthy) " } else { "" };
        let lines: Vec<String> = explanation.reasons.iter().chain(&explanation.fixes).cloned().collect();
        assert!(
            lines.iter().all(|line| line.ends_with('.') || line.ends_with(':')),
            "incomplete sentence: {lines:#?}"
        );
        assert!(
            explanation.is_healthy() || !explanation.fixes.is_empty(),
            "a problem needs a fix: {lines:#?}"
        );
        let paragraph = explanation.paragraph();
        expected.assert_eq(&format!("{mark}{paragraph}"));
        self
    }
}

const KINDS: &[&str] = &[
    "APIService",
    "Pod",
    "Node",
    "Event",
    "Service",
    "EndpointSlice",
    "Deployment",
    "ReplicaSet",
    "DaemonSet",
    "StatefulSet",
    "ConfigMap",
    "Secret",
    "Ingress",
    "IngressClass",
    "NetworkPolicy",
    "PersistentVolumeClaim",
    "PersistentVolume",
    "StorageClass",
    "Namespace",
    "Job",
    "CronJob",
    "PodDisruptionBudget",
    "ClusterRole",
    "RoleBinding",
    "ClusterRoleBinding",
];

fn node(name: &str, cpu: &str, memory: &str) -> Value {
    json!({"kind": "Node", "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}}, "spec": {},
        "status": {"allocatable": {"cpu": cpu, "memory": memory, "pods": "110"},
            "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": CREATED_AT}]}})
}

/// A pod with one container, `web`.
fn pod(name: &str) -> Value {
    json!({"kind": "Pod", "metadata": {"name": name, "namespace": "default", "labels": {"app": "web"}},
        "spec": {"nodeName": "n1", "restartPolicy": "Always", "containers": [{"name": "web", "image": "example.com/web:1",
            "ports": [{"containerPort": 8080, "name": "http"}]}]},
        "status": {"phase": "Running"}})
}

/// A pod whose container has this state.
fn pod_with_state(name: &str, state: &Value, overrides: &Value) -> Value {
    let mut status =
        json!({"name": "web", "state": state, "ready": false, "started": false, "restartCount": 0});
    for (key, value) in overrides.as_object().into_iter().flatten() {
        status[key] = value.clone();
    }
    let mut pod = pod(name);
    pod["status"]["containerStatuses"] = json!([status]);
    pod
}

fn ready(name: &str) -> Value {
    let running = json!({"running": {"startedAt": CREATED_AT}});
    let mut pod = pod_with_state(name, &running, &json!({"ready": true, "started": true}));
    pod["status"]["conditions"] =
        json!([{"type": "Ready", "status": "True", "lastTransitionTime": CREATED_AT}]);
    pod
}

fn event(subject: &str, reason: &str, message: &str, count: u32) -> Value {
    let (kind, name) = subject.split_once('/').expect("KIND/NAME");
    json!({"kind": "Event", "metadata": {"name": format!("{name}.{reason}.{}", message.len()), "namespace": "default"},
        "involvedObject": {"kind": kind, "name": name, "namespace": "default"}, "type": "Warning", "reason": reason,
        "message": message, "count": count, "lastTimestamp": "2026-11-24T10:09:50Z"})
}

fn owned_by(mut object: Value, owner: &str) -> Value {
    let (kind, name) = owner.split_once('/').expect("KIND/NAME");
    object["metadata"]["ownerReferences"] =
        json!([{"controller": true, "kind": kind, "name": name, "uid": format!("{kind}-{name}")}]);
    object
}
