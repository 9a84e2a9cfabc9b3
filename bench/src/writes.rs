//! Write throughput and latency on three members, with 1, 16 and 128 clients on separate connections.
//! Xebec creates ConfigMaps of 1 KiB, and etcd puts values of 1 KiB, in alternation.

use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::task::JoinSet;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_kinds::resource_table;

use crate::BenchOptions;
use crate::etcd::EtcdClient;
use crate::masters::MasterGroup;
use crate::process::ChildProcess;
use crate::report::Report;
use crate::stats::{as_millis, median, median_by, percentile};

const CLIENTS: [usize; 3] = [1, 16, 128];
const VALUE_BYTES: usize = 1024;

/// The result of one run.
struct WriteStats {
    per_second: f64,
    p50_ms: f64,
    p99_ms: f64,
    cpu_us_per_write: f64,
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table(
        "Writes of 1 KiB on three members",
        &["clients", "server", "writes/s", "p50 ms", "p99 ms", "CPU µs per write", "× etcd's rate"],
    );
    let masters = MasterGroup::boot(&options.xebec, 3).await?;
    let etcd = options.kubernetes.boot_etcd(3).await?;
    let duration = Duration::from_secs(options.seconds);
    for clients in CLIENTS {
        let mut xebec_runs = Vec::new();
        let mut etcd_runs = Vec::new();
        for round in 0..options.rounds {
            xebec_runs.push(
                run_writers(&masters.processes, duration, xebec_writers(&masters, clients, round).await?)
                    .await?,
            );
            etcd_runs
                .push(run_writers(&etcd.processes, duration, etcd_writers(clients, round).await?).await?);
        }
        let etcd_rate = median_by(&etcd_runs, |run| run.per_second);
        add_row(report, clients, "xebec", &xebec_runs, etcd_rate);
        add_row(report, clients, &options.kubernetes.etcd_version()?, &etcd_runs, etcd_rate);
    }
    Ok(())
}

fn add_row(report: &mut Report, clients: usize, name: &str, runs: &[WriteStats], etcd_rate: f64) {
    let rate = median_by(runs, |run| run.per_second);
    report.add_row([
        clients.to_string(),
        name.to_owned(),
        format!("{rate:.0}"),
        format!("{:.2}", median_by(runs, |run| run.p50_ms)),
        format!("{:.2}", median_by(runs, |run| run.p99_ms)),
        format!("{:.0}", median_by(runs, |run| run.cpu_us_per_write)),
        format!("{:.2}", rate / etcd_rate),
    ]);
}

type Latencies = Vec<f64>;
type WriteLoop = std::pin::Pin<Box<dyn Future<Output = Result<Latencies>> + Send>>;
/// A connected client, which writes until the given deadline.
type Writer = Box<dyn FnOnce(Instant) -> WriteLoop + Send>;

/// Runs all writers concurrently for `duration`.
async fn run_writers(
    processes: &[ChildProcess],
    duration: Duration,
    writers: Vec<Writer>,
) -> Result<WriteStats> {
    let cpu = || processes.iter().map(ChildProcess::cpu_time).sum::<Duration>();
    let before = cpu();
    let start = Instant::now();
    let mut tasks = JoinSet::new();
    for writer in writers {
        tasks.spawn(writer(start + duration));
    }
    let mut latencies = Vec::new();
    while let Some(done) = tasks.join_next().await {
        latencies.extend(done??);
    }
    let elapsed = start.elapsed();
    let cpu_time = cpu() - before;
    let writes = latencies.len() as f64;
    Ok(WriteStats {
        per_second: writes / elapsed.as_secs_f64(),
        p50_ms: median(&mut latencies),
        p99_ms: percentile(&mut latencies, 99),
        cpu_us_per_write: cpu_time.as_secs_f64() * 1e6 / writes,
    })
}

async fn xebec_writers(masters: &MasterGroup, clients: usize, round: u32) -> Result<Vec<Writer>> {
    let resource = resource_table::find("", "configmaps").expect("the resource is built in");
    let mut writers: Vec<Writer> = Vec::new();
    for index in 0..clients {
        let client = masters.client(index % 3)?;
        client.channel().await?;
        writers.push(Box::new(move |deadline| {
            Box::pin(async move {
                let mut latencies = Vec::new();
                while Instant::now() < deadline {
                    let name = format!("w{clients}-{round}-{index}-{}", latencies.len());
                    let object = config_map(&name)?;
                    let start = Instant::now();
                    client.create(resource, &object).await?;
                    latencies.push(as_millis(start.elapsed()));
                }
                Ok(latencies)
            })
        }));
    }
    Ok(writers)
}

/// A ConfigMap whose value is as long as etcd's.
pub(crate) fn config_map(name: &str) -> Result<Object> {
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "default"}, "data": {"value": "x".repeat(VALUE_BYTES)}});
    Ok(Object::from_json(object.to_string().as_bytes())?)
}

async fn etcd_writers(clients: usize, round: u32) -> Result<Vec<Writer>> {
    let mut writers: Vec<Writer> = Vec::new();
    for index in 0..clients {
        let mut client = EtcdClient::connect(index % 3).await?;
        writers.push(Box::new(move |deadline| {
            Box::pin(async move {
                let mut latencies = Vec::new();
                while Instant::now() < deadline {
                    let key = format!("/w{clients}-{round}-{index}-{}", latencies.len());
                    let start = Instant::now();
                    client.put(key, "x".repeat(VALUE_BYTES)).await?;
                    latencies.push(as_millis(start.elapsed()));
                }
                Ok(latencies)
            })
        }));
    }
    Ok(writers)
}
