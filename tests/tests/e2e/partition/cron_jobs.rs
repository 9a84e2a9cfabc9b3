//! CronJobs over the death of the leader.
//!
//! A CronJob runs at most once a minute. Instead of waiting for minutes, the test has several of them, whose
//! runs are due one second apart: before the leader dies, during the election, and after it.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use xebec_apimachinery::time;
use xebec_json::{Value, json};
use xebec_tests::masters::Masters;
use xebec_tests::objects::items;
use xebec_tests::xctl::Xctl;

const CRON_JOBS: u64 = 6;
const PERIOD: Duration = Duration::from_secs(3600);

/// A run, as the name of its CronJob and its time.
type ScheduledRun = (String, String);

pub(crate) fn no_run_is_missed_or_doubled_when_the_leader_dies(masters: &mut Masters) {
    let xctl = masters.xctl();
    let runs = schedule_runs(masters);
    masters.eventually("the first run", || check_recorded(&xctl, &runs[..1]));
    // Without its Job, only the status keeps the next leader from repeating this run.
    masters.eventually("its deletion", || xctl.run(&["delete", "jobs", "-l", "run=run-0"]));

    let leader = masters.wait_for_leader();
    masters.kill(&leader);
    masters.eventually("all runs", || check_recorded(&xctl, &runs));
    assert_eq!(masters.eventually("the Jobs", || started_runs(&xctl)), runs[1..]);
    masters.start(&leader);
}

/// Creates the CronJobs, and dates their last runs back so that the next ones are near.
fn schedule_runs(masters: &Masters) -> Vec<ScheduledRun> {
    let xctl = masters.xctl();
    let file = masters.dir().join("cron-jobs.json");
    let names: Vec<String> = (0..CRON_JOBS).map(|number| format!("run-{number}")).collect();
    let all: Vec<Value> = names.iter().map(|name| hourly_cron_job(name)).collect();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": all});
    std::fs::write(&file, list.to_string()).expect("the file is written");
    masters.eventually("the CronJobs", || xctl.run(&["apply", "-f", &file.display().to_string()]));

    let last = masters.eventually("a CronJob", || xctl.json(&["get", "cronjob", &names[names.len() - 1]]));
    let start = last["metadata"]["creationTimestamp"].as_str().and_then(time::parse).expect("a time");
    let schedule = |(seconds, name): (u64, String)| {
        let due = start + Duration::from_secs(seconds);
        let patch = json!({"status": {"lastScheduleTime": time::rfc3339(due - PERIOD)}}).to_string();
        let command = ["patch", "cronjob", &name, "--subresource=status", "--type=merge", "-p", &patch];
        masters.eventually("the status", || xctl.run(&command));
        (name, time::rfc3339(due))
    };
    (1..).zip(names).map(schedule).collect()
}

fn hourly_cron_job(name: &str) -> Value {
    let pod =
        json!({"restartPolicy": "Never", "containers": [{"name": "main", "image": "example.local/a:1"}]});
    // Suspended Jobs add no pods to those that other tests count.
    let job =
        json!({"metadata": {"labels": {"run": name}}, "spec": {"suspend": true, "template": {"spec": pod}}});
    json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name},
        "spec": {"schedule": "@every 1h", "jobTemplate": job}})
}

/// Checks that the status of each CronJob has its run.
fn check_recorded(xctl: &Xctl, runs: &[ScheduledRun]) -> Result<()> {
    let list = xctl.json(&["get", "cronjobs"])?;
    for (name, due) in runs {
        let cron_job = items(&list).find(|item| item["metadata"]["name"] == *name).context("no CronJob")?;
        ensure!(cron_job["status"]["lastScheduleTime"] == *due, "{name}: {}", cron_job["status"]);
    }
    Ok(())
}

fn started_runs(xctl: &Xctl) -> Result<Vec<ScheduledRun>> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let list = xctl.json(&["get", "jobs"])?;
    let runs = items(&list).map(|job| &job["metadata"]).map(|metadata| {
        let due = &metadata["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"];
        (text(&metadata["labels"]["run"]), text(due))
    });
    Ok(runs.collect())
}
