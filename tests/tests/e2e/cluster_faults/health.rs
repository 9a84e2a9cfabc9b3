//! What holds for a healthy cluster, before the events and after them.

use anyhow::{Context as _, Result, ensure};
use xebec_model::{node, pod};
use xebec_tests::api_reader::{ApiReader, CLUSTER_WIDE};
use xebec_tests::objects::{is_ready, items};

use super::cluster::{FaultCluster, repeat};
use super::containers::{ObservedWorkload, RunningContainer};
use super::host::{MASTERS, NODES};
use super::impairment::DeclaredImpairment;
use super::requests::{self, ServiceRequest};

const REPLICAS: [(ObservedWorkload, usize); 6] = [
    (ObservedWorkload::Web, 3),
    (ObservedWorkload::Database, 1),
    (ObservedWorkload::Stranger, 3),
    (ObservedWorkload::Proxy, 3),
    // These two have a Deployment of two pods, and a DaemonSet.
    (ObservedWorkload::Dns, 5),
    (ObservedWorkload::Ingress, 5),
];

/// Waits until the cluster is healthy, and shows that it also follows changes again.
pub(crate) fn wait_until_healed(cluster: &FaultCluster) -> Result<()> {
    let reports = cluster.read_witness("reports");
    wait_until_healthy(cluster)?;
    // The new database counts its rows. It has a new address, which every proxy and policy must learn.
    let _deleted = cluster.impairments.declare(DeclaredImpairment::Deleted(ObservedWorkload::Database));
    cluster.operate("delete -n shop pod/db-0")?;
    wait_until_healthy(cluster)?;
    wait_for_news(cluster, "reports", &reports)
}

pub(crate) fn wait_until_healthy(cluster: &FaultCluster) -> Result<()> {
    let api = cluster.xctl().reader();
    repeat("a healthy cluster", || {
        let containers = RunningContainer::list();
        check_nodes(&api)?;
        check_pods(&api, &containers)?;
        check_requests(&containers)?;
        check_verdict(cluster)?;
        check_masters(cluster)
    })?;
    wait_for_news(cluster, "rows", &cluster.read_witness("rows"))
}

fn wait_for_news(cluster: &FaultCluster, file: &str, known: &str) -> Result<()> {
    repeat(&format!("new {file}"), || {
        ensure!(cluster.read_witness(file) != known, "there are none");
        Ok(())
    })
}

/// `why` does not go on reporting a failure that has ended.
fn check_verdict(cluster: &FaultCluster) -> Result<()> {
    let verdict = cluster.try_operate("why -n shop ingress/web")?;
    ensure!(verdict.contains(" is healthy"), "{verdict}");
    Ok(())
}

pub(crate) fn check_masters(cluster: &FaultCluster) -> Result<()> {
    let voters = cluster.xctl().reader().voters()?;
    ensure!(voters.len() == MASTERS.len(), "only {voters:?} vote");
    cluster.try_operate("cluster status").map(drop)
}

pub(crate) fn check_nodes(api: &ApiReader) -> Result<()> {
    for name in NODES {
        let node = api.get(node::KIND, CLUSTER_WIDE, &name.to_string())?;
        let taints = &node["spec"]["taints"];
        ensure!(is_ready(&node), "{name} is not ready");
        ensure!(taints[0].is_null(), "{name} has the taints {taints}");
    }
    Ok(())
}

/// Each workload runs its replicas and no more, and the API knows exactly those as ready.
fn check_pods(api: &ApiReader, containers: &[RunningContainer]) -> Result<()> {
    for (workload, replicas) in REPLICAS {
        let running = containers.iter().filter(|container| container.workload == workload).count();
        ensure!(running == replicas, "{workload:?} runs {running} of {replicas} pods");
    }
    let mut ready = 0;
    for pod in items(&api.list(pod::KIND, CLUSTER_WIDE)?) {
        let name = &pod["metadata"]["name"];
        ensure!(pod["metadata"]["deletionTimestamp"].is_null(), "{name} is terminating");
        if !matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed")) {
            ensure!(is_ready(pod), "{name} is not ready: {}", pod["status"]);
            ready += 1;
        }
    }
    ensure!(ready == containers.len(), "{ready} pods are ready, but {} run", containers.len());
    Ok(())
}

fn check_requests(containers: &[RunningContainer]) -> Result<()> {
    for request in ServiceRequest::all() {
        request.send().with_context(|| format!("{request:?}"))?;
    }
    for web in containers.iter().filter(|container| container.workload == ObservedWorkload::Web) {
        let name = &web.pod_name;
        for address in requests::database_addresses(containers) {
            requests::call_database(web, address)
                .with_context(|| format!("{name} calls the database at {address}"))?;
        }
        requests::call_api(web).with_context(|| format!("{name} calls the API"))?;
    }
    Ok(())
}
