//! Downloads from local test servers.

use std::process::Command;
use std::sync::{Arc, Mutex};

use rcgen::{CertificateParams, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;
use xebec_tests::closed_port::ClosedPort;
use xebec_web_client::http::client_config;

use super::*;

const FILE: &str = "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\na: 1\n";

/// Sends the prepared responses in order, repeats the last one, and records the requests.
struct WebServer {
    port: u16,
    requests: Arc<Mutex<Vec<String>>>,
    task: JoinHandle<()>,
}

impl Drop for WebServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl WebServer {
    async fn start(responses: &[&str], tls: Option<TlsAcceptor>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let port = listener.local_addr().expect("listener is bound").port();
        let responses: Vec<String> =
            responses.iter().map(|answer| answer.replace("PORT", &port.to_string())).collect();
        let requests = Arc::new(Mutex::new(Vec::new()));
        let recorded = Arc::clone(&requests);
        let task = tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.expect("client connects");
                let number = recorded.lock().expect("lock is not poisoned").len();
                let answer = responses[number.min(responses.len() - 1)].clone();
                let request = match &tls {
                    None => serve(stream, &answer).await,
                    Some(tls) => match tls.accept(stream).await {
                        Ok(stream) => serve(stream, &answer).await,
                        Err(_) => continue,
                    },
                };
                recorded.lock().expect("lock is not poisoned").push(request);
            }
        });
        Self { port, requests, task }
    }

    fn address(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.port)
    }

    fn requests(&self) -> Vec<String> {
        self.requests.lock().expect("lock is not poisoned").clone()
    }
}

/// Answers one request. Without an answer, waits until the client disconnects.
async fn serve(mut stream: impl AsyncRead + AsyncWrite + Unpin, answer: &str) -> String {
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\n") {
        request.push(stream.read_u8().await.expect("request arrives"));
    }
    if answer.is_empty() {
        let _ = stream.read_u8().await;
    }
    let _ = stream.write_all(answer.as_bytes()).await;
    let _ = stream.shutdown().await;
    String::from_utf8(request).expect("valid UTF-8")
}

fn downloader() -> Downloader {
    Downloader { retry_delay: Duration::ZERO, ..Downloader::default() }
}

async fn fetch(address: &str) -> String {
    match downloader().fetch(address).await {
        Ok(bytes) => String::from_utf8(bytes).expect("valid UTF-8"),
        Err(error) => format!("{error:#}"),
    }
}

#[tokio::test]
async fn requests_path_query_and_credentials_of_the_url() {
    let server = WebServer::start(&[FILE], None).await;
    let address = server.address("/a%20b/web.yaml?v=1#part").replace("//", "//me:p%40ss@");
    assert_eq!(fetch(&address).await, "a: 1\n");
    let request = server.requests().remove(0);
    let lines: Vec<&str> = request.lines().collect();
    assert_eq!(lines[0], "GET /a%20b/web.yaml?v=1 HTTP/1.1");
    assert!(lines.contains(&format!("host: 127.0.0.1:{}", server.port).as_str()), "{request}");
    // me:p@ss
    assert!(lines.contains(&"authorization: Basic bWU6cEBzcw=="), "{request}");
}

#[tokio::test]
async fn follows_a_limited_number_of_redirects() {
    let moved = "HTTP/1.1 302 Found\r\nlocation: ../other/web.yaml\r\ncontent-length: 0\r\n\r\n";
    let server = WebServer::start(&[moved, FILE], None).await;
    assert_eq!(fetch(&server.address("/a/b/web.yaml")).await, "a: 1\n");
    assert!(server.requests()[1].starts_with("GET /a/other/web.yaml "), "{:?}", server.requests());
    let looping = WebServer::start(&[moved], None).await;
    let message = "the server redirects more than 10 times: check the URL";
    assert_eq!(fetch(&looping.address("/a")).await, message);
    let file = "HTTP/1.1 301 Moved\r\nlocation: file:///etc/passwd\r\ncontent-length: 0\r\n\r\n";
    let to_local_file = WebServer::start(&[file], None).await;
    let message = "the server redirects to \"file:///etc/passwd\", which is not an HTTP or HTTPS URL";
    assert_eq!(fetch(&to_local_file.address("/")).await, message);
}

#[tokio::test]
async fn retries_only_server_errors() {
    let busy = "HTTP/1.1 503 Busy\r\ncontent-length: 0\r\n\r\n";
    let missing = "HTTP/1.1 404 No\r\ncontent-length: 0\r\n\r\n";
    let server = WebServer::start(&[busy, busy, FILE], None).await;
    assert_eq!(fetch(&server.address("/")).await, "a: 1\n");
    let server = WebServer::start(&[busy], None).await;
    let message = "the server returned 503 Service Unavailable: try again later";
    assert_eq!(
        (fetch(&server.address("/")).await.as_str(), server.requests().len()),
        (message, MAX_ATTEMPTS)
    );
    let server = WebServer::start(&[missing], None).await;
    let message = "the server returned 404 Not Found: check the URL";
    assert_eq!((fetch(&server.address("/")).await.as_str(), server.requests().len()), (message, 1));
    let closed = ClosedPort::bind();
    let closed_port = closed.address();
    let message = fetch(&format!("http://{closed_port}/")).await;
    assert!(
        message.starts_with(&format!("cannot connect to 127.0.0.1 port {}: ", closed_port.port())),
        "{message}"
    );
}

