//! `top services` and `top ingresses`: the calls of the map, as text.

use anyhow::Result;
use clap::Args;
use xebec_apimachinery::time::human_duration;
use xebec_rpc::v1::TrafficRequest;
use xebec_traffic::{Caller, ConnectionKey, KEPT_SECONDS, TrafficReport, format_latency};

use crate::cli::durations;
use crate::output::Output;
use crate::session::Session;

#[derive(Args)]
pub(crate) struct TopTrafficArgs {
    /// Show only this one
    name: Option<String>,
    /// Include all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// How far to look back, up to 24h
    #[arg(long, value_name = "DURATION", value_parser = parse_seconds, default_value = "5m")]
    since: u32,
    /// Do not print column headers
    #[arg(long)]
    no_headers: bool,
}

/// Parses a time for which the nodes keep their counts.
pub(crate) fn parse_seconds(text: &str) -> Result<u32, String> {
    let seconds = u32::try_from(durations::parse(text)?.as_secs()).ok();
    seconds
        .filter(|seconds| (1..=KEPT_SECONDS).contains(seconds))
        .ok_or_else(|| "must be 1s to 24h".to_owned())
}

pub(super) async fn show_services(session: &Session, args: &TopTrafficArgs, out: &mut Output) -> Result<()> {
    let traffic = args.fetch(session, out).await?;
    let summaries =
        traffic.connection_summaries(args.since).filter(|summary| args.selects(&summary.key.service));
    let rows = summaries.map(|summary| {
        let ConnectionKey { namespace, service, port, protocol, caller, .. } = summary.key;
        let home = if args.all_namespaces { namespace } else { &session.namespace };
        vec![
            namespace.clone(),
            if namespace == home { service.clone() } else { format!("{service}.{namespace}") },
            format!("{port}/{}", protocol.name()),
            name_caller(caller, home),
            summary.rate.count.to_string(),
            summary.rate.to_string(),
            summary.failed.to_string(),
            summary.failure.unwrap_or("ok").to_owned(),
        ]
    });
    let headers = ["NAMESPACE", "SERVICE", "PORT", "CALLER", "CONNECTIONS", "RATE", "FAILED", "STATE"];
    args.print(&traffic, &headers, rows.collect(), out)
}

pub(super) async fn show_ingresses(session: &Session, args: &TopTrafficArgs, out: &mut Output) -> Result<()> {
    let traffic = args.fetch(session, out).await?;
    let summaries = traffic
        .request_summaries(args.since)
        .filter(|summary| args.selects(summary.key.route_kind_and_name().1));
    let rows = summaries.map(|summary| {
        let key = summary.key;
        vec![
            key.namespace.clone(),
            key.route.clone(),
            if key.service.is_empty() { "<none>".to_owned() } else { key.service.clone() },
            summary.rate.count.to_string(),
            summary.rate.to_string(),
            summary.failed.to_string(),
            format_latency(summary.tally.mean_seconds()),
            format_latency(summary.tally.longest_seconds.into()),
            summary.failure.unwrap_or_else(|| "ok".to_owned()),
        ]
    });
    let headers = ["NAMESPACE", "NAME", "SERVICE", "REQUESTS", "RATE", "FAILED", "MEAN", "LONGEST", "STATE"];
    args.print(&traffic, &headers, rows.collect(), out)
}

impl TopTrafficArgs {
    async fn fetch(&self, session: &Session, out: &mut Output) -> Result<TrafficReport> {
        let namespace = if self.all_namespaces { String::new() } else { session.namespace.clone() };
        let request = TrafficRequest { namespace, seconds: self.since, ..TrafficRequest::default() };
        let traffic = session.fetch_traffic(request).await?;
        for gap in traffic.describe_gaps() {
            out.note(format!("Warning: {gap}"))?;
        }
        Ok(traffic)
    }

    fn selects(&self, name: &str) -> bool {
        self.name.as_ref().is_none_or(|wanted| wanted == name)
    }

    /// The first column is the namespace.
    fn print(
        &self,
        traffic: &TrafficReport,
        headers: &[&str],
        mut rows: Vec<Vec<String>>,
        out: &mut Output,
    ) -> Result<()> {
        if rows.is_empty() {
            let window = human_duration(traffic.covered_seconds(self.since).into());
            return Ok(out.note(format!("No traffic was seen in the last {window}."))?);
        }
        let skipped = usize::from(!self.all_namespaces);
        rows.iter_mut().for_each(|row| drop(row.drain(..skipped)));
        Ok(out.table(if self.no_headers { &[] } else { &headers[skipped..] }, &rows)?)
    }
}

/// Names a workload as commands do: `deployment/web`, and with `.NAMESPACE` if it is not of `home`.
fn name_caller(caller: &Caller, home: &str) -> String {
    match caller {
        Caller::Workload(workload) => {
            let name = format!("{}/{}", workload.kind.to_lowercase(), workload.name);
            if workload.namespace == home { name } else { format!("{name}.{}", workload.namespace) }
        }
        Caller::Namespace(namespace) => format!("namespace/{namespace}"),
        Caller::UnknownPod => "<deleted>".to_owned(),
        Caller::Node => "<node>".to_owned(),
        Caller::Outside => "<outside>".to_owned(),
    }
}
