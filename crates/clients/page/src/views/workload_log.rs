//! The logs of all pods of a workload as one, in the order of time, with a search.

use std::time::Duration;

use futures::TryStreamExt as _;
use futures::future::join_all;
use jiff::Timestamp;
use maud::{Markup, html};
use tokio::time::timeout;
use xebec_apimachinery::object::Object;
use xebec_client::call_error;
use xebec_ctl_core::Session;
use xebec_ctl_core::containers::request_logs;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_model::{container_status, pod};
use xebec_rpc::v1::LogsRequest;

use super::lanes::NamespaceObjects;
use super::widgets::{filter_box, passes_filter};
use crate::cluster_data::Loaded;
use crate::frame::{PageFrame, RECENT};

/// The most containers whose logs are read. Those of the newest pods come first.
const MAX_CONTAINERS: usize = 20;
/// What is read, and so searched, of each container.
const SEARCHED_LINES: u32 = 500;
const SEARCHED_BYTES: usize = 256 << 10;
const SHOWN_LINES: usize = 1000;
/// A node that does not answer must not hold up the logs of the others.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

struct LogLine {
    time: Timestamp,
    /// The index of its source.
    source: usize,
    text: String,
}

#[derive(Default)]
struct JoinedLog {
    /// `POD` or `POD/CONTAINER`.
    sources: Vec<String>,
    /// The oldest first.
    lines: Vec<LogLine>,
    /// What is missing, and why.
    notes: Vec<String>,
}

pub(super) fn view(frame: &PageFrame<'_>, workload: &Object) -> Loaded<Markup> {
    let objects = NamespaceObjects::load(frame, workload.namespace())?;
    let log = frame.poll(workload.uid(), RECENT, |session, _| {
        let requests = log_requests(objects.pods_of(workload));
        async move { Ok(JoinedLog::read(&session, requests).await) }
    })?;
    let matches =
        |line: &&LogLine| passes_filter(frame, || format!("{} {}", log.sources[line.source], line.text));
    let shown = Vec::from_iter(log.lines.iter().rev().filter(matches).take(SHOWN_LINES));
    Ok(html! {
        div.heading {
            small { "The last " (SEARCHED_LINES) " lines of each container" }
            (filter_box(frame, "Search lines and pods"))
        }
        div.console.log tabindex="0" role="log" { pre {
            @for line in shown.iter().rev() {
                // The first of the terminal's colours is grey, the second red, and the last white.
                span class={"source ink" (2 + line.source % 5)} { (log.sources[line.source]) } " " (line.text) "\n"
            }
            @if log.lines.is_empty() { i { "Nothing was printed yet.\n" } }
            @for note in &log.notes { i { (note) "\n" } }
        } }
    })
}

/// A request for each container that has run.
fn log_requests(mut pods: Vec<&Object>) -> Vec<LogsRequest> {
    pods.sort_by_key(|pod| std::cmp::Reverse(CREATION_TIMESTAMP.find(pod)));
    let requests = pods.into_iter().flat_map(|pod| {
        let started = pod::regular_container_statuses(pod)
            .filter(|it| !container_status::CONTAINER_ID.get(it).is_empty());
        started.map(|status| LogsRequest {
            namespace: pod.namespace().to_owned(),
            pod: pod.name().to_owned(),
            pod_uid: pod.uid().to_owned(),
            container: container_status::NAME.get(status).to_owned(),
            tail_lines: Some(SEARCHED_LINES),
            timestamps: true,
            ..LogsRequest::default()
        })
    });
    requests.collect()
}

impl JoinedLog {
    async fn read(session: &Session, mut requests: Vec<LogsRequest>) -> Self {
        let mut log = Self::default();
        if requests.len() > MAX_CONTAINERS {
            log.notes.push(format!("These are {MAX_CONTAINERS} of {} containers.", requests.len()));
            requests.truncate(MAX_CONTAINERS);
        }
        let has_one_container = requests.iter().all(|request| request.container == requests[0].container);
        let texts =
            join_all(requests.iter().map(|request| timeout(READ_TIMEOUT, read_tail(session, request)))).await;
        for (request, text) in requests.iter().zip(texts) {
            let source = if has_one_container {
                request.pod.clone()
            } else {
                format!("{}/{}", request.pod, request.container)
            };
            match text {
                Ok(Ok(text)) => log.add_lines(&text),
                Ok(Err(why)) => log.notes.push(format!("{source}: {why}")),
                Err(_) => log.notes.push(format!("{source}: its node does not answer")),
            }
            log.sources.push(source);
        }
        log.lines.sort_by_key(|line| line.time);
        log
    }

    /// Adds the lines of the next source. A line that has lost its beginning has no time, and is left out.
    fn add_lines(&mut self, text: &str) {
        let source = self.sources.len();
        self.lines.extend(text.lines().filter_map(|line| {
            let (time, text) = line.split_once(' ')?;
            Some(LogLine {
                time: time.parse().ok()?,
                source,
                text: anstream::adapter::strip_str(text).to_string(),
            })
        }));
    }
}

async fn read_tail(session: &Session, request: &LogsRequest) -> Result<String, String> {
    let mut chunks = request_logs(session, request).await.map_err(|error| error.message)?;
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.try_next().await.map_err(|status| call_error(&status).message)? {
        bytes.extend_from_slice(&chunk.data);
        bytes.drain(..bytes.len().saturating_sub(SEARCHED_BYTES));
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
