//! Jobs from their creation to their deletion.

use proptest::collection::vec;
use proptest::{prop_assert_eq, proptest};
use xebec_apimachinery::time::rfc3339;
use xebec_json::{Value, json};
use xebec_model::pod;

use super::*;
use crate::api::garbage_collector::GarbageCollector;
use crate::nodes::pod_gc::PodGc;
use crate::nodes::taint_eviction::TaintEviction;
use crate::resources::{NAMESPACES, NODES};
use crate::tests::{TestCluster, status_count};

/// A cluster with one Job.
struct JobRun(TestCluster);

fn key() -> ObjectKey {
    ObjectKey::new(JOBS, "default", "sum")
}

impl JobRun {
    fn start(mut spec: Value) -> Self {
        let mut run = Self(TestCluster::new());
        run.0.put_node("n1");
        spec["template"] =
            json!({"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}});
        let metadata = json!({"namespace": "default", "name": "sum"});
        run.0.put(json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec}));
        run.settle();
        run
    }

    fn start_indexed(size: i64, mut spec: Value) -> Self {
        spec["completionMode"] = "Indexed".into();
        spec["completions"] = size.into();
        spec["parallelism"] = size.into();
        Self::start(spec)
    }

    fn settle(&mut self) {
        self.0.run_by_events(&[
            Box::new(Job),
            Box::new(PodGc),
            Box::new(TaintEviction),
            Box::new(GarbageCollector),
        ]);
    }

    /// Asserts that the Job asks to be woken after this time, and wakes it then.
    #[track_caller]
    fn wait(&mut self, seconds: u64) {
        let delay = self.0.reconcile(&Job, &key()).requeue_after.expect("the Job waits");
        assert_eq!(delay.as_secs() + 1, seconds);
        self.0.advance(seconds);
        self.0.heartbeat_all_except(&[]);
        self.0.reconcile(&Job, &key());
        self.settle();
    }

    fn job(&self) -> Object {
        self.0.get(JOBS, "default", "sum").expect("the Job exists")
    }

    fn set(&mut self, field: &str, value: impl Into<Value>) {
        self.0.edit(JOBS, "default", "sum", |job| job.set(&["spec", field], value));
        self.settle();
    }

    /// The active pods by name, and so by index.
    fn active(&self) -> Vec<Object> {
        self.0.list(PODS, None).into_iter().filter(pod::is_active).collect()
    }

    fn report_exit(&mut self, pod: &Object, code: i64) {
        let state = json!({"terminated": {"exitCode": code, "finishedAt": rfc3339(self.0.now)}});
        self.0.edit_unchecked(PODS, "default", pod.name(), |pod| {
            pod.set(&["status", "phase"], if code == 0 { "Succeeded" } else { "Failed" });
            pod.set(&["status", "containerStatuses"], json!([{"name": "c", "state": state}]));
        });
    }

    /// Ends the first active pods with these codes.
    fn exit(&mut self, codes: &[i64]) {
        let active = self.active();
        assert!(active.len() >= codes.len());
        active.iter().zip(codes).for_each(|(pod, code)| self.report_exit(pod, *code));
        self.settle();
    }

    /// The active, succeeded and failed pods in the status.
    fn counts(&self) -> [i64; 3] {
        ["active", "succeeded", "failed"].map(|field| status_count(&self.job(), field))
    }

    #[track_caller]
    fn assert_finished(&self, kind: &str, reason: &str, counts: [i64; 3]) {
        let job = self.job();
        assert_eq!((conditions::reason(&job, kind), self.counts()), (reason, counts));
        assert_eq!(["ready", "terminating"].map(|field| job.get(&["status", field])), [Some(&json!(0)); 2]);
        assert!(!self.0.list(PODS, None).iter().any(tracking::is_tracked));
    }
}

fn on_exit(action: &str, operator: &str, code: i64) -> Value {
    json!({"action": action, "onExitCodes": {"operator": operator, "values": [code]}})
}

#[test]
fn completes_and_expires() {
    let mut run = JobRun::start(json!({"completions": 3, "parallelism": 2, "ttlSecondsAfterFinished": 30}));
    assert_eq!((run.counts(), status_count(&run.job(), "ready")), ([2, 0, 0], 2));
    run.exit(&[0, 0]);
    assert_eq!(run.counts(), [1, 2, 0]);
    run.exit(&[0]);
    run.assert_finished("Complete", "CompletionsReached", [0, 3, 0]);
    run.wait(30);
    assert_eq!((run.0.names(JOBS), run.0.names(PODS)), (vec![], vec![]));
}

#[test]
fn work_queue_starts_no_pod_after_a_success() {
    let mut run = JobRun::start(json!({"parallelism": 2}));
    run.exit(&[0]);
    assert_eq!(run.counts(), [1, 1, 0]);
    run.exit(&[1]);
    run.assert_finished("Complete", "CompletionsReached", [0, 1, 1]);
}

