//! A server that sends the bytes that a test chooses for each request, and then closes the connection.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustls::pki_types::CertificateDer;
use rusty_s3::{Bucket, Credentials, UrlStyle};
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
};
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::TlsAcceptor;
use xebec_apimachinery::backoff::Backoff;

use crate::http::client_config;
use crate::s3::{RetryPolicy, S3Bucket};

/// As patient as the real one, with short waits.
pub(super) const QUICK: RetryPolicy = RetryPolicy {
    waits: Backoff::new(Duration::from_millis(1), Duration::from_millis(10)),
    ..RetryPolicy::PATIENT
};
/// After an answer that ends with this, the server sends nothing more and keeps the connection open.
pub(super) const STALL: &[u8] = b"<stall>";

/// Takes the number of a request, from 0, and its head.
type Script = dyn Fn(usize, &str) -> Vec<u8> + Send + Sync;

pub(super) struct ScriptedServer {
    pub(super) port: u16,
    heads: Arc<Mutex<Vec<String>>>,
    task: JoinHandle<()>,
}

impl ScriptedServer {
    pub(super) async fn start(script: impl Fn(usize, &str) -> Vec<u8> + Send + Sync + 'static) -> Self {
        Self::listen(Arc::new(script), None).await
    }

    /// Sends these answers in order, and repeats the last.
    pub(super) async fn with_answers(answers: Vec<Vec<u8>>) -> Self {
        Self::start(move |number, _| answers[number.min(answers.len() - 1)].clone()).await
    }

    pub(super) async fn listen(script: Arc<Script>, tls: Option<TlsAcceptor>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let heads = Arc::new(Mutex::new(Vec::new()));
        let recorded = heads.clone();
        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                let script = script.clone();
                let heads = recorded.clone();
                let tls = tls.clone();
                connections.spawn(async move {
                    match tls {
                        Some(tls) => serve(tls.accept(stream).await?, &*script, &heads).await,
                        None => serve(stream, &*script, &heads).await,
                    }
                });
            }
        });
        Self { port, heads, task }
    }

    pub(super) fn bucket(&self) -> S3Bucket {
        open_bucket(&format!("http://127.0.0.1:{}", self.port), Credentials::new("key", "secret"), Vec::new())
    }

    pub(super) fn heads(&self) -> Vec<String> {
        self.heads.lock().expect("not poisoned").clone()
    }

    /// The text of an error, without the port.
    pub(super) fn describe(&self, error: &anyhow::Error) -> String {
        format!("{error:#}").replace(&format!(":{}", self.port), ":PORT")
    }
}

impl Drop for ScriptedServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(super) fn open_bucket(
    url: &str,
    credentials: Credentials,
    roots: Vec<CertificateDer<'static>>,
) -> S3Bucket {
    let address =
        Bucket::new(url.parse().expect("a URL"), UrlStyle::Path, "hold", "us-east-1").expect("valid");
    S3Bucket::new(address, credentials, client_config(roots)).expect("a client").with_retries(QUICK)
}

async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    script: &Script,
    heads: &Mutex<Vec<String>>,
) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while stream.read_line(&mut head).await? > 2 {}
    let length = header(&head, "content-length").map_or(0, |length| length.parse().expect("a number"));
    stream.read_exact(&mut vec![0; length]).await?;
    let answer = {
        let mut heads = heads.lock().expect("not poisoned");
        heads.push(head.clone());
        script(heads.len() - 1, &head)
    };
    stream.write_all(answer.strip_suffix(STALL).unwrap_or(&answer)).await?;
    if answer.ends_with(STALL) {
        std::future::pending::<()>().await;
    }
    stream.shutdown().await
}

pub(super) fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

/// Each of the `headers` ends with a line break.
pub(super) fn answer(status: u16, headers: &str, body: impl AsRef<[u8]>) -> Vec<u8> {
    let body = body.as_ref();
    answer_without_length(status, &format!("{headers}content-length: {}\r\n", body.len()), body)
}

pub(super) fn answer_without_length(status: u16, headers: &str, body: impl AsRef<[u8]>) -> Vec<u8> {
    [format!("HTTP/1.1 {status} -\r\nconnection: close\r\n{headers}\r\n").as_bytes(), body.as_ref()].concat()
}

pub(super) fn refusal(status: u16, code: &str) -> Vec<u8> {
    answer(status, "", format!("<?xml version='1.0'?><Error><Code>{code}</Code></Error>"))
}

/// An answer without its last bytes.
pub(super) fn cut(mut answer: Vec<u8>, lost_bytes: usize) -> Vec<u8> {
    answer.truncate(answer.len() - lost_bytes);
    answer
}
