//! Tests for Jobs that have failed or run no pod, and CronJobs that start no Job.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{Situation, event, node, owned_by, pod_with_state, ready};

fn with_spec(kind: &str, spec: Value) -> Value {
    json!({"kind": kind, "metadata": {"name": "sum", "namespace": "default"}, "spec": spec, "status": {}})
}

fn situation(kind: &str, spec: Value) -> Situation {
    Situation::default().with(node("n1", "2", "4Gi")).with(with_spec(kind, spec))
}

fn failed_job(spec: Value, reason: &str, message: &str) -> Situation {
    let mut job = with_spec("Job", spec);
    job["status"] = json!({"failedIndexes": "1,3",
        "conditions": [{"type": "Failed", "status": "True", "reason": reason, "message": message}]});
    Situation::default().with(node("n1", "2", "4Gi")).with(job)
}

fn failed_pod(name: &str, exit_code: i64) -> Value {
    let state = json!({"terminated": {"exitCode": exit_code, "reason": "Error"}});
    let mut pod = pod_with_state(name, &state, &json!({}));
    pod["status"]["phase"] = "Failed".into();
    owned_by(pod, "Job/sum")
}

#[test]
fn failed_jobs_without_pods() {
    let restarting = json!({"backoffLimit": 1, "template": {"spec": {"restartPolicy": "OnFailure"}}});
    failed_job(restarting, "BackoffLimitExceeded", "").check("Job/sum", &expect!["Job sum has failed at its backoffLimit of 1 because a container kept failing, and its pod was deleted with its log; to see the error, recreate the Job with restartPolicy: Never, which keeps failed pods."]);
    failed_job(json!({"activeDeadlineSeconds": 9}), "DeadlineExceeded", "").check("Job/sum", &expect!["Job sum has failed at its activeDeadlineSeconds of 9; recreate it with a higher one, or make its pods finish sooner."]);
    failed_job(json!({}), "FailedIndexes", "").check("Job/sum", &expect!["Job sum has failed (failed indexes: 1,3); correct its template and recreate it, because a failed Job is not retried."]);
}

#[test]
fn failure_policy_leads_to_the_pod_that_matched() {
    let message =
        "Container web for pod default/sum-a failed with exit code 42 matching FailJob rule at index 0";
    failed_job(json!({}), "PodFailurePolicy", message)
        .with(failed_pod("sum-a", 42))
        .with(failed_pod("sum-b", 1))
        .log(&["no input"])
        .check("Job/sum", &expect!["Job sum has failed by its podFailurePolicy because Pod sum-a has failed: its container web exits with code 42 after printing: no input; fix this error (`xctl logs sum-a -c web` shows the full log). Then recreate the Job, because a failed one is not retried."]);
}

#[test]
fn idle_jobs() {
    let job = |spec| situation("Job", spec);
    job(json!({"suspend": true})).check(
        "Job/sum",
        &expect!["Job sum is suspended, so it starts no pods; set its spec.suspend to false to let it run."],
    );
    job(json!({"parallelism": 0})).check(
        "Job/sum",
        &expect!["Job sum has a parallelism of 0, so it starts no pods; raise its spec.parallelism."],
    );
    job(json!({"managedBy": "example.com/queue"})).check("Job/sum", &expect!["Job sum is managed by example.com/queue, which runs no pod for it; check that controller, or recreate the Job without spec.managedBy."]);
}

#[test]
fn failed_pod_matters_until_it_is_replaced() {
    let waiting = situation("Job", json!({})).with(failed_pod("sum-a", 2)).log(&["usage: sum FILE"]);
    waiting.check("Job/sum", &expect!["Pod sum-a has failed: its container web exits with code 2 after printing: usage: sum FILE; fix this error (`xctl logs sum-a -c web` shows the full log). As a result, Job sum backs off before it starts another pod."]);
    waiting
        .with(owned_by(ready("sum-b"), "Job/sum"))
        .check("Job/sum", &expect!["(healthy) Job sum has been running with 1 pod, and has not completed yet. The log of sum-b ends with: usage: sum FILE. If it hangs, nothing ends it, because it has no activeDeadlineSeconds."]);
}

#[test]
fn idle_cron_jobs() {
    let cron_job = |spec| situation("CronJob", spec);
    cron_job(json!({"schedule": "@never"})).check("CronJob/sum", &expect!["CronJob sum starts no Jobs because of its spec.schedule: unrecognized descriptor: @never; correct this field."]);
    cron_job(json!({"schedule": "0 0 30 2 *"})).check("CronJob/sum", &expect!["CronJob sum never runs, because the day in its schedule does not exist; correct its spec.schedule."]);
    // Without Forbid, a Job that is stuck does not hold up the next one.
    cron_job(json!({"schedule": "5 * * * *", "startingDeadlineSeconds": 9}))
        .with(owned_by(with_spec("Job", json!({})), "CronJob/sum"))
        .check(
            "CronJob/sum",
            &expect![
                "CronJob sum missed its run of 2026-11-24T10:05:00Z; raise its startingDeadlineSeconds."
            ],
        );
    cron_job(json!({"schedule": "5 * * * *", "concurrencyPolicy": "Forbid"}))
        .with(owned_by(with_spec("Job", json!({})), "CronJob/sum"))
        .check("CronJob/sum", &expect!["Job sum runs no pod yet; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader. As a result, CronJob sum waits for Job sum, because its concurrencyPolicy is Forbid. Delete that Job once the jobTemplate is right: it keeps its own."]);
    cron_job(json!({"schedule": "5 * * * *"}))
        .with(event("CronJob/sum", "FailedCreate", "Error creating job: exceeded quota: q", 1))
        .check("CronJob/sum", &expect!["CronJob sum cannot create its Job: exceeded quota: q; correct its jobTemplate, or change the quota or policy that rejects it."]);
}

#[test]
fn a_change_of_the_template_after_the_last_run_is_not_suspected() {
    let suspect = |seconds_ago| {
        let stuck = owned_by(with_spec("Job", json!({})), "CronJob/sum");
        let waiting =
            situation("CronJob", json!({"schedule": "5 * * * *", "concurrencyPolicy": "Forbid"})).with(stuck);
        let image = "spec.jobTemplate.spec.template.spec.containers[web].image";
        waiting
            .changed("CronJob/sum", image, ["a", "b"], seconds_ago)
            .explain("CronJob", "sum")
            .suspect_revision
    };
    assert_eq!([700, 60].map(suspect), [Some(2), None]);
}
