//! `logs`: prints the logs of a pod, or of all pods of a selector or a workload.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use xebec_apimachinery::object::Object;
use xebec_client::ApiError;
use xebec_ctl_core::containers::request_logs;
use xebec_model::{container, pod};
use xebec_rpc::v1::LogsRequest;
use xebec_transport::error::from_status;

use crate::cli::durations;
use crate::output::{Output, error_hints};
use crate::selection::pod_lookup;
use crate::session::Session;

/// Default maximum number of containers that are read at the same time.
const MAX_STREAMS: usize = 20;
/// Default number of lines for each pod if a selector is used.
const SELECTOR_TAIL_LINES: i64 = 10;

/// Arguments of `logs`.
#[derive(Args)]
pub(crate) struct LogsArgs {
    /// POD or TYPE/NAME, such as deployment/web
    #[arg(required_unless_present = "selector")]
    pub(crate) name: Option<String>,
    /// The container's name; the same as -c
    #[arg(value_name = "CONTAINER", conflicts_with_all = ["container", "all_containers"])]
    pub(crate) container_name: Option<String>,
    /// Select pods by label, such as app=web
    #[arg(short = 'l', long, conflicts_with = "name")]
    pub(crate) selector: Option<String>,
    /// Print the logs of all pods of TYPE/NAME; implies --prefix
    #[arg(long, conflicts_with = "selector")]
    pub(crate) all_pods: bool,
    /// Stream new lines as they are written
    #[arg(short, long)]
    pub(crate) follow: bool,
    /// The container's name (default: the first container)
    #[arg(short, long, default_value = "")]
    pub(crate) container: String,
    /// Print the logs of all containers, including init containers
    #[arg(long, conflicts_with = "container")]
    pub(crate) all_containers: bool,
    /// Print the log of the container's previous run
    #[arg(short, long)]
    pub(crate) previous: bool,
    /// The number of most recent lines to print; -1 for all
    #[arg(long, allow_hyphen_values = true)]
    pub(crate) tail: Option<i64>,
    /// Print only lines newer than this duration, such as 10m
    #[arg(long, value_parser = durations::parse)]
    pub(crate) since: Option<Duration>,
    /// Print only lines since this time, such as 2026-01-31T12:00:00Z
    #[arg(long, conflicts_with = "since")]
    pub(crate) since_time: Option<String>,
    /// Maximum number of bytes for each container
    #[arg(long)]
    pub(crate) limit_bytes: Option<u64>,
    /// Prefix each line with its timestamp
    #[arg(long)]
    pub(crate) timestamps: bool,
    /// Prefix each line with its pod and container
    #[arg(long)]
    pub(crate) prefix: bool,
    /// Continue if a log cannot be read
    #[arg(long)]
    pub(crate) ignore_errors: bool,
    /// Maximum number of logs to read concurrently
    #[arg(long, value_name = "NUMBER", default_value_t = MAX_STREAMS)]
    pub(crate) max_log_requests: usize,
}

/// Lines of a log, with their prefixes.
type LogChunk = Result<Vec<u8>, ApiError>;

/// Prints the logs.
pub(crate) async fn run(session: &Session, args: &LogsArgs, out: &mut Output) -> Result<()> {
    let pods = select_pods(session, args, out).await?;
    let mut targets = Vec::new();
    for pod in &pods {
        targets.extend(select_containers(args, pod, out)?);
    }
    let limit = args.max_log_requests;
    if targets.len() > limit {
        bail!(
            "{} containers exceed the limit of {limit}: narrow the selector, or raise --max-log-requests",
            targets.len()
        );
    }
    let mut streams = Vec::new();
    for (pod, container) in targets {
        match open_stream(session, args, pod, &container)
            .await
            .with_context(|| format!("logs of {}", pod.name()))
        {
            Ok(stream) => streams.push(stream),
            Err(error) if args.ignore_errors => out.error(&error_hints::format_error(&error)),
            Err(error) => return Err(error),
        }
    }
    let mut chunks = if args.follow {
        stream::select_all(streams).boxed()
    } else {
        stream::iter(streams).flatten().boxed()
    };
    while let Some(chunk) = chunks.next().await {
        let lines =
            chunk.context("the log stream was interrupted: run the command again with --since 10s")?;
        out.write_bytes(&lines)?;
    }
    Ok(())
}

async fn select_pods(session: &Session, args: &LogsArgs, out: &mut Output) -> Result<Vec<Object>> {
    let Some(name) = &args.name else {
        return pod_lookup::list_selected_pods(session, args.selector.clone().unwrap_or_default()).await;
    };
    let mut pods = pod_lookup::find_pods(session, name).await?;
    if !args.all_pods && pods.len() > 1 {
        out.note(format!("Found {} pods, using pod/{}", pods.len(), pods[0].name()))?;
        pods.truncate(1);
    }
    Ok(pods)
}

/// The pod and the name of each container to read.
fn select_containers<'a>(
    args: &LogsArgs,
    pod: &'a Object,
    out: &mut Output,
) -> Result<Vec<(&'a Object, String)>> {
    if args.all_containers {
        let names = pod::all_containers(pod).map(|container| container::NAME.get(container));
        return Ok(names.map(|name| (pod, name.to_owned())).collect());
    }
    let requested = args.container_name.as_deref().unwrap_or(&args.container);
    Ok(vec![(pod, pod_lookup::select_container(pod, requested, out)?)])
}

async fn open_stream(
    session: &Session,
    args: &LogsArgs,
    pod: &Object,
    container: &str,
) -> Result<BoxStream<'static, LogChunk>, ApiError> {
    let has_selector = args.selector.is_some();
    let tail =
        args.tail.or(has_selector.then_some(SELECTOR_TAIL_LINES)).and_then(|lines| u32::try_from(lines).ok());
    let seconds = args.since.map(|since| u32::try_from(since.as_secs().max(1)).unwrap_or(u32::MAX));
    let request = LogsRequest {
        namespace: session.namespace.clone(),
        pod: pod.name().to_owned(),
        container: container.to_owned(),
        follow: args.follow,
        previous: args.previous,
        tail_lines: tail,
        since_seconds: seconds,
        timestamps: args.timestamps,
        limit_bytes: args.limit_bytes,
        since_time: args.since_time.clone().unwrap_or_default(),
        pod_uid: pod.uid().to_owned(),
    };
    let response = request_logs(session, &request).await?;
    let prefix = if args.prefix || args.all_pods {
        format!("[pod/{}/{container}] ", pod.name())
    } else {
        String::new()
    };
    Ok(response
        .map(move |chunk| {
            let chunk = chunk.map_err(|status| from_status(&status))?;
            Ok(prefix_lines(&prefix, &chunk.data))
        })
        .boxed())
}

/// Adds the prefix to each line. Chunks end at line ends.
fn prefix_lines(prefix: &str, data: &[u8]) -> Vec<u8> {
    if prefix.is_empty() {
        return data.to_vec();
    }
    let lines = data.split_inclusive(|byte| *byte == b'\n');
    lines.flat_map(|line| [prefix.as_bytes(), line].concat()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_every_line() {
        assert_eq!(prefix_lines("[p] ", b"a\nb\n"), b"[p] a\n[p] b\n");
        assert_eq!(prefix_lines("", b"a"), b"a");
    }
}
