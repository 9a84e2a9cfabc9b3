//! Which runs a CronJob starts. The clock begins at 10:00.

use xebec_json::{Value, json};

use super::*;
use crate::tests::TestCluster;

fn key() -> ObjectKey {
    ObjectKey::new(CRON_JOBS, "default", "tick")
}

fn cluster(mut spec: Value) -> TestCluster {
    let mut cluster = TestCluster::new();
    spec["schedule"] = "* * * * *".into();
    spec["jobTemplate"] = json!({"spec": {"template": {"spec": {"containers": []}}}});
    let metadata = json!({"namespace": "default", "name": "tick"});
    cluster.put(json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata, "spec": spec}));
    cluster
}

/// Lets time pass, and returns the times of all Jobs.
fn jobs_after(cluster: &mut TestCluster, seconds: u64) -> String {
    cluster.advance(seconds);
    (0..4).for_each(|_| drop(cluster.reconcile(&CronJob, &key())));
    let jobs = cluster.list(JOBS, None);
    let times = jobs.iter().map(|job| &job.annotation(SCHEDULED_AT).expect("the Job has a time")[11..16]);
    times.collect::<Vec<_>>().join(" ")
}

fn finish_newest(cluster: &mut TestCluster, kind: &str) {
    let name = cluster.names(JOBS).pop().expect("a Job exists");
    let time = (kind == "Complete").then(|| rfc3339(cluster.now));
    let status = json!({"conditions": [{"type": kind, "status": "True"}], "completionTime": time});
    cluster.edit_unchecked(JOBS, "default", &name, |job| job.set(&["status"], status));
}

fn status(cluster: &TestCluster) -> Value {
    cluster.get(CRON_JOBS, "default", "tick").expect("the CronJob exists").into_value()["status"].take()
}

#[test]
fn concurrency_policies() {
    for (policy, overlap, afterward) in [
        ("Allow", "10:01 10:02", "10:01 10:02"),
        ("Forbid", "10:01", "10:01 10:02"),
        ("Replace", "10:02", "10:02"),
    ] {
        let mut cluster = cluster(json!({"concurrencyPolicy": policy}));
        assert_eq!(
            CronJob.reconcile(&cluster, &key(), cluster.now).requeue_after,
            Some(Duration::from_secs(60))
        );
        assert_eq!([59, 1, 60].map(|seconds| jobs_after(&mut cluster, seconds)), ["", "10:01", overlap]);
        assert_eq!(status(&cluster)["active"].as_array().map(Vec::len), Some(cluster.names(JOBS).len()));
        finish_newest(&mut cluster, "Complete");
        assert_eq!(jobs_after(&mut cluster, 1), afterward);
        assert_eq!(cluster.run_controllers(&[&CronJob]), "");
    }
}

#[test]
fn interrupted_plan_neither_loses_nor_doubles_a_run() {
    for executed in 0..=5 {
        let mut cluster = cluster(json!({"concurrencyPolicy": "Replace", "successfulJobsHistoryLimit": 0}));
        jobs_after(&mut cluster, 60);
        cluster.advance(60);
        let mut plan = CronJob.reconcile(&cluster, &key(), cluster.now);
        plan.actions.truncate(executed);
        cluster.apply(&plan).expect("creates succeed");
        assert_eq!(jobs_after(&mut cluster, 5), "10:02");
        finish_newest(&mut cluster, "Complete");
        assert_eq!(jobs_after(&mut cluster, 5), "");
        assert_eq!(cluster.take_log().matches("create Job").count(), 2);
    }
}

#[test]
fn resumes_with_the_latest_run_within_the_deadline() {
    for (deadline, expected) in [(30, "11:00"), (29, "")] {
        let mut cluster = cluster(json!({"suspend": true, "startingDeadlineSeconds": deadline}));
        assert_eq!(jobs_after(&mut cluster, 3600), "");
        cluster.edit(CRON_JOBS, "default", "tick", |cron_job| cron_job.set(&["spec", "suspend"], false));
        assert_eq!(jobs_after(&mut cluster, 30), expected);
        assert_eq!(cluster.take_log().contains("MissSchedule"), expected.is_empty());
    }
}

#[test]
fn history_is_limited_by_outcome() {
    let mut cluster = cluster(json!({"successfulJobsHistoryLimit": 2}));
    for kind in ["Failed", "Complete", "Complete", "Complete", "Failed"] {
        jobs_after(&mut cluster, 60);
        finish_newest(&mut cluster, kind);
    }
    assert_eq!(jobs_after(&mut cluster, 1), "10:03 10:04 10:05");
    let expected =
        json!({"lastScheduleTime": "2026-11-24T10:05:00Z", "lastSuccessfulTime": "2026-11-24T10:04:00Z"});
    assert_eq!(status(&cluster), expected);
}

#[test]
fn cron_job_of_an_earlier_release_does_not_catch_up() {
    let mut cluster = cluster(json!({}));
    cluster.edit_unchecked(CRON_JOBS, "default", "tick", |cron_job| drop(cron_job.remove(&["status"])));
    assert_eq!([3630, 30].map(|seconds| jobs_after(&mut cluster, seconds)), ["", "11:01"]);
}

#[test]
fn invalid_stored_schedule_is_reported() {
    for field in ["schedule", "timeZone"] {
        let mut cluster = cluster(json!({}));
        cluster.edit(CRON_JOBS, "default", "tick", |cron_job| cron_job.set(&["spec", field], "@never"));
        assert_eq!(jobs_after(&mut cluster, 60), "");
        assert!(cluster.take_log().contains("UnparseableSchedule"));
    }
}

#[test]
fn changed_schedule_begins_with_its_next_time() {
    // At 10:30 UTC, it is 16:00 in Kolkata.
    for (field, value) in [("schedule", "29 * * * *"), ("timeZone", "Asia/Kolkata")] {
        let mut cluster = cluster(json!({}));
        let set = |cluster: &mut TestCluster, field: &str, value: &str| {
            cluster.edit(CRON_JOBS, "default", "tick", |cron_job| cron_job.set(&["spec", field], value));
        };
        jobs_after(&mut cluster, 60);
        set(&mut cluster, "schedule", "59 * * * *");
        assert_eq!(jobs_after(&mut cluster, 29 * 60), "10:01");
        set(&mut cluster, field, value);
        assert_eq!(jobs_after(&mut cluster, 1), "10:01", "{field}");
        // As `replace` does with the original manifest.
        cluster.edit(CRON_JOBS, "default", "tick", |cron_job| {
            drop(cron_job.remove(&["metadata", "annotations"]))
        });
        assert_eq!([1, 59 * 60].map(|seconds| jobs_after(&mut cluster, seconds)), ["10:01", "10:01 11:29"]);
    }
}
