//! Tests each kind of probe against real servers on loopback.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use xebec_json::{Value, json};
use xebec_model::{Container, Probe, probe};
use xebec_runtime::fake::{Behavior, FakeRuntime};
use xebec_runtime::{ContainerSpec, Runtime, SandboxSpec};

use super::ProbeTarget;
use super::attempt::try_once;
use crate::pod::model::WorkerMessage;

fn target(runtime: Arc<FakeRuntime>) -> ProbeTarget {
    let ip = Some(IpAddr::V4(Ipv4Addr::LOCALHOST));
    ProbeTarget { runtime, pod_uid: "u1".into(), run: "web.0".into(), ip, counters: Arc::default() }
}

async fn probe(probe: Value) -> Result<(), String> {
    let mut probe = Probe::from(probe);
    // The default of one second is too short for a busy machine.
    probe::TIMEOUT_SECONDS.set_default(&mut probe, 30);
    try_once(&target(Arc::new(FakeRuntime::new())), &Container::default(), &probe)
        .await
        .map(drop)
        .map_err(|error| error.to_string())
}

/// Answers each connection by its request line: `/ok` and `/named` with success, others with 500.
async fn http_server(tls: Option<tokio_rustls::TlsAcceptor>) -> (u16, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a port");
    let port = listener.local_addr().expect("an address").port();
    let task = tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            match &tls {
                Some(tls) => respond(tls.accept(stream).await.expect("a handshake")).await,
                None => respond(stream).await,
            }
        }
    });
    (port, task)
}

async fn respond(mut stream: impl AsyncReadExt + AsyncWriteExt + Unpin) {
    let mut bytes = vec![0; 4096];
    let read = stream.read(&mut bytes).await.expect("a request");
    let request = String::from_utf8_lossy(&bytes[..read]).to_lowercase();
    let code = match request.lines().next() {
        Some("get /ok?x=1 http/1.1") => "200 OK",
        Some("get /named http/1.1")
            if request.contains("host: example.org") && request.contains("x-probe: 1") =>
        {
            "204 No Content"
        }
        _ => "500 Internal Server Error",
    };
    let text = format!("HTTP/1.1 {code}\r\nContent-Length: 0\r\n\r\n");
    stream.write_all(text.as_bytes()).await.expect("an answer");
    let _ = stream.shutdown().await;
}

#[tokio::test]
async fn http_probe_sends_headers_and_checks_the_status() {
    let (port, server) = http_server(None).await;
    assert_eq!(probe(json!({"httpGet": {"port": port, "path": "/ok?x=1"}})).await, Ok(()));
    let headers = json!([{"name": "Host", "value": "example.org"}, {"name": "X-Probe", "value": "1"}]);
    let named =
        json!({"httpGet": {"port": port, "path": "named", "httpHeaders": headers, "host": "localhost"}});
    assert_eq!(probe(named).await, Ok(()));
    let failed = probe(json!({"httpGet": {"port": port}})).await;
    assert_eq!(failed, Err("HTTP probe failed with statuscode: 500".into()));
    server.abort();
    let _ = server.await;
    let refused = probe(json!({"httpGet": {"port": port}})).await.expect_err("the port is closed");
    assert!(refused.contains("Connection refused"), "{refused}");
}

fn self_signed_acceptor() -> tokio_rustls::TlsAcceptor {
    let generated = rcgen::generate_simple_self_signed(["nobody".to_owned()]).expect("a certificate");
    let key =
        rustls::pki_types::PrivateKeyDer::try_from(generated.signing_key.serialize_der()).expect("a key");
    let config = rustls::ServerConfig::builder_with_provider(xebec_transport::tls::provider())
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_no_client_auth()
        .with_single_cert(vec![generated.cert.der().clone()], key)
        .expect("a certificate");
    Arc::new(config).into()
}

#[tokio::test]
async fn https_probe_accepts_any_certificate() {
    let (port, server) = http_server(Some(self_signed_acceptor())).await;
    assert_eq!(probe(json!({"httpGet": {"port": port, "path": "/ok?x=1", "scheme": "HTTPS"}})).await, Ok(()));
    server.abort();
}

#[tokio::test]
async fn grpc_probe_checks_one_service() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a port");
    let port = listener.local_addr().expect("an address").port();
    let (reporter, service) = tonic_health::server::health_reporter();
    reporter.set_service_status("shop", tonic_health::ServingStatus::Serving).await;
    reporter.set_service_status("bank", tonic_health::ServingStatus::NotServing).await;
    let incoming = tokio_stream::wrappers::TcpListenerStream::new(listener);
    let server =
        tokio::spawn(tonic::transport::Server::builder().add_service(service).serve_with_incoming(incoming));
    assert_eq!(probe(json!({"grpc": {"port": port}})).await, Ok(()));
    assert_eq!(probe(json!({"grpc": {"port": port, "service": "shop"}})).await, Ok(()));
    let bank = probe(json!({"grpc": {"port": port, "service": "bank"}})).await;
    assert_eq!(bank, Err("service unhealthy (responded with \"NOT_SERVING\")".into()));
    server.abort();
}

