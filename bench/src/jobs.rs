//! The time from the first create until many Jobs of one real pod each are complete, with one node and three
//! masters.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use xebec_client::{Client, ListParams};
use xebec_json::{Value, json};
use xebec_kinds::resource_table;
use xebec_model::condition;

use crate::BenchOptions;
use crate::masters::MasterGroup;
use crate::node::{NodeAgent, pod_spec};
use crate::objects::create_many;
use crate::process::machine_cpu_time;
use crate::report::{Report, goal_status};

/// 30 s for 500 Jobs.
const GOAL_SECONDS_PER_JOB: f64 = 0.06;
const TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table(
        "Jobs of one pod each, one node",
        &["Jobs", "complete s", "machine CPU s", "goal s", ""],
    );
    let masters = MasterGroup::boot(&options.xebec, 3).await?;
    let _node = NodeAgent::join(&options.xebec, &masters).await?;
    let client = masters.client(1)?;
    let start = Instant::now();
    let cpu_before = machine_cpu_time();
    create_many(&client, options.jobs, job).await?;
    wait_until_complete(&client).await?;
    let seconds = start.elapsed().as_secs_f64();
    let goal = options.jobs as f64 * GOAL_SECONDS_PER_JOB;
    report.add_row([
        options.jobs.to_string(),
        format!("{seconds:.1}"),
        format!("{:.1}", (machine_cpu_time() - cpu_before).as_secs_f64()),
        format!("< {goal:.0}"),
        goal_status(seconds, goal),
    ]);
    Ok(())
}

fn job(number: usize) -> Value {
    let mut spec = pod_spec();
    spec["restartPolicy"] = "Never".into();
    spec["containers"][0]["args"] = json!(["true"]);
    json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"template": {"spec": spec}},
        "metadata": {"name": format!("job-{number:05}"), "namespace": "default"}})
}

async fn wait_until_complete(client: &Client) -> Result<()> {
    let resource = resource_table::find("batch", "jobs").expect("the resource is built in");
    let deadline = Instant::now() + TIMEOUT;
    for mut job in client.list(resource, "default", &ListParams::default()).await?.items {
        while !condition::is_true(&job, "Complete") {
            ensure!(!condition::is_true(&job, "Failed"), "Job {} failed", job.name());
            ensure!(Instant::now() < deadline, "timed out waiting for Job {}", job.name());
            job = client.get(resource, "default", job.name()).await?;
            if !condition::is_true(&job, "Complete") {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }
    Ok(())
}
