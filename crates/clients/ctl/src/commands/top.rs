//! `top`: shows the current CPU and memory usage of nodes and pods, and the traffic of Services and Ingresses.

pub(super) mod traffic;

use anyhow::{Result, bail};
use clap::{Args, Subcommand, ValueEnum};
use xebec_model::node;
use xebec_model::resources::Resources;
use xebec_rpc::v1::metrics_client::MetricsClient;
use xebec_rpc::v1::{NodeMetricsRequest, PodMetricsRequest, Usage};

use self::traffic::TopTrafficArgs;
use crate::output::Output;
use crate::session::Session;

const MIB: u64 = 1 << 20;

#[derive(Subcommand)]
pub(crate) enum TopCommand {
    /// Show the usage of nodes, also as a percentage of their allocatable resources
    #[command(visible_aliases = ["node", "no"])]
    Nodes(TopNodesArgs),
    /// Show the usage of pods
    #[command(visible_aliases = ["pod", "po"])]
    Pods(TopPodsArgs),
    /// Show who connects to Services, how often, and what fails
    #[command(visible_aliases = ["service", "svc"])]
    Services(TopTrafficArgs),
    /// Show the requests, errors and latency of Ingresses and routes
    #[command(visible_aliases = ["ingress", "ing"])]
    Ingresses(TopTrafficArgs),
}

/// The sort column, in descending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum SortBy {
    Cpu,
    Memory,
}

#[derive(Args)]
pub(crate) struct TopNodesArgs {
    /// Show only this node
    pub(crate) name: Option<String>,
    /// Sort by this resource, highest usage first
    #[arg(long, value_enum)]
    pub(crate) sort_by: Option<SortBy>,
    /// Do not print column headers
    #[arg(long)]
    pub(crate) no_headers: bool,
}

#[derive(Args)]
pub(crate) struct TopPodsArgs {
    /// Show only this pod
    pub(crate) name: Option<String>,
    /// Include all namespaces
    #[arg(short = 'A', long)]
    pub(crate) all_namespaces: bool,
    /// Show each container separately
    #[arg(long)]
    pub(crate) containers: bool,
    /// Select pods by label, such as app=web
    #[arg(short = 'l', long, default_value = "")]
    pub(crate) selector: String,
    /// Sort by this resource, highest usage first
    #[arg(long, value_enum)]
    pub(crate) sort_by: Option<SortBy>,
    /// Do not print column headers
    #[arg(long)]
    pub(crate) no_headers: bool,
}

/// Runs a `top` subcommand.
pub(crate) async fn run(session: &Session, command: &TopCommand, out: &mut Output) -> Result<()> {
    match command {
        TopCommand::Nodes(args) => show_nodes(session, args, out).await,
        TopCommand::Pods(args) => show_pods(session, args, out).await,
        TopCommand::Services(args) => traffic::show_services(session, args, out).await,
        TopCommand::Ingresses(args) => traffic::show_ingresses(session, args, out).await,
    }
}

/// A table row with the usage that it is sorted by.
struct UsageRow {
    cells: Vec<String>,
    usage: Usage,
}

fn print_rows(mut rows: Vec<UsageRow>, by: Option<SortBy>, headers: &[&str], out: &mut Output) -> Result<()> {
    match by {
        Some(SortBy::Cpu) => rows.sort_by_key(|row| std::cmp::Reverse(row.usage.cpu_nanocores)),
        Some(SortBy::Memory) => rows.sort_by_key(|row| std::cmp::Reverse(row.usage.memory_working_set_bytes)),
        None => {}
    }
    let rows: Vec<Vec<String>> = rows.into_iter().map(|row| row.cells).collect();
    out.table(headers, &rows)?;
    Ok(())
}

/// Converts to millicores, rounded up, so that a small usage is not shown as 0.
fn millicores(usage: &Usage) -> u64 {
    usage.cpu_nanocores.div_ceil(1_000_000)
}