#[test]
fn backs_off_up_to_the_limit() {
    let mut run = JobRun::start(json!({"backoffLimit": 7}));
    for delay in [10, 20, 40, 80, 160, 320, 600] {
        run.exit(&[1]);
        run.wait(delay);
    }
    run.exit(&[1]);
    run.assert_finished("Failed", "BackoffLimitExceeded", [0, 0, 8]);
}

#[test]
fn restarts_in_place_reach_the_limit() {
    let mut run = JobRun::start(json!({"backoffLimit": 2}));
    run.0.edit(JOBS, "default", "sum", |job| {
        job.set(&["spec", "template", "spec", "restartPolicy"], "OnFailure")
    });
    for restarts in [1, 2] {
        let pod = run.active().remove(0);
        let statuses = json!([{"restartCount": restarts}]);
        run.0.edit_unchecked(PODS, "default", pod.name(), |pod| {
            pod.set(&["status", "containerStatuses"], statuses)
        });
        run.settle();
    }
    run.assert_finished("Failed", "BackoffLimitExceeded", [0, 0, 1]);
}

#[test]
fn suspension_is_no_failure_and_restarts_the_deadline() {
    let mut run = JobRun::start(json!({"activeDeadlineSeconds": 60}));
    run.set("suspend", true);
    assert_eq!((run.counts(), conditions::reason(&run.job(), "Suspended")), ([0, 0, 0], "JobSuspended"));
    run.0.advance(100);
    run.set("suspend", false);
    run.wait(60);
    run.assert_finished("Failed", "DeadlineExceeded", [0, 0, 1]);
}

#[test]
fn indexed_pods_know_their_index_and_go_with_it() {
    let mut run = JobRun::start_indexed(3, json!({}));
    let pod = run.active().remove(2).into_value();
    assert_eq!([&pod["spec"]["hostname"], &pod["metadata"]["generateName"]], ["sum-2", "sum-2-"]);
    assert_eq!(pod["spec"]["containers"][0]["env"][0]["name"], "JOB_COMPLETION_INDEX");
    let pod = crate::ensure::object(pod);
    let row = xebec_kinds::resource_table::by_kind("v1", "Pod").expect("a built-in kind");
    assert_eq!(xebec_validation::validation_of(row).validate(&pod), []);
    run.set("completions", 2);
    run.exit(&[0, 0]);
    run.assert_finished("Complete", "CompletionsReached", [0, 2, 0]);
}

#[test]
fn index_remembers_its_failures_although_the_pod_is_deleted() {
    let mut run = JobRun::start_indexed(4, json!({"backoffLimitPerIndex": 1}));
    let second = run.active().remove(1);
    run.exit(&[0, 1, 0, 1]);
    run.0.delete(PODS, "default", second.name(), None);
    run.wait(10);
    run.exit(&[1, 1]);
    run.assert_finished("Failed", "FailedIndexes", [0, 2, 4]);
    let job = run.job();
    assert_eq!(
        ["completedIndexes", "failedIndexes"].map(|field| job.text(&["status", field])),
        ["0,2", "1,3"]
    );
}

#[test]
fn first_matching_failure_rule_decides() {
    let rules = [on_exit("Ignore", "In", 2), on_exit("FailIndex", "In", 3), on_exit("FailJob", "NotIn", 1)];
    for (code, reason) in [(3, "MaxFailedIndexesExceeded"), (4, "PodFailurePolicy")] {
        let spec =
            json!({"backoffLimitPerIndex": 5, "maxFailedIndexes": 0, "podFailurePolicy": {"rules": rules}});
        let mut run = JobRun::start_indexed(2, spec);
        run.exit(&[2]);
        run.wait(10);
        run.exit(&[1]);
        run.wait(20);
        assert_eq!(run.counts(), [2, 0, 1]);
        run.exit(&[code]);
        run.assert_finished("Failed", reason, [0, 0, 3]);
    }
}

