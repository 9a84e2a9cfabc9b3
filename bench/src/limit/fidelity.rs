//! Checks that simulated nodes cause the same requests and objects as real agents.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;

use super::CLUSTER_CONFIG;
use super::observer::ClusterObserver;
use super::workload::LimitWorkload;
use crate::BenchOptions;
use crate::hollow::{HollowNodes, NodeKind};
use crate::masters::{MasterGroup, OBJECT_BYTES_METRIC};
use crate::report::Report;

const NODES: usize = 100;
/// Long enough for the periodic requests of an agent.
const IDLE_TIME: Duration = Duration::from_secs(30);
/// Rarer requests are left out of the table.
const MIN_REQUESTS: u64 = 50;

/// Runs the check and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let title =
        format!("The requests of all clients with {NODES} nodes, {}", LimitWorkload::for_nodes(NODES));
    report.start_table(&title, &["what", "real agents", "simulated nodes"]);
    let sides = [count(options, NodeKind::Hollow).await?, count(options, NodeKind::Simulated).await?];
    for what in sides.iter().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
        let [real, simulated] = sides.each_ref().map(|side| side.get(what).copied().unwrap_or(0));
        if real.max(simulated) >= MIN_REQUESTS {
            report.add_row([what.clone(), real.to_string(), simulated.to_string()]);
        }
    }
    Ok(())
}

async fn count(options: &BenchOptions, kind: NodeKind) -> Result<BTreeMap<String, u64>> {
    let masters = MasterGroup::boot_with(&options.xebec, 1, CLUSTER_CONFIG).await?;
    let client = masters.client(0)?;
    let workload = LimitWorkload::for_nodes(NODES);
    workload.create_services(&client).await?;
    let nodes = HollowNodes::join(options, &masters, NODES, kind).await?;
    workload.create_pods(&client, &ClusterObserver::start(&client).await?).await?;
    tokio::time::sleep(IDLE_TIME).await;
    let mut counts = BTreeMap::new();
    for (labels, value) in masters.samples("apiserver_request_total").await? {
        let label = |name: &str| {
            labels.split(',').find_map(|it| it.strip_prefix(name)).unwrap_or_default().trim_matches('"')
        };
        let what = format!("{} {} {}", label("verb="), label("resource="), label("subresource="));
        *counts.entry(what.trim_end().to_owned()).or_default() += value as u64;
    }
    counts.insert("stored KiB".to_owned(), masters.metric(OBJECT_BYTES_METRIC).await? as u64 >> 10);
    counts.insert("the nodes' MiB".to_owned(), nodes.process.rss_mib()? as u64);
    Ok(counts)
}