async fn show_nodes(session: &Session, args: &TopNodesArgs, out: &mut Output) -> Result<()> {
    let name = args.name.clone().unwrap_or_default();
    let response = session.client.call_service(true, |channel| {
        let request = NodeMetricsRequest { name: name.clone() };
        async move { Ok(MetricsClient::new(channel).nodes(request).await?.into_inner()) }
    });
    let measured = response.await?.nodes;
    let known = session.list(node::KIND, "").await?;
    let mut rows = Vec::new();
    for node in measured {
        let Some(usage) = node.usage else {
            out.note(format!("Warning: {}", node.error))?;
            let cells = [&node.name, "<unknown>", "<unknown>", "<unknown>", "<unknown>"].map(str::to_owned);
            rows.push(UsageRow { cells: cells.to_vec(), usage: Usage::default() });
            continue;
        };
        let allocatable = known
            .iter()
            .find(|known| known.name() == node.name)
            .map(|node| node::status::ALLOCATABLE.get(node));
        let allocatable = allocatable.map(Resources::from_quantities).unwrap_or_default();
        let share = |used: u64, total: i128| {
            if total > 0 { format!("{}%", i128::from(used) * 100 / total) } else { "<unknown>".to_owned() }
        };
        let cpu = millicores(&usage);
        let memory = usage.memory_working_set_bytes;
        let cells = vec![
            node.name,
            format!("{cpu}m"),
            share(cpu, allocatable.cpu_millis),
            format!("{}Mi", memory / MIB),
            share(memory, allocatable.memory_bytes),
        ];
        rows.push(UsageRow { cells, usage });
    }
    let headers = ["NAME", "CPU(cores)", "CPU(%)", "MEMORY(bytes)", "MEMORY(%)"];
    print_rows(rows, args.sort_by, if args.no_headers { &[] } else { &headers }, out)
}

async fn show_pods(session: &Session, args: &TopPodsArgs, out: &mut Output) -> Result<()> {
    let request = PodMetricsRequest {
        namespace: if args.all_namespaces { String::new() } else { session.namespace.clone() },
        name: args.name.clone().unwrap_or_default(),
        label_selector: args.selector.clone(),
    };
    let response = session.client.call_service(true, |channel| {
        let request = request.clone();
        async move { Ok(MetricsClient::new(channel).pods(request).await?.into_inner()) }
    });
    let response = response.await?;
    for error in &response.errors {
        out.note(format!("Warning: {error}"))?;
    }
    if response.pods.is_empty() {
        if args.name.is_some() {
            bail!("metrics not available yet: the pod is not running");
        }
        return Ok(out.note("No resources found")?);
    }
    let mut rows = Vec::new();
    for pod in response.pods {
        let namespace = if args.all_namespaces { vec![pod.namespace.clone()] } else { Vec::new() };
        let usage_row = |container: Option<&str>, usage: Usage| {
            let names = std::iter::once(pod.name.clone()).chain(container.map(str::to_owned));
            let amounts =
                [format!("{}m", millicores(&usage)), format!("{}Mi", usage.memory_working_set_bytes / MIB)];
            UsageRow { cells: namespace.iter().cloned().chain(names).chain(amounts).collect(), usage }
        };
        if args.containers {
            rows.extend(
                pod.containers.iter().map(|it| usage_row(Some(&it.name), it.usage.unwrap_or_default())),
            );
        } else {
            rows.push(usage_row(None, total_usage(pod.containers.iter().filter_map(|it| it.usage))));
        }
    }
    let mut headers = if args.all_namespaces { vec!["NAMESPACE"] } else { Vec::new() };
    headers.extend(if args.containers { &["POD", "NAME"][..] } else { &["NAME"] });
    headers.extend(["CPU(cores)", "MEMORY(bytes)"]);
    print_rows(rows, args.sort_by, if args.no_headers { &[] } else { &headers }, out)
}

fn total_usage(usages: impl Iterator<Item = Usage>) -> Usage {
    usages.fold(Usage::default(), |sum, usage| Usage {
        cpu_nanocores: sum.cpu_nanocores.saturating_add(usage.cpu_nanocores),
        memory_working_set_bytes: sum.memory_working_set_bytes.saturating_add(usage.memory_working_set_bytes),
    })
}
