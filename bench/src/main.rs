//! `xebec-bench`, the program behind `cargo xtask bench`. It measures real release processes in private
//! namespaces. Baselines such as etcd and nginx alternate with Xebec in the same run.

#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool")]

mod api;
mod bursts;
mod churn;
mod cores;
mod dns;
mod endpoints;
mod etcd;
mod failover;
mod hollow;
mod hosts;
mod idle_pods;
mod images;
mod ingress;
mod jobs;
mod kwok;
mod limit;
mod masters;
mod memory;
mod node;
mod objects;
mod pods;
mod policies;
mod process;
mod proxy;
mod report;
mod rest;
mod sandbox;
mod scale;
mod service_account;
mod sleep;
mod slow_disk;
mod startup;
mod stats;
mod training;
mod ui;
mod volumes;
mod wait;
mod writes;
mod wrk;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::builder::RangedU64ValueParser;
use clap::{Parser, ValueEnum};

use crate::report::Report;

/// Runs benchmarks and prints the results as tables.
#[derive(Parser)]
pub(crate) struct BenchOptions {
    /// The benchmarks to run. By default, all but `history`, `ui`, `limit` and `kwok`.
    #[arg(value_enum)]
    subjects: Vec<Subject>,
    /// The binary under test. By default, `cargo xtask bench` names a release build.
    #[arg(long)]
    xebec: PathBuf,
    /// The binary of an earlier release, which `pods` and `rest` measure in turns with it.
    #[arg(long)]
    earlier_xebec: Option<PathBuf>,
    /// The number of times that each measurement is repeated.
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    /// The duration of one run under load, in seconds.
    #[arg(long, default_value_t = 5)]
    seconds: u64,
    /// The number of objects that `api` lists.
    #[arg(long, default_value_t = 30_000, value_parser = RangedU64ValueParser::<usize>::new().range(1..))]
    objects: usize,
    /// The number of Jobs for `jobs`.
    #[arg(long, default_value_t = 500, value_parser = RangedU64ValueParser::<usize>::new().range(1..))]
    jobs: usize,
    #[command(flatten)]
    scale: scale::ScaleOptions,
    #[command(flatten)]
    limit: limit::LimitOptions,
    #[command(flatten)]
    volumes: volumes::VolumeOptions,
    /// The program `hollow_nodes`, which is built with this one.
    #[arg(long)]
    hollow_nodes: Option<PathBuf>,
    #[command(flatten)]
    kubernetes: api::KubernetesPrograms,
    /// Internal: the process already runs in the sandbox.
    #[arg(long, hide = true)]
    inside: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Subject {
    /// Writes per second and their latency, compared with etcd.
    Writes,
    /// Creates, gets, patches, lists and watches over REST, compared with kube-apiserver.
    Api,
    /// The writes of `api`, with and without the history of changes.
    History,
    /// The views of `xctl ui` with 5,000 pods.
    Ui,
    /// Creates on one core and on all, and the share of a write that only one core can do.
    Cores,
    /// Startup time of a master and of `xebec up`.
    Start,
    /// Memory of idle masters and agents, and of a whole idle host.
    Memory,
    /// CPU time of a small cluster and of a single host, while nothing happens.
    Rest,
    /// Memory of a master a minute after bursts and deletions.
    Bursts,
    /// Memory of masters five minutes after many rollouts.
    Churn,
    /// Time from creation to Ready, for one pod and for 50 replicas.
    Pods,
    /// Sleeping applications: the time of the first answer, races with falling asleep, and memory.
    Sleep,
    /// Time until many Jobs of one pod each are complete.
    Jobs,
    /// Pods scheduled per second on many hollow nodes.
    Scale,
    /// The requests of simulated nodes, compared with those of real agents.
    Fidelity,
    /// 5,000 nodes, 150,000 pods and 10,000 Services. Runs only if it is named.
    Limit,
    /// Whole control planes under kwok's nodes, compared with Kubernetes. Runs only if it is named.
    Kwok,
    /// Time from the leader's kill -9 to the next accepted write.
    Failover,
    /// Elections, lost nodes and writes on disks like SD cards.
    SlowDisk,
    /// TCP and UDP through a node's proxy, compared with haproxy, nginx and DNAT.
    Proxy,
    /// DNS queries for 10,000 names on one core, compared with Knot and CoreDNS.
    Dns,
    /// HTTP through the ingress on one core, compared with nginx, haproxy and Traefik; and changes of routes.
    Ingress,
    /// Time until proxies, DNS and the ingress use a ready endpoint.
    Endpoints,
    /// Time until a change of a NetworkPolicy or of a label is in force.
    Policies,
    /// Pulling and unpacking images, compared with containerd.
    Images,
    /// Backups of many files, compared with restic; and the pause of a busy database.
    Backups,
    /// Moves of a claim to another node, compared with rsync.
    Moves,
    /// A database's commits on a local disk, compared with a folder.
    LocalDisk,
    /// A replicated volume in emulated hosts: failover, memory, and commits compared with DRBD by hand.
    Replicated,
    /// No benchmark: the load of `cargo xtask train`.
    #[value(hide = true)]
    Training,
}

const ALL_SUBJECTS: [Subject; 25] = [
    Subject::Start,
    Subject::Memory,
    Subject::Rest,
    Subject::Bursts,
    Subject::Churn,
    Subject::Pods,
    Subject::Sleep,
    Subject::Jobs,
    Subject::Scale,
    Subject::Fidelity,
    Subject::Failover,
    Subject::SlowDisk,
    Subject::Writes,
    Subject::Api,
    Subject::Cores,
    Subject::Proxy,
    Subject::Dns,
    Subject::Ingress,
    Subject::Endpoints,
    Subject::Policies,
    Subject::Images,
    Subject::Backups,
    Subject::Moves,
    Subject::LocalDisk,
    Subject::Replicated,
];

fn main() -> ExitCode {
    let options = BenchOptions::parse();
    let result = if options.inside { run_in_sandbox(&options) } else { enter_sandbox(&options) };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

impl BenchOptions {
    fn chosen_subjects(&self) -> &[Subject] {
        if self.subjects.is_empty() { &ALL_SUBJECTS } else { &self.subjects }
    }
}

/// Builds the peers first, since the sandbox has no network.
fn enter_sandbox(options: &BenchOptions) -> anyhow::Result<()> {
    let subjects = options.chosen_subjects();
    if subjects.iter().any(|subject| matches!(subject, Subject::Dns | Subject::Ingress)) {
        let has_go = std::process::Command::new("go").arg("version").output().is_ok();
        anyhow::ensure!(has_go, "the subjects dns and ingress build programs with Go: install it");
    }
    if subjects.contains(&Subject::Dns) {
        dns::ensure_coredns();
    }
    if subjects.contains(&Subject::Ingress) {
        // The sandbox has no network.
        drop(["kubectl", "gateway-api"].map(xebec_tests::go::kubernetes_program));
    }
    if subjects.contains(&Subject::Kwok) {
        drop(kwok::PROGRAMS.map(xebec_tests::go::kubernetes_program));
    }
    if subjects.contains(&Subject::Replicated) {
        drop(xebec_tests::minimal_guest::provide_system(None));
    }
    let needs_kubernetes = subjects
        .iter()
        .any(|subject| matches!(subject, Subject::Api | Subject::Kwok | Subject::Memory | Subject::Writes));
    let flags = if needs_kubernetes { options.kubernetes.build_missing()? } else { Vec::new() };
    sandbox::enter(&flags, &options.xebec)
}

fn run_in_sandbox(options: &BenchOptions) -> anyhow::Result<()> {
    sandbox::set_up_network()?;
    xebec_transport::tls::install_provider();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.block_on(measure(options))
}

/// Goes on after a failed subject, because a whole run takes hours.
async fn measure(options: &BenchOptions) -> anyhow::Result<()> {
    let mut report = Report::default();
    let mut failed = Vec::new();
    for subject in options.chosen_subjects() {
        match measure_subject(*subject, options, &mut report).await {
            Ok(()) => report.print_last(),
            Err(error) => {
                let name = subject.to_possible_value().expect("no subject is skipped").get_name().to_owned();
                eprintln!("bench: {name}: {error:#}");
                failed.push(name);
            }
        }
        sandbox::end_other_processes()?;
    }
    anyhow::ensure!(failed.is_empty(), "these subjects failed: {}", failed.join(", "));
    Ok(())
}

async fn measure_subject(
    subject: Subject,
    options: &BenchOptions,
    report: &mut Report,
) -> anyhow::Result<()> {
    match subject {
        Subject::Writes => writes::measure(options, report).await,
        Subject::History => api::history_cost::measure(options, report).await,
        Subject::Ui => ui::measure(options, report).await,
        Subject::Api => api::measure(options, report).await,
        Subject::Cores => cores::measure(options, report).await,
        Subject::Bursts => bursts::measure(options, report).await,
        Subject::Churn => churn::measure(options, report).await,
        Subject::SlowDisk => slow_disk::measure(options, report).await,
        Subject::Start => startup::measure(options, report).await,
        Subject::Memory => memory::measure(options, report).await,
        Subject::Rest => rest::measure(options, report).await,
        Subject::Pods => pods::measure(options, report).await,
        Subject::Sleep => sleep::measure(options, report).await,
        Subject::Jobs => jobs::measure(options, report).await,
        Subject::Scale => scale::measure(options, report).await,
        Subject::Fidelity => limit::fidelity::measure(options, report).await,
        Subject::Limit => limit::measure(options, report).await,
        Subject::Failover => failover::measure(options, report).await,
        Subject::Proxy => proxy::measure(options, report).await,
        Subject::Dns => dns::measure(options, report).await,
        Subject::Ingress => ingress::measure(options, report).await,
        Subject::Policies => policies::measure(options, report).await,
        Subject::Images => images::measure(options, report),
        Subject::Backups => volumes::backups::measure(options, report).await,
        Subject::Moves => volumes::moves::measure(options, report).await,
        Subject::LocalDisk => volumes::local_disk::measure(options, report).await,
        Subject::Replicated => std::thread::scope(|scope| {
            // The harness of the guests has a runtime of its own.
            scope.spawn(|| volumes::replicated::measure(options, report)).join().expect("the guests work")
        }),
        Subject::Training => training::run(options).await,
        Subject::Kwok => kwok::measure(options, report).await,
        Subject::Endpoints => endpoints::measure(options, report).await,
    }
}
