//! Autoscalers in a simulated cluster, with a leader that measures from a table.

use expect_test::expect;
use xebec_apimachinery::time::rfc3339;
use xebec_json::{Value, json};
use xebec_kinds::metric_query::{MetricAnswer, MetricQuery, MetricSample};

use super::*;
use crate::api::definition_names::DefinitionNames;
use crate::conditions;
use crate::resources::{PODS, REPLICA_SETS};
use crate::tests::TestCluster;
use crate::workloads::replica_set::ReplicaSet;

/// A ReplicaSet `web`, whose pods request 100m, and its autoscaler.
struct ScaledWorkload {
    cluster: TestCluster,
}

fn cpu(percent: i64) -> Value {
    json!({"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": percent}}})
}

fn queue(target: Value) -> Value {
    json!({"type": "External", "external": {"metric": {"name": "queue"}, "target": target}})
}

fn autoscaler(name: &str, mut spec: Value) -> Value {
    let defaults = json!({"maxReplicas": 20, "metrics": [cpu(50)],
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web"}});
    for (field, value) in defaults.as_object().expect("a map") {
        spec.as_object_mut().expect("a map").entry(field.clone()).or_insert(value.clone());
    }
    json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"namespace": "default", "name": name}, "spec": spec})
}

fn at_once() -> Value {
    json!({"scaleDown": {"stabilizationWindowSeconds": 0}})
}

