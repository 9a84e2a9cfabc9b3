//! The time from creation to Ready with one node and three masters, for single pods and for a
//! Deployment with 50 replicas.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use xebec_apimachinery::object::Object;
use xebec_client::{Client, DeleteParams, Event, WatchParams};
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_model::condition;

use crate::BenchOptions;
use crate::masters::MasterGroup;
use crate::node::{NodeAgent, pod_spec};
use crate::report::{Report, goal_status};
use crate::stats::{as_millis, median, percentile};
use crate::{objects, sandbox};

const PODS: usize = 20;
const REPLICAS: u64 = 50;
/// The two cases, with their goals in milliseconds.
const CASES: [(&str, f64); 2] = [("one pod", 35.0), ("50 replicas", 800.0)];
const DEPLOYMENTS: usize = 2;
const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table(
        "From created to Ready, one node",
        &["case", "p50 ms", "p99 ms", "goal ms", "", "p50 ÷ the earlier release's"],
    );
    let [mut ours, mut earlier]: [[Vec<f64>; 2]; 2] = Default::default();
    for _ in 0..options.rounds {
        for (xebec, times) in
            std::iter::once(&options.xebec).chain(&options.earlier_xebec).zip([&mut ours, &mut earlier])
        {
            run_round(xebec, times).await?;
            sandbox::end_other_processes()?;
        }
    }
    for (((case, goal), times), earlier) in CASES.into_iter().zip(&mut ours).zip(&mut earlier) {
        let p50 = median(times);
        report.add_row([
            case.to_owned(),
            format!("{p50:.0}"),
            format!("{:.0}", percentile(times, 99)),
            format!("< {goal:.0}"),
            goal_status(p50, goal),
            if earlier.is_empty() { String::new() } else { format!("{:.2}", p50 / median(earlier)) },
        ]);
    }
    Ok(())
}

/// Adds the times of both cases on a new cluster.
async fn run_round(xebec: &Path, [single, many]: &mut [Vec<f64>; 2]) -> Result<()> {
    let masters = MasterGroup::boot(xebec, 3).await?;
    let _node = NodeAgent::join(xebec, &masters).await?;
    let client = masters.client(1)?;
    // Warm up the caches.
    time_pod(&client, "warm-up").await?;
    for index in 0..PODS {
        single.push(as_millis(time_pod(&client, &format!("single-{index}")).await?));
    }
    for index in 0..DEPLOYMENTS {
        many.push(as_millis(time_deployment(&client, &format!("many-{index}")).await?));
    }
    Ok(())
}

/// Creates a pod, waits until it is Ready, and deletes it.
pub(crate) async fn time_pod(client: &Client, name: &str) -> Result<Duration> {
    let resource = resource_table::find("", "pods").expect("the resource is built in");
    let pod = json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "namespace": "default"}, "spec": pod_spec()});
    let field_selector = format!("metadata.name={name}");
    let start = Instant::now();
    let created = client.create(resource, &Object::from_json(pod.to_string().as_bytes())?).await?;
    watch_until(
        client,
        "pods",
        &field_selector,
        created.resource_version(),
        |event| matches!(event, Event::Modified(pod) if condition::is_true(pod, "Ready")),
    )
    .await
    .with_context(|| format!("pod {name}"))?;
    let elapsed = start.elapsed();
    delete_and_wait(client, "", "pods", name).await?;
    Ok(elapsed)
}

async fn time_deployment(client: &Client, name: &str) -> Result<Duration> {
    let resource = resource_table::find("apps", "deployments").expect("the resource is built in");
    let deployment = objects::deployment("default", name, REPLICAS as usize, pod_spec());
    let start = Instant::now();
    let created = client.create(resource, &Object::from_json(deployment.to_string().as_bytes())?).await?;
    let field_selector = format!("metadata.name={name}");
    watch_until(client, "deployments", &field_selector, created.resource_version(), |event| {
        let ready =
            |object: &Object| object.get(&["status", "readyReplicas"]).and_then(xebec_json::Value::as_u64);
        matches!(event, Event::Modified(object) if ready(object) == Some(REPLICAS))
    })
    .await?;
    let elapsed = start.elapsed();
    delete_and_wait(client, "apps", "deployments", name).await?;
    wait_for_no_pods(client).await?;
    Ok(elapsed)
}

/// Watches the selected object until an event satisfies `is_done`.
async fn watch_until(
    client: &Client,
    plural: &str,
    field_selector: &str,
    revision: &str,
    is_done: impl Fn(&Event) -> bool,
) -> Result<()> {
    let resource = resource_table::find(if plural == "pods" { "" } else { "apps" }, plural)
        .expect("the resource is built in");
    let params = WatchParams {
        field_selector: field_selector.to_owned(),
        resource_version: revision.to_owned(),
        ..Default::default()
    };
    let mut watch = client.watch(resource, "default", &params).await?;
    let wait = async {
        while let Some((event, _)) = watch.next().await? {
            if is_done(&event) {
                return Ok(());
            }
        }
        anyhow::bail!("the watch ended")
    };
    tokio::time::timeout(TIMEOUT, wait).await.context("timed out waiting for readiness")?
}

async fn delete_and_wait(client: &Client, group: &str, plural: &str, name: &str) -> Result<()> {
    let resource = resource_table::find(group, plural).expect("the resource is built in");
    client.delete(resource, "default", name, &DeleteParams::default()).await?;
    let deadline = Instant::now() + TIMEOUT;
    while client.find(resource, "default", name).await?.is_some() {
        anyhow::ensure!(Instant::now() < deadline, "timed out waiting for the deletion of {plural}/{name}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    Ok(())
}

async fn wait_for_no_pods(client: &Client) -> Result<()> {
    let resource = resource_table::find("", "pods").expect("the resource is built in");
    let deadline = Instant::now() + TIMEOUT;
    while !client.list(resource, "default", &Default::default()).await?.items.is_empty() {
        anyhow::ensure!(Instant::now() < deadline, "timed out waiting for the deletion of the pods");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}
