//! The log or the terminal that a view shows. The terminal is emulated here, so a container's bytes reach the browser
//! only as text in cells.

use std::collections::VecDeque;
use std::num::NonZeroU16;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use serde::Deserialize;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tonic::{Status, Streaming};
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, call_error};
use xebec_ctl_core::Session;
use xebec_ctl_core::containers::{ProcessInput, default_container, exec, request_logs, to_request};
use xebec_model::pod;
use xebec_rpc::v1::{ExecRequest, LogsRequest, LogsResponse, TerminalSize, exec_request, exec_response};

use super::route::Route;

const KEPT_LINES: u32 = 1000;
const KEPT_LOG_BYTES: usize = 256 << 10;
const REOPEN_PAUSE: Duration = Duration::from_secs(3);
const INPUT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum TerminalInput {
    Keys(String),
    Size {
        rows: u16,
        columns: u16,
    },
    /// Scrolls back by this many lines, or forward if it is negative.
    Scroll(isize),
}

enum PodOutput {
    /// A log begins, or begins anew.
    Opened,
    Bytes(Bytes),
    Ended(String),
}

#[derive(Default)]
pub(super) struct PodStream {
    output: Option<BoxStream<'static, PodOutput>>,
    input: Option<mpsc::Sender<ExecRequest>>,
    pub(super) terminal: Option<Box<vt100::Parser>>,
    /// The last [`KEPT_LOG_BYTES`] of the log.
    pub(super) log: VecDeque<u8>,
    /// The log was opened again. The old text stays until new text arrives, so that the view does not flicker.
    is_log_outdated: bool,
    /// Why the stream has ended, once it has.
    pub(super) end: Option<String>,
}

impl PodStream {
    /// Follows a container's log. It opens the log again whenever it ends, because the container may start or restart.
    pub(super) fn follow_log(session: &Session, route: &Route) -> Self {
        let session = session.clone();
        let route = route.clone();
        let pauses = stream::iter([Duration::ZERO]).chain(stream::repeat(REOPEN_PAUSE));
        let attempts = pauses.then(move |pause| {
            let session = session.clone();
            let route = route.clone();
            async move {
                sleep(pause).await;
                match open_log(&session, &route).await {
                    Ok(chunks) => stream::iter([PodOutput::Opened])
                        .chain(until_end(chunks.map_ok(|it| it.data)))
                        .boxed(),
                    Err(error) => stream::iter([PodOutput::Ended(error.message)]).boxed(),
                }
            }
        });
        Self { output: Some(attempts.flatten().boxed()), ..Self::default() }
    }

    pub(super) async fn open_terminal(
        session: &Session,
        pod: &Object,
        container: &str,
        command: &str,
    ) -> Result<Self> {
        let words: Vec<String> = command.split_whitespace().map(str::to_owned).collect();
        ensure!(!words.is_empty(), "name a command, such as sh");
        let start = exec_request::Start {
            namespace: pod.namespace().to_owned(),
            pod: pod.name().to_owned(),
            pod_uid: pod.uid().to_owned(),
            container: chosen_container(pod, container).to_owned(),
            command: words,
            stdin: true,
            tty: true,
            // The browser sends the size once it has drawn the terminal.
            size: None,
        };
        let (input, responses) = exec(session, start).await?;
        let output = responses.map_ok(|response| match response.message {
            Some(exec_response::Message::Stdout(bytes) | exec_response::Message::Stderr(bytes)) => bytes,
            Some(exec_response::Message::ExitCode(code)) => format!("\r\n[exit code {code}]").into(),
            None => Bytes::new(),
        });
        let terminal = Some(Box::new(vt100::Parser::new(cells(24), cells(80), KEPT_LINES as usize)));
        Ok(Self { output: Some(until_end(output).boxed()), input: Some(input), terminal, ..Self::default() })
    }

    /// Takes in the next output. Waits forever without a stream, and is cancel-safe.
    pub(super) async fn advance(&mut self) {
        let Some(output) = &mut self.output else { return std::future::pending().await };
        match (output.next().await, &mut self.terminal) {
            (Some(PodOutput::Opened), _) => self.is_log_outdated = true,
            (Some(PodOutput::Bytes(bytes)), Some(terminal)) => terminal.process(&bytes),
            (Some(PodOutput::Bytes(bytes)), None) => {
                if std::mem::take(&mut self.is_log_outdated) {
                    self.log = VecDeque::new();
                    self.end = None;
                }
                self.log.extend(bytes);
                self.log.drain(..self.log.len().saturating_sub(KEPT_LOG_BYTES));
            }
            (Some(PodOutput::Ended(why)), _) => {
                self.end = Some(why);
                self.input = None;
            }
            (None, _) => self.output = None,
        }
    }

    pub(super) async fn send(&mut self, input: TerminalInput) -> Result<()> {
        let (Some(terminal), Some(sender)) = (&mut self.terminal, &self.input) else { return Ok(()) };
        let screen = terminal.screen_mut();
        let message = match input {
            TerminalInput::Keys(keys) => {
                screen.set_scrollback(0);
                ProcessInput::Stdin(keys.into())
            }
            TerminalInput::Size { rows, columns } => {
                let rows = cells(rows);
                let columns = cells(columns);
                screen.set_size(rows, columns);
                ProcessInput::Resize(TerminalSize { rows: rows.get().into(), columns: columns.get().into() })
            }
            TerminalInput::Scroll(lines) => {
                screen.set_scrollback(screen.scrollback().saturating_add_signed(lines));
                return Ok(());
            }
        };
        let sent = sender.send_timeout(to_request(message), INPUT_TIMEOUT).await;
        sent.ok().context("the process reads no input")
    }
}

async fn open_log(session: &Session, route: &Route) -> Result<Streaming<LogsResponse>, ApiError> {
    let pod = session.client.get(pod::KIND, route.get("ns"), route.get("name")).await?;
    let previous = !route.get("previous").is_empty();
    let request = LogsRequest {
        namespace: pod.namespace().to_owned(),
        pod: pod.name().to_owned(),
        container: chosen_container(&pod, route.get("container")).to_owned(),
        follow: !previous,
        previous,
        tail_lines: Some(KEPT_LINES),
        ..LogsRequest::default()
    };
    request_logs(session, &request).await
}

fn until_end(chunks: impl Stream<Item = Result<Bytes, Status>> + Unpin) -> impl Stream<Item = PodOutput> {
    stream::unfold(Some(chunks), |mut chunks| async move {
        Some(match chunks.as_mut()?.next().await {
            Some(Ok(bytes)) => (PodOutput::Bytes(bytes), chunks),
            Some(Err(status)) => (PodOutput::Ended(call_error(&status).message), None),
            None => (PodOutput::Ended("The process has ended.".to_owned()), None),
        })
    })
}

/// Limits a height or a width from the browser to what the emulated screen may have.
fn cells(wanted: u16) -> NonZeroU16 {
    NonZeroU16::new(wanted.clamp(5, 400)).expect("at least 5")
}

pub(super) fn chosen_container<'a>(pod: &'a Object, wanted: &'a str) -> &'a str {
    if wanted.is_empty() { default_container(pod) } else { wanted }
}