impl ScaledWorkload {
    fn new(replicas: i64, spec: Value) -> Self {
        let mut cluster = TestCluster::new();
        cluster.put_node("n1");
        let container = json!({"name": "main", "image": "web", "resources": {"requests": {"cpu": "100m"}}});
        let template = json!({"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [container]}});
        cluster.put(json!({
            "apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"namespace": "default", "name": "web"},
            "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}, "template": template},
        }));
        cluster.put(autoscaler("web", spec));
        Self { cluster }
    }

    /// Lets the pods start and a period pass, and runs the autoscalers as the leader does.
    fn round_with(&mut self, measure: impl Fn(&MetricQuery, &[Object]) -> MetricAnswer) -> i64 {
        let cluster = &mut self.cluster;
        cluster.heartbeat_all_except(&[]);
        cluster.reconcile_until_stable(&[&ReplicaSet]);
        let now = rfc3339(cluster.now);
        for pod in cluster.list(PODS, None).iter().filter(|pod| pod.get(&["status", "startTime"]).is_none()) {
            cluster.edit_unchecked(PODS, "default", pod.name(), |pod| {
                pod.set(&["status", "startTime"], now.clone())
            });
        }
        cluster.advance(SYNC_PERIOD.as_secs());
        cluster.take_log();
        for pass in 0..5 {
            for key in HorizontalPodAutoscaler.initial_keys(cluster) {
                let plan = cluster.reconcile(&HorizontalPodAutoscaler, &key);
                assert!(
                    pass < 4 || plan.actions.iter().all(|it| matches!(it, crate::Action::Record(_))),
                    "{plan:?}"
                );
                let pods = cluster.list(PODS, None);
                let taken_at = cluster.now;
                let memory = cluster.autoscalers.entry(key).or_default();
                match plan.autoscaler_task.expect("every plan has a task") {
                    AutoscalerTask::Measure(request) => {
                        let answers = request.queries.iter().map(|query| measure(query, &pods)).collect();
                        memory.measurement = Some(MetricMeasurement { request, answers, taken_at });
                    }
                    AutoscalerTask::Remember(history) => memory.history = Some(history),
                    AutoscalerTask::Forget => *memory = AutoscalerMemory::default(),
                }
            }
        }
        crate::workloads::replicas(&cluster.get(REPLICA_SETS, "default", "web").expect("the target exists"))
    }

    /// A round in which the pods share a load evenly. Returns the replicas.
    fn round(&mut self, millis: i64) -> i64 {
        self.round_with(|query, pods| match query.metric.as_str() {
            "queue" => Ok(vec![sample("", millis)]),
            "broken" => Err("no APIService".to_owned()),
            _ => Ok(pods.iter().map(|pod| sample(pod.name(), millis / pods.len() as i64)).collect()),
        })
    }

    fn reasons(&self) -> String {
        let stored = self.cluster.get(AUTOSCALERS, "default", "web").expect("the autoscaler exists");
        ["AbleToScale", "ScalingActive", "ScalingLimited"]
            .map(|kind| conditions::reason(&stored, kind))
            .join(" ")
    }
}

fn sample(name: &str, millis: i64) -> MetricSample {
    MetricSample { name: name.to_owned(), millis, since: None }
}

#[test]
fn replicas_rise_at_once_and_fall_after_five_minutes() {
    let mut web = ScaledWorkload::new(2, json!({}));
    assert_eq!(web.round(110), 2, "within the tolerance");
    assert_eq!(web.round(600), 4, "at most doubled");
    expect![[r#"
        status HorizontalPodAutoscaler web
        scale ReplicaSet web to 4
          Normal HorizontalPodAutoscaler/web: SuccessfulRescale
        status HorizontalPodAutoscaler web
        {
          "conditions": [
            {
              "message": "the HPA controller was able to update the target scale to 4",
              "reason": "SucceededRescale",
              "status": "True",
              "type": "AbleToScale"
            },
            {
              "message": "the HPA was able to successfully calculate a replica count from cpu resource utilization (percentage of request)",
              "reason": "ValidMetricFound",
              "status": "True",
              "type": "ScalingActive"
            },
            {
              "message": "the desired replica count is increasing faster than the maximum scale rate",
              "reason": "ScaleUpLimit",
              "status": "True",
              "type": "ScalingLimited"
            }
          ],
          "currentMetrics": [
            {
              "resource": {
                "current": {
                  "averageUtilization": 300,
                  "averageValue": "300m"
                },
                "name": "cpu"
              },
              "type": "Resource"
            }
          ],
          "currentReplicas": 2,
          "desiredReplicas": 4,
          "lastScaleTime": "2026-11-24T10:00:30Z",
          "observedGeneration": 1
        }
    "#]]
        .assert_eq(&(web.cluster.take_log() + &web.cluster.status(AUTOSCALERS, "default", "web")));
    assert_eq!([web.round(600), web.round(600)], [8, 12]);
    assert_eq!([(); 19].map(|()| web.round(120)), [12; 19]);
    assert_eq!(web.reasons(), "ScaleDownStabilized ValidMetricFound DesiredWithinRange");
    assert_eq!(web.round(120), 3);
}

#[test]
fn pods_without_a_value_damp_both_directions() {
    let first_two = |millis| {
        move |_: &MetricQuery, pods: &[Object]| {
            Ok(pods[..2].iter().map(|pod| sample(pod.name(), millis)).collect())
        }
    };
    let replicas =
        |millis| ScaledWorkload::new(6, json!({"behavior": at_once()})).round_with(first_two(millis));
    assert_eq!([replicas(100), replicas(200), replicas(1)], [6, 8, 6]);
}

#[test]
fn cpu_from_before_readiness_does_not_count() {
    let mut web = ScaledWorkload::new(2, json!({}));
    let since = Some(Timestamp::UNIX_EPOCH);
    let starting = |_: &MetricQuery, pods: &[Object]| {
        Ok(vec![MetricSample { since, ..sample(pods[0].name(), 900) }, sample(pods[1].name(), 60)])
    };
    assert_eq!(web.round_with(starting), 2);
}

#[test]
fn a_failed_metric_allows_only_a_rise() {
    let broken =
        json!({"type": "Pods", "pods": {"metric": {"name": "broken"}, "target": {"averageValue": "1"}}});
    let mut web = ScaledWorkload::new(2, json!({"metrics": [broken, cpu(50)], "behavior": at_once()}));
    assert_eq!([web.round(200), web.round(4)], [4, 4]);
    assert_eq!(web.reasons(), "SucceededRescale FailedGetPodsMetric DesiredWithinRange");
}

#[test]
fn each_type_of_metric_is_followed() {
    let average = json!({"type": "AverageValue", "averageValue": "100m"});
    let object = json!({"describedObject": {"apiVersion": "v1", "kind": "Service", "name": "web"},
        "metric": {"name": "queue"}, "target": {"type": "Value", "value": "200m"}});
    for (metric, expected) in [
        (json!({"type": "Pods", "pods": {"metric": {"name": "hits"}, "target": average}}), 4),
        (
            json!({"type": "ContainerResource", "containerResource": {"name": "cpu", "container": "main", "target": average}}),
            4,
        ),
        (json!({"type": "Object", "object": object}), 6),
        (queue(average.clone()), 4),
    ] {
        assert_eq!(ScaledWorkload::new(3, json!({"metrics": [metric]})).round(400), expected, "{metric}");
    }
}

#[test]
fn policies_and_windows_hold_over_a_change_of_leader() {
    let policies = json!([{"type": "Pods", "value": 2, "periodSeconds": 60}, {"type": "Percent", "value": 10, "periodSeconds": 60}]);
    let behavior =
        json!({"scaleUp": {"policies": policies}, "scaleDown": {"stabilizationWindowSeconds": 40}});
    for changes_leader in [false, true] {
        let mut web = ScaledWorkload::new(2, json!({"behavior": behavior}));
        assert_eq!(web.round(2000), 4);
        web.cluster.autoscalers.retain(|_, _| !changes_leader);
        assert_eq!([(); 4].map(|()| web.round(2000)), [4, 4, 4, 6]);
        web.cluster.autoscalers.retain(|_, _| !changes_leader);
        let expected = [6, 6, if changes_leader { 6 } else { 1 }, 1];
        assert_eq!([(); 4].map(|()| web.round(6)), expected);
    }
}

#[test]
fn a_behavior_that_was_stored_without_defaults_gets_them() {
    let mut web = ScaledWorkload::new(4, json!({}));
    web.cluster.edit_unchecked(AUTOSCALERS, "default", "web", |it| it.set(&["spec", "behavior"], at_once()));
    assert_eq!(web.round(100), 2);
}

#[test]
fn only_a_target_that_it_scaled_to_zero_is_woken() {
    let spec =
        json!({"minReplicas": 0, "metrics": [queue(json!({"averageValue": "1"}))], "behavior": at_once()});
    let mut web = ScaledWorkload::new(2, spec);
    assert_eq!([web.round(0), web.round(0), web.round(3000)], [0, 0, 3]);
    web.cluster.edit(REPLICA_SETS, "default", "web", |set| set.set(&["spec", "replicas"], 0));
    assert_eq!(web.round(3000), 0);
    assert!(web.reasons().contains("ScalingDisabled"));
}

#[test]
fn a_refused_change_is_reported_and_tried_again() {
    let mut web = ScaledWorkload::new(2, json!({}));
    web.round(100);
    web.cluster.create_error = Some("denied".to_owned());
    assert_eq!(web.round(200), 2);
    assert!(web.reasons().starts_with("FailedUpdateScale"));
    web.cluster.create_error = None;
    assert_eq!(web.round(200), 4);
    assert!(web.reasons().starts_with("SucceededRescale"));
}

#[test]
fn two_autoscalers_of_the_same_pods_both_rest() {
    let mut web = ScaledWorkload::new(2, json!({}));
    web.cluster.put(autoscaler("other", json!({})));
    assert_eq!(web.round(900), 2);
    assert_eq!(web.reasons(), "SucceededGetScale AmbiguousSelector ");
}

#[test]
fn a_custom_kind_is_scaled_by_the_paths_of_its_definition() {
    let target = json!({"apiVersion": "a.io/v1", "kind": "Boat", "name": "ferry"});
    let mut web = ScaledWorkload::new(2, json!({"scaleTargetRef": target}));
    web.round(200);
    assert_eq!(web.reasons(), "FailedGetScale  ");
    let scale = json!({"specReplicasPath": ".spec.crew", "statusReplicasPath": ".status.crew", "labelSelectorPath": ".spec.pods"});
    let version = json!({"name": "v1", "served": true, "storage": true, "subresources": {"scale": scale},
        "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}});
    web.cluster.put(json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "boats.a.io"},
        "spec": {"group": "a.io", "scope": "Namespaced", "names": {"plural": "boats", "kind": "Boat"}, "versions": [version]}}));
    web.cluster.run_controllers(&[&DefinitionNames]);
    web.cluster.put(json!({"apiVersion": "a.io/v1", "kind": "Boat",
        "metadata": {"namespace": "default", "name": "ferry"}, "spec": {"crew": 2, "pods": "app=web"}}));
    web.round(200);
    let boat = web.cluster.get("a.io/boats", "default", "ferry").expect("the target exists");
    assert_eq!(boat.get(&["spec", "crew"]), Some(&json!(4)));
}

#[test]
fn finished_pods_with_the_labels_of_the_target_do_not_count() {
    // Without a request such a pod would stop the autoscaler. With one it would count as busy.
    for resources in [json!({}), json!({"requests": {"cpu": "4"}})] {
        let mut web = ScaledWorkload::new(4, json!({"behavior": at_once()}));
        web.cluster.put(json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"namespace": "default", "name": "migrate", "labels": {"app": "web"}},
            "spec": {"nodeName": "n1", "containers": [{"name": "main", "resources": resources}]}}));
        web.cluster
            .edit_unchecked(PODS, "default", "migrate", |pod| pod.set(&["status", "phase"], "Succeeded"));
        let replicas = web.round_with(|_, pods| {
            Ok(pods.iter().filter(|pod| pod.name() != "migrate").map(|pod| sample(pod.name(), 25)).collect())
        });
        assert_eq!(replicas, 2, "{}", web.reasons());
    }
}