#[tokio::test]
async fn rejects_large_files_and_silent_servers() {
    let server = WebServer::start(&[FILE], None).await;
    let error = Downloader { max_bytes: 4, ..downloader() }.fetch(&server.address("/")).await;
    let message = "the file is larger than 4 bytes: download it and pass its path to -f";
    assert_eq!(error.expect_err("file is too large").to_string(), message);
    let server = WebServer::start(&[""], None).await;
    let error = Downloader { idle_timeout: Duration::from_millis(1), ..downloader() }
        .fetch(&server.address("/"))
        .await;
    assert!(error.is_err());
    let short = WebServer::start(&["HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\na: 1\n"], None).await;
    let message = fetch(&short.address("/")).await;
    assert!(message.starts_with("the download was interrupted: "), "{message}");
}

#[tokio::test]
async fn retries_a_broken_connection_but_not_a_silent_server() {
    let interrupted = "the download was interrupted: error reading a body from connection: end of file \
                       before message length reached";
    for (answer, message) in [
        ("HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\na: 1\n", interrupted),
        ("HTTP/1.1 200", "connection closed before message completed"),
    ] {
        let server = WebServer::start(&[answer], None).await;
        assert_eq!(
            (fetch(&server.address("/")).await.as_str(), server.requests().len()),
            (message, MAX_ATTEMPTS)
        );
    }
    let server = WebServer::start(&["", FILE], None).await;
    let mut impatient = Downloader { idle_timeout: Duration::from_secs(1), ..downloader() };
    let error = impatient.fetch(&server.address("/")).await.expect_err("server is silent");
    assert_eq!(error.to_string(), "the server sent no data for 1 s");
}

/// The environment belongs to the whole process, so this test runs itself as a child with a proxy.
#[tokio::test]
async fn uses_the_proxy_of_the_environment_except_for_loopback() {
    const PORT_VARIABLE: &str = "XCTL_TEST_PROXY_PORT";
    // Both addresses lead to the test's server, but only the second one is a loopback address.
    if let Ok(port) = std::env::var(PORT_VARIABLE) {
        for host in ["0.0.0.0", "127.0.0.1"] {
            assert_eq!(fetch(&format!("http://{host}:{port}/a")).await, "a: 1\n");
        }
        return;
    }
    let server = WebServer::start(&[FILE], None).await;
    let mut child = Command::new(std::env::current_exe().expect("the test has a path"));
    child.arg("uses_the_proxy_of_the_environment_except_for_loopback").env_clear();
    child.env("HTTP_PROXY", server.address("")).env(PORT_VARIABLE, server.port.to_string());
    let output = tokio::task::spawn_blocking(move || child.output()).await.expect("task ends");
    assert!(output.as_ref().is_ok_and(|output| output.status.success()), "{output:?}");
    let requests = server.requests();
    let targets: Vec<&str> = requests.iter().filter_map(|request| request.split(' ').nth(1)).collect();
    assert_eq!(targets, [&format!("http://0.0.0.0:{}/a", server.port), "/a"]);
}

#[tokio::test]
async fn verifies_the_servers_certificate() {
    let key = KeyPair::generate().expect("key is generated");
    let certificate = CertificateParams::new(vec!["localhost".to_owned()]).expect("valid name");
    let certificate = certificate.self_signed(&key).expect("certificate is signed").der().clone();
    let config = ServerConfig::builder_with_provider(xebec_transport::tls::provider());
    let config =
        config.with_safe_default_protocol_versions().expect("supported TLS versions").with_no_client_auth();
    let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.serialize_der()));
    let config = config.with_single_cert(vec![certificate.clone()], key).expect("valid certificate");
    let server = WebServer::start(&[FILE], Some(TlsAcceptor::from(Arc::new(config)))).await;
    let address = format!("https://localhost:{}/web.yaml", server.port);

    let mut trusting = Downloader { tls: Some(client_config(vec![certificate])), ..downloader() };
    assert_eq!(trusting.fetch(&address).await.expect("download succeeds"), b"a: 1\n");

    let no_roots = client_config(Vec::new());
    let error =
        Downloader { tls: Some(no_roots), ..downloader() }.fetch(&address).await.expect_err("not trusted");
    let message = "localhost did not present a certificate that this machine trusts";
    assert_eq!(error.to_string(), message);
}
