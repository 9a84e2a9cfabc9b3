//! Jobs and CronJobs with real pods.

use anyhow::{Context, ensure};
use xebec_json::json;
use xebec_model::{job, pod};
use xebec_tests::demo::Demo;
use xebec_tests::objects::{is_ready, items};
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, wait_for_object};

const INDEXED_JOB: &str = r#"
apiVersion: batch/v1
kind: Job
metadata: {name: shards}
spec:
  completionMode: Indexed
  completions: 2
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: main
          image: xebec.local/busybox:1
          command: [/bin/sh, -c, "echo $JOB_COMPLETION_INDEX; /bin/busybox hostname"]
"#;

const CRON_JOB: &str = r#"
apiVersion: batch/v1
kind: CronJob
metadata: {name: tick}
spec:
  schedule: "@every 1s"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: NotIn, values: [1]}}]}
      template:
        metadata: {labels: {app: tick}}
        spec:
          restartPolicy: Never
          terminationGracePeriodSeconds: 1
          containers: [{name: main, image: "xebec.local/busybox:1", command: [/bin/busybox, sleep, "1000"]}]
"#;

fn wait_until_no_pod_has(demo: &Demo, label: &str) {
    eventually("the pods are gone", TIMEOUT, || {
        let pods = demo.api().list_labeled(pod::KIND, "default", label)?;
        ensure!(items(&pods).next().is_none(), "{pods:#}");
        Ok(())
    });
}

pub(crate) fn indexed_job_completes_and_expires(demo: &Demo) {
    demo.apply(INDEXED_JOB);
    demo.xctl(&["wait", "job/shards", "--for=condition=complete", "--timeout=60s"])
        .expect("the Job completes");
    let log = demo.xctl(&["logs", "job/shards"]).expect("a finished pod keeps its log");
    assert_eq!(log.trim(), "0\nshards-0");
    let patch = json!({"spec": {"ttlSecondsAfterFinished": 0}}).to_string();
    demo.xctl(&["patch", "job", "shards", "-p", &patch]).expect("the time to live may change");
    wait_until_no_pod_has(demo, "job-name=shards");
}

pub(crate) fn scheduled_job_sees_the_exit_code_of_its_deleted_pod(demo: &Demo) {
    demo.apply(CRON_JOB);
    let job = eventually("a pod of the CronJob", TIMEOUT, || {
        let pods = demo.api().list_labeled(pod::KIND, "default", "app=tick")?;
        let pod = items(&pods).find(|pod| is_ready(pod)).context("no pod is ready")?;
        Ok(pod["metadata"]["labels"]["job-name"].as_str().context("the pod has no Job")?.to_owned())
    });
    demo.xctl(&["delete", "pods", "-l", &format!("job-name={job}")]).expect("the Job releases the pod");
    let failed =
        wait_for_object(demo, job::KIND, &job, |job| job["status"]["conditions"][1]["type"] == "Failed");
    assert_eq!(failed["status"]["conditions"][1]["reason"], "PodFailurePolicy");
    let why = demo.xctl(&["why", &format!("job/{job}")]).expect("the CronJob keeps its last failed Job");
    assert!(why.starts_with(&format!("Job {job} has failed by its podFailurePolicy; ")), "{why}");
    assert!(!why.contains(". "), "one sentence has the cause and the fix: {why}");
    demo.xctl(&["delete", "cronjob", "tick"]).expect("the CronJob exists");
    wait_until_no_pod_has(demo, "app=tick");
}