/// Serves the gRPC health service, which speaks only HTTP/2.
async fn health_server() -> (u16, JoinHandle<Result<(), tonic::transport::Error>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a port");
    let port = listener.local_addr().expect("an address").port();
    let (_, service) = tonic_health::server::health_reporter();
    let incoming = tokio_stream::wrappers::TcpListenerStream::new(listener);
    (
        port,
        tokio::spawn(tonic::transport::Server::builder().add_service(service).serve_with_incoming(incoming)),
    )
}

#[tokio::test]
async fn http_probe_speaks_http2_on_request() {
    let (port, server) = health_server().await;
    assert_eq!(probe(json!({"httpGet": {"port": port, "protocol": "HTTP2"}})).await, Ok(()));
    assert!(probe(json!({"httpGet": {"port": port, "protocol": "HTTP1"}})).await.is_err());
    server.abort();
}

#[tokio::test]
async fn grpc_probe_speaks_tls_on_request() {
    let (plain_port, server) = health_server().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a port");
    let port = listener.local_addr().expect("an address").port();
    let terminator = tokio::spawn(async move {
        let (stream, _) = listener.accept().await?;
        let mut client = self_signed_acceptor().accept(stream).await?;
        let mut backend = tokio::net::TcpStream::connect(("127.0.0.1", plain_port)).await?;
        tokio::io::copy_bidirectional(&mut client, &mut backend).await
    });
    assert_eq!(probe(json!({"grpc": {"port": port, "mode": "TLS"}})).await, Ok(()));
    assert!(probe(json!({"grpc": {"port": plain_port, "mode": "TLS"}})).await.is_err());
    terminator.abort();
    server.abort();
}

#[tokio::test]
async fn tcp_probe_checks_for_a_listener() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a port");
    let port = listener.local_addr().expect("an address").port();
    assert_eq!(probe(json!({"tcpSocket": {"port": port}})).await, Ok(()));
    assert_eq!(
        probe(json!({"tcpSocket": {"port": "web"}})).await,
        Err("there is no port named \"web\"".into())
    );
}

#[tokio::test]
async fn exec_probe_checks_the_exit_code() {
    let runtime = Arc::new(FakeRuntime::new());
    runtime.add_image("x", Behavior::Run);
    runtime.on_exec("check", 0, "");
    runtime.on_exec("cat /ready", 1, "cat: /ready: not there\n");
    let sandbox = SandboxSpec { pod_uid: "u1".into(), ..SandboxSpec::default() };
    runtime.run_sandbox(sandbox).await.expect("a sandbox");
    let spec = ContainerSpec { id: "web.0".into(), image: "x".into(), ..ContainerSpec::default() };
    runtime.start_container("u1", spec).await.expect("a container");
    let target = target(runtime);
    for (command, expected) in
        [(vec!["check"], Ok(())), (vec!["cat", "/ready"], Err("cat: /ready: not there".into()))]
    {
        let probe = Probe::from(json!({"exec": {"command": command}}));
        assert_eq!(
            try_once(&target, &Container::default(), &probe)
                .await
                .map(drop)
                .map_err(|error| error.to_string()),
            expected
        );
    }
}

#[tokio::test]
async fn panic_is_reported_and_makes_the_run_unready() {
    let (messages, mut inbox) = tokio::sync::mpsc::channel(2);
    super::report_panic(async { panic!("a bug") }, "web.0".into(), messages).await;
    assert!(
        matches!(inbox.recv().await, Some(WorkerMessage::ProbeFailed { message, .. }) if message.contains("panic"))
    );
    assert_eq!(
        inbox.recv().await,
        Some(WorkerMessage::ReadinessChanged { run: "web.0".into(), ready: false })
    );
}

#[tokio::test]
async fn only_redirects_to_the_same_host_are_followed() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let _server = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = [0; 1024];
            let length = stream.read(&mut request).await.expect("a request");
            let head = match String::from_utf8_lossy(&request[..length]).split(' ').nth(1).expect("a path") {
                "/ok" => "200 OK".to_owned(),
                "/loop" => "302 Found\r\nlocation: loop".to_owned(),
                path => path
                    .strip_prefix("/to?")
                    .map_or("500 No".to_owned(), |to| format!("307 Go\r\nlocation: {to}")),
            };
            stream
                .write_all(format!("HTTP/1.1 {head}\r\ncontent-length: 2\r\n\r\nhi").as_bytes())
                .await
                .expect("sent");
        }
    }));
    for (path, expected) in [
        ("/to?/to?ok", "Ok(Plain)"),
        (&format!("/to?http://127.0.0.1:{port}/bad"), r#"Err("HTTP probe failed with statuscode: 500")"#),
        (
            &format!("/to?//127.0.0.2:{port}/bad"),
            r#"Ok(WithWarning("Probe terminated redirects, Response body: hi"))"#,
        ),
        ("/loop", r#"Err("stopped after 10 redirects")"#),
    ] {
        let outcome = super::http::probe_http(&json!({"path": path}).into(), "127.0.0.1", port).await;
        assert_eq!(format!("{outcome:?}"), expected, "{path}");
    }
}
