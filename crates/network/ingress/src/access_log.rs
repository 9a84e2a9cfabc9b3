//! The access log: one line per request on stdout.
//!
//! Requests append to a buffer, which one task writes several times a second, so that a request
//! costs no system call for its line. If stdout is blocked, lines are dropped and counted; requests
//! never wait.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use xebec_traffic::{IngressFault, RequestOutcome};

use crate::metrics::BackendMetrics;

/// How long to collect lines before writing them. A long write would hold up the requests on its core.
const FLUSH_INTERVAL: Duration = Duration::from_millis(20);
/// The maximum number of bytes that wait to be written.
const MAX_PENDING_BYTES: usize = 4 << 20;
/// The maximum number of bytes of a host or path in a line.
const MAX_PART_BYTES: usize = 1024;

/// The request part of a line.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestLine<'a> {
    pub(crate) client: &'a str,
    pub(crate) method: &'a str,
    pub(crate) scheme: &'a str,
    pub(crate) host: &'a str,
    pub(crate) path: &'a str,
    pub(crate) version: &'a str,
}

/// The log record of a running request. Its line is written on drop: at the end of the response, or
/// when the client disconnects.
pub(crate) struct AccessRecord {
    log: Arc<AccessLog>,
    line: String,
    started: Instant,
    status: u16,
    bytes: usize,
    endpoint: Option<SocketAddr>,
    reason: &'static str,
    fault: Option<IngressFault>,
    metrics: Option<Arc<BackendMetrics>>,
}

impl AccessRecord {
    pub(crate) fn new(log: &Arc<AccessLog>, request_line: &RequestLine<'_>) -> Self {
        let mut line = String::with_capacity(160);
        write_request_line(&mut line, request_line);
        let log = Arc::clone(log);
        let started = Instant::now();
        Self {
            log,
            line,
            started,
            status: RequestOutcome::ABANDONED,
            bytes: 0,
            endpoint: None,
            reason: "",
            fault: None,
            metrics: None,
        }
    }

    pub(crate) fn set_status(&mut self, status: u16) {
        self.status = status;
    }

    pub(crate) fn set_endpoint(&mut self, endpoint: SocketAddr) {
        self.endpoint = Some(endpoint);
    }

    /// Sets where the request counts when it ends.
    pub(crate) fn set_metrics(&mut self, metrics: Arc<BackendMetrics>) {
        self.metrics = Some(metrics);
    }

    /// Sets the words at the end of the line.
    pub(crate) fn set_reason(&mut self, reason: &'static str) {
        self.reason = reason;
    }

    /// Sets why the client gets no usable answer, for the counts and for the line.
    pub(crate) fn set_fault(&mut self, fault: IngressFault, reason: &'static str) {
        self.fault = Some(fault);
        self.set_reason(reason);
    }

    pub(crate) fn add_bytes(&mut self, bytes: usize) {
        self.bytes += bytes;
    }
}

impl Drop for AccessRecord {
    fn drop(&mut self) {
        let elapsed = self.started.elapsed();
        if let Some(metrics) = &self.metrics {
            metrics.record(RequestOutcome { status: self.status, fault: self.fault }, elapsed);
        }
        let line = &mut self.line;
        push_number(line, ' ', self.status);
        push_number(line, ' ', self.bytes);
        push_number(line, ' ', elapsed.as_secs());
        // The million keeps the leading zeros.
        line.extend([".", &itoa::Buffer::new().format(1_000_000 + elapsed.subsec_micros())[1..]]);
        push_endpoint(line, self.endpoint);
        if !self.reason.is_empty() {
            line.extend([" ", self.reason]);
        }
        line.push('\n');
        self.log.add(line);
    }
}

/// The lines that wait to be written.
#[derive(Debug, Default)]
pub(crate) struct AccessLog {
    lines: Mutex<PendingLines>,
    has_lines: Notify,
}

#[derive(Debug, Default)]
struct PendingLines {
    text: String,
    lost: u64,
}

impl AccessLog {
    fn add(&self, line: &str) {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        if lines.text.len() > MAX_PENDING_BYTES {
            lines.lost += 1;
            return;
        }
        let first = lines.text.is_empty();
        lines.text.push_str(line);
        drop(lines);
        if first {
            self.has_lines.notify_one();
        }
    }

