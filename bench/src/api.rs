//! The REST API of one master, compared with one kube-apiserver on one etcd member.
//!
//! Each round starts both anew, fills them with the same ConfigMaps, and runs each workload on one and
//! then on the other. Every client has its own HTTP/2 connection over TLS.

mod connection;
mod kubernetes;
mod watchers;
mod workload;

use std::time::{Duration, Instant};

use anyhow::Result;
use xebec_client::Kubeconfig;

use self::connection::ApiEndpoint;
pub(crate) use self::kubernetes::KubernetesPrograms;
use self::kubernetes::KubernetesServer;
use self::workload::{WORKLOADS, Workload};
use crate::BenchOptions;
use crate::masters::{MasterGroup, client_address};
use crate::process::ChildProcess;
use crate::report::Report;
use crate::stats::median_by;

/// One of the two servers.
struct MeasuredServer<'a> {
    endpoint: ApiEndpoint,
    processes: &'a [ChildProcess],
}

/// The result of a workload on a server.
struct WorkloadStats {
    per_second: f64,
    cpu_us_each: f64,
}

/// The results of one round. Each pair has Xebec first.
struct RoundStats {
    workloads: Vec<[WorkloadStats; 2]>,
    filled_mib: [f64; 2],
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let title = format!(
        "The API with {} ConfigMaps of 0.8 KB, beside {}",
        options.objects,
        options.kubernetes.versions()?
    );
    let mut rounds = Vec::new();
    for _ in 0..options.rounds {
        rounds.push(run_round(options).await?);
    }
    report.start_table(
        &title,
        &["what", "Xebec", "Kubernetes", "× better", "CPU µs each: Xebec", "Kubernetes"],
    );
    for (index, workload) in WORKLOADS.iter().enumerate() {
        let [ours, theirs] =
            [0, 1].map(|side| median_by(&rounds, |round| round.workloads[index][side].per_second));
        let cpu = |side: usize| {
            format!("{:.1}", median_by(&rounds, |round| round.workloads[index][side].cpu_us_each))
        };
        report.add_row([
            workload.to_string(),
            format!("{ours:.0}/s"),
            format!("{theirs:.0}/s"),
            format!("{:.1}", ours / theirs),
            cpu(0),
            cpu(1),
        ]);
    }
    let [ours, theirs] = [0, 1].map(|side| median_by(&rounds, |round| round.filled_mib[side]));
    report.add_row([
        "resident memory".into(),
        format!("{ours:.0} MiB"),
        format!("{theirs:.0} MiB"),
        format!("{:.1}", theirs / ours),
    ]);
    Ok(())
}

async fn run_round(options: &BenchOptions) -> Result<RoundStats> {
    let master = MasterGroup::boot(&options.xebec, 1).await?;
    let credentials = Kubeconfig::read(&master.kubeconfig_path())?.credentials;
    let ours = MeasuredServer {
        endpoint: ApiEndpoint::new(&client_address(0), &credentials)?,
        processes: &master.processes,
    };
    let baseline = KubernetesServer::boot(&options.kubernetes).await?;
    let theirs = MeasuredServer { endpoint: baseline.endpoint.clone(), processes: &baseline.processes };
    // Only now do both hold the same: later, the faster one has more objects.
    let filled_mib = [ours.fill(options.objects).await?, theirs.fill(options.objects).await?];
    let mut workloads = Vec::new();
    for workload in WORKLOADS {
        workloads.push([ours.run(workload, options).await?, theirs.run(workload, options).await?]);
    }
    Ok(RoundStats { workloads, filled_mib })
}

impl MeasuredServer<'_> {
    /// Creates the objects, and returns the resident memory in MiB.
    async fn fill(&self, objects: usize) -> Result<f64> {
        workload::fill(&self.endpoint, objects).await?;
        self.processes.iter().map(ChildProcess::rss_mib).sum()
    }

    async fn run(&self, workload: Workload, options: &BenchOptions) -> Result<WorkloadStats> {
        let connections = self.endpoint.connect_many(workload.connections()).await?;
        let cpu = || self.processes.iter().map(ChildProcess::cpu_time).sum::<Duration>();
        let (before, start) = (cpu(), Instant::now());
        let deadline = start + Duration::from_secs(options.seconds);
        let count = workload.run(connections, options.objects, deadline).await? as f64;
        Ok(WorkloadStats {
            per_second: count / start.elapsed().as_secs_f64(),
            cpu_us_each: (cpu() - before).as_secs_f64() * 1e6 / count,
        })
    }
}