#[test]
fn disruptions_can_be_ignored() {
    let rule = json!({"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]});
    let mut run = JobRun::start(json!({"backoffLimit": 0, "podFailurePolicy": {"rules": [rule]}}));
    run.0.put_node("n2");
    run.0.delete(NODES, "", "n1", None);
    run.settle();
    run.0.put_node("n0");
    run.0.edit(NODES, "", "n2", |node| {
        node.set(&["spec", "taints"], json!([{"key": "a", "effect": "NoExecute"}]))
    });
    run.settle();
    assert_eq!((run.counts(), run.0.pods().as_str()), ([1, 0, 0], "sum- on n0 ready\n"));
}

#[test]
fn success_policy_stops_the_other_pods() {
    for rule in [
        json!({"succeededCount": 2}),
        json!({"succeededIndexes": "0,1"}),
        json!({"succeededIndexes": "1-3", "succeededCount": 1}),
    ] {
        let mut run = JobRun::start_indexed(4, json!({"successPolicy": {"rules": [rule]}}));
        run.exit(&[0]);
        run.exit(&[0]);
        run.assert_finished("Complete", "SuccessPolicy", [0, 2, 0]);
    }
}

#[test]
fn replacement_policy_decides_whether_pods_overlap() {
    for (policy, counts) in [("TerminatingOrFailed", [1, 0, 1]), ("Failed", [0, 0, 0])] {
        let mut run = JobRun::start(json!({"podReplacementPolicy": policy}));
        let pod = run.active().remove(0);
        run.0.delete(PODS, "default", pod.name(), None);
        run.0.run_controllers(&[&Job]);
        assert_eq!((run.counts(), status_count(&run.job(), "terminating")), (counts, 1));
        run.settle();
        assert_eq!(run.counts(), [1, 0, 1]);
    }
}

#[test]
fn adopts_and_releases_pods() {
    let mut run = JobRun::start(json!({}));
    let name = run.active()[0].name().to_owned();
    for (field, is_owned) in [("ownerReferences", true), ("labels", false)] {
        run.0.edit(PODS, "default", &name, |pod| drop(pod.remove(&["metadata", field])));
        run.0.reconcile_until_stable(&[&PodGc, &Job]);
        let pod = run.0.get(PODS, "default", &name).expect("the pod stays");
        assert_eq!([pod.controller_uid().is_some(), tracking::is_tracked(&pod)], [is_owned; 2]);
        assert_eq!(run.counts(), [1, 0, 0]);
    }
}

#[test]
fn deleted_job_leaves_no_finalizer() {
    for (policy, left) in [(None, 0), (Some("foregroundDeletion"), 0), (Some("orphan"), 1)] {
        let mut run = JobRun::start(json!({}));
        run.0.delete_with_policy(JOBS, "default", "sum", None, policy);
        run.settle();
        let pods = run.0.list(PODS, None);
        assert_eq!((run.0.names(JOBS).len(), pods.len()), (0, left));
        assert!(!pods.iter().any(tracking::is_tracked));
    }
}

#[test]
fn terminating_namespace_frees_the_pod_that_waits_for_a_successor() {
    let mut run = JobRun::start_indexed(2, json!({"backoffLimitPerIndex": 1}));
    run.0.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"},
        "spec": {"finalizers": ["kubernetes"]}}));
    run.exit(&[1]);
    run.0.delete(NAMESPACES, "", "default", None);
    run.settle();
    let tracked: Vec<bool> = run.0.list(PODS, None).iter().map(tracking::is_tracked).collect();
    assert_eq!(tracked, [false, false]);
}

#[test]
fn job_of_another_controller_is_left_alone() {
    let run = JobRun::start(json!({"managedBy": "example.com/queue"}));
    assert_eq!((run.job().get(&["status"]), run.active().len()), (None, 0));
}

#[test]
fn invalid_job_of_an_earlier_release_runs() {
    for selector in [Value::Null, json!({"matchLabels": {"not": "in-template"}})] {
        let mut run =
            JobRun::start(json!({"manualSelector": true, "selector": selector, "backoffLimitPerIndex": -1,
            "activeDeadlineSeconds": i64::MAX, "successPolicy": {"rules": [{"succeededIndexes": "x"}]}}));
        run.exit(&[0]);
        run.assert_finished("Complete", "CompletionsReached", [0, 1, 0]);
    }
}

#[test]
fn rejected_pods_are_reported() {
    let mut run = JobRun::start(json!({"parallelism": 0}));
    run.0.create_error = Some("exceeded quota".to_owned());
    run.0.edit(JOBS, "default", "sum", |job| job.set(&["spec", "parallelism"], 1));
    (0..2).for_each(|_| drop(run.0.reconcile(&Job, &key())));
    assert_eq!(run.0.take_log(), "  Warning Job/sum: FailedCreate\n");
}

proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(32))]

    /// Pods are deleted as soon as they end, and leaders die in the middle of their plans.
    #[test]
    fn each_pod_counts_once(steps in vec((0..2_i64, 0..5_usize), 1..25)) {
        let mut run = JobRun::start(json!({"completions": 100, "parallelism": 3, "backoffLimit": 100}));
        let mut succeeded = 0;
        let mut failed = 0;
        for (code, executed) in steps {
            if let Some(pod) = run.active().first() {
                run.report_exit(pod, code);
                run.0.delete(PODS, "default", pod.name(), None);
                (succeeded, failed) = (succeeded + 1 - code, failed + code);
            }
            run.0.advance(1);
            let mut plan = Job.reconcile(&run.0, &key(), run.0.now);
            plan.actions.truncate(executed);
            run.0.apply(&plan).expect("creates succeed");
        }
        run.0.run_controllers(&[&Job]);
        prop_assert_eq!(run.counts(), [3, succeeded, failed]);
    }
}