    /// Writes lines until `stop`, then writes the rest.
    pub(crate) async fn run(&self, mut out: impl AsyncWrite + Unpin, stop: CancellationToken) {
        let wait = async || {
            self.has_lines.notified().await;
            tokio::time::sleep(FLUSH_INTERVAL).await;
        };
        loop {
            let is_running = stop.run_until_cancelled(wait()).await.is_some();
            let PendingLines { text, lost } =
                std::mem::take(&mut *self.lines.lock().unwrap_or_else(PoisonError::into_inner));
            if lost > 0 {
                tracing::warn!(lost, "dropped access log lines: stdout is blocked");
            }
            let written = async {
                out.write_all(text.as_bytes()).await?;
                out.flush().await
            };
            if let Err(error) = written.await {
                tracing::warn!(%error, "cannot write the access log");
            }
            if !is_running {
                return;
            }
        }
    }
}

/// Several times as fast as `write!`.
fn push_number(line: &mut String, separator: char, number: impl itoa::Integer) {
    line.push(separator);
    line.push_str(itoa::Buffer::new().format(number));
}

fn push_endpoint(line: &mut String, endpoint: Option<SocketAddr>) {
    match endpoint {
        Some(SocketAddr::V4(address)) => {
            for (separator, octet) in [' ', '.', '.', '.'].into_iter().zip(address.ip().octets()) {
                push_number(line, separator, octet);
            }
            push_number(line, ':', address.port());
        }
        Some(address) => line.extend([" ", &address.to_string()]),
        None => line.push_str(" -"),
    }
}

fn write_request_line(line: &mut String, request_line: &RequestLine<'_>) {
    let RequestLine { client, method, scheme, host, path, version } = *request_line;
    line.extend([client, " \"", method, " ", scheme, "://"]);
    write_escaped(line, host);
    write_escaped(line, path);
    line.extend([" ", version, "\""]);
}

/// Appends text from the client, escaped so that it cannot end the line or the quotes.
fn write_escaped(text: &mut String, part: &str) {
    let is_safe = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\\');
    if part.len() <= MAX_PART_BYTES && part.bytes().all(is_safe) {
        return text.push_str(part);
    }
    for byte in part.bytes().take(MAX_PART_BYTES) {
        match byte {
            b'"' | b'\\' => text.extend(['\\', char::from(byte)]),
            byte if byte.is_ascii_graphic() => text.push(char::from(byte)),
            byte => text.extend(std::ascii::escape_default(byte).map(char::from)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(log: &Arc<AccessLog>, host: &str, path: &str) -> AccessRecord {
        let client = "10.0.0.1";
        AccessRecord::new(
            log,
            &RequestLine { client, method: "GET", scheme: "https", host, path, version: "HTTP/1.1" },
        )
    }

    #[tokio::test(start_paused = true)]
    async fn lines_are_batched_and_all_are_written() {
        let log = Arc::new(AccessLog::default());
        let stop = CancellationToken::new();
        let mut out = Vec::new();
        let mut answered = record(&log, "a.com", "/x?y=\"1\"");
        answered.set_status(200);
        answered.add_bytes(12);
        answered.set_endpoint(SocketAddr::from(([10, 42, 0, 1], 80)));
        tokio::time::advance(Duration::from_micros(1500)).await;
        drop(answered);
        let later = async {
            tokio::time::sleep(2 * FLUSH_INTERVAL).await;
            record(&log, "", "").set_reason("no Host");
            stop.cancel();
        };
        tokio::join!(log.run(&mut out, stop.clone()), later);
        let lines = String::from_utf8(out).expect("text");
        expect_test::expect![[r#"
            10.0.0.1 "GET https://a.com/x?y=\"1\" HTTP/1.1" 200 12 0.001500 10.42.0.1:80
            10.0.0.1 "GET https:// HTTP/1.1" 499 0 0.000000 - no Host
        "#]]
        .assert_eq(&lines);
    }

    #[tokio::test]
    async fn clients_cannot_inject_lines_and_the_buffer_is_bounded() {
        let log = Arc::new(AccessLog::default());
        let stop = CancellationToken::new();
        let mut out = Vec::new();
        drop(record(&log, "a\nb\u{e9}", &"/".repeat(100_000)));
        stop.cancel();
        log.run(&mut out, stop.clone()).await;
        let lines = String::from_utf8(out).expect("text");
        assert!(
            lines.lines().count() == 1
                && lines.contains("a\\nb\\xc3\\xa9/")
                && lines.len() < 2 * MAX_PART_BYTES
        );
        let path = "/".repeat(MAX_PART_BYTES);
        (0..10_000).for_each(|_| drop(record(&log, "a", &path)));
        let waiting = log.lines.lock().expect("lock is not poisoned");
        assert!(waiting.lost > 0 && waiting.text.len() < MAX_PENDING_BYTES + 2 * MAX_PART_BYTES);
    }
}
