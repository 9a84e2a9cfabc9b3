//! WebSocket sessions through the ingress. The backend runs in this process, on the demo's bridge, behind
//! a Service without a selector.

mod echo_server;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::{SinkExt as _, StreamExt as _};
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};
use tokio_rustls::TlsConnector;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::waiting::eventually;

use super::{HTTP_PORT, HTTPS_PORT, TIMEOUT, get, ingress_manifest};
use echo_server::{EchoServer, REQUEST_CLOSE, REQUEST_PING};

const HOST: &str = "sockets.test";
const PROTOCOL: &str = "chat";
const STEP_TIMEOUT: Duration = Duration::from_secs(20);
/// Larger than any buffer along the path.
const LARGE_MESSAGE_BYTES: usize = 1 << 20;

const MANIFEST: &str = r#"
apiVersion: v1
kind: Service
metadata: {name: sockets}
spec: {ports: [{name: http, port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: sockets-of-my-own, labels: {kubernetes.io/service-name: sockets}}
addressType: IPv4
ports: [{name: http, port: PORT, protocol: TCP}]
endpoints: [{addresses: [ADDRESS]}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: sockets, annotations: {nginx.ingress.kubernetes.io/ssl-redirect: "false"}}
spec:
  ingressClassName: xebec
  tls: [{hosts: [sockets.test], secretName: sockets}]
  rules:
    - host: sockets.test
      http:
        paths: [{path: /live, pathType: Prefix, backend: {service: {name: sockets, port: {name: http}}}}]
"#;

/// A TCP stream, with or without TLS.
trait Transport: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Transport for T {}

type Socket = WebSocketStream<Box<dyn Transport>>;

/// A port of the ingress and how to connect to it.
struct IngressListener {
    scheme: &'static str,
    port: u16,
    tls: Option<TlsConnector>,
}

pub(crate) fn sessions_are_proxied_from_handshake_to_close(demo: &Demo) {
    let runtime =
        Builder::new_multi_thread().worker_threads(2).enable_all().build().expect("the runtime starts");
    let mut echo_server = block_on_with_timeout(&runtime, EchoServer::start()).expect("the socket is bound");
    let (secret, trusted) = self_signed_secret();
    let manifest = MANIFEST.replace("PORT", &echo_server.address.port().to_string());
    let manifest = manifest.replace("ADDRESS", &echo_server.address.ip().to_string());
    demo.apply(&format!("{secret}---{manifest}"));
    let plain = IngressListener { scheme: "http", port: HTTP_PORT, tls: None };
    let listeners = [
        plain,
        IngressListener { scheme: "https", port: HTTPS_PORT, tls: Some(connector_trusting(&trusted)) },
    ];
    let mut sockets = listeners.each_ref().map(|listener| {
        let socket = eventually(&format!("a WebSocket over {}", listener.scheme), TIMEOUT, || {
            block_on_with_timeout(&runtime, open(listener, &format!("ws://{HOST}/live?as=one")))
        });
        let expected =
            format!("handshake /live?as=one host={HOST} scheme={} protocol={PROTOCOL}", listener.scheme);
        assert_eq!(echo_server.latest_event(), expected, "the backend sees the original request");
        socket
    });
    for socket in &mut sockets {
        block_on_with_timeout(&runtime, exchange_messages(socket))
            .expect("every message type passes in both directions");
    }
    change_unrelated_rule(demo);
    for socket in &mut sockets {
        block_on_with_timeout(&runtime, exchange_messages(socket))
            .expect("open sessions survive a rule change");
    }
    let [closed_by_client, closed_by_server] = sockets;
    block_on_with_timeout(&runtime, close_from_client(closed_by_client))
        .expect("the client's close code is echoed");
    assert_eq!(
        block_on_with_timeout(&runtime, echo_server.next_event()).expect("the event arrives"),
        "closed 4001 done here"
    );
    block_on_with_timeout(&runtime, close_from_server(closed_by_server))
        .expect("the server's close code reaches the client");
    assert_eq!(
        block_on_with_timeout(&runtime, echo_server.next_event()).expect("the event arrives"),
        "closed 1013 come back later"
    );
    for listener in &listeners {
        let rejection_status = |url: &str| {
            block_on_with_timeout(&runtime, rejection_status(listener, url))
                .expect("the handshake is rejected")
        };
        assert_eq!(
            rejection_status(&format!("ws://{HOST}/live/private")),
            403,
            "the backend forbids this path"
        );
        assert_eq!(rejection_status(&format!("ws://{HOST}/elsewhere")), 404, "no such path");
        assert_eq!(rejection_status("ws://other.test/live"), 404, "no such host");
    }
}

/// Runs a future to completion, or fails after [`STEP_TIMEOUT`].
fn block_on_with_timeout<T>(runtime: &Runtime, future: impl Future<Output = Result<T>>) -> Result<T> {
    runtime.block_on(async { tokio::time::timeout(STEP_TIMEOUT, future).await.context("timed out")? })
}

/// Returns the manifest of a TLS Secret for [`HOST`] and its self-signed certificate.
fn self_signed_secret() -> (String, CertificateDer<'static>) {
    let generated =
        rcgen::generate_simple_self_signed(vec![HOST.to_owned()]).expect("the certificate is generated");
    let block = |pem: &str| pem.lines().map(|line| format!("    {}\n", line.trim_end())).collect::<String>();
    let secret = format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: sockets}}\ntype: kubernetes.io/tls\nstringData:\n  tls.crt: |\n{}  tls.key: |\n{}",
        block(&generated.cert.pem()),
        block(&generated.signing_key.serialize_pem())
    );
    (secret, generated.cert.der().clone())
}

/// Returns a TLS connector that trusts only this certificate.
fn connector_trusting(certificate: &CertificateDer<'static>) -> TlsConnector {
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).expect("the certificate is valid");
    let provider = xebec_transport::tls::provider();
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("the TLS versions are supported");
    TlsConnector::from(Arc::new(config.with_root_certificates(roots).with_no_client_auth()))
}

/// Opens a WebSocket through the first node.
async fn open(listener: &IngressListener, url: &str) -> Result<Socket> {
    let mut request = url.into_client_request()?;
    request.headers_mut().insert("sec-websocket-protocol", HeaderValue::from_static(PROTOCOL));
    let stream = TcpStream::connect((NODE_ADDRESSES[0], listener.port)).await?;
    let stream: Box<dyn Transport> = match &listener.tls {
        Some(tls) => Box::new(tls.connect(ServerName::try_from(HOST)?, stream).await?),
        None => Box::new(stream),
    };
    let (socket, response) = client_async(request, stream).await?;
    let protocol = response.headers().get("sec-websocket-protocol");
    ensure!(protocol.is_some_and(|protocol| protocol == PROTOCOL), "{response:?}");
    Ok(socket)
}

/// The status of a handshake that is refused.
async fn rejection_status(listener: &IngressListener, url: &str) -> Result<u16> {
    match open(listener, url).await {
        Ok(_) => bail!("the handshake for {url} succeeded"),
        Err(error) => match error.downcast::<Error>()? {
            Error::Http(response) => Ok(response.status().as_u16()),
            other => Err(other.into()),
        },
    }
}

/// Exchanges small and large text and binary messages, and pings in both directions.
async fn exchange_messages(socket: &mut Socket) -> Result<()> {
    let large: Vec<u8> = (0..=u8::MAX).cycle().take(LARGE_MESSAGE_BYTES).collect();
    for message in [
        Message::text("text"),
        Message::binary(vec![0, 255, 13, 10]),
        Message::text("\u{e9}".repeat(LARGE_MESSAGE_BYTES / 2)),
        Message::binary(large),
    ] {
        socket.send(message.clone()).await?;
        let echoed = next_message(socket).await?;
        ensure!(echoed == message, "{} bytes came back as {}", message.len(), echoed.len());
    }
    socket.send(Message::Ping("from the client".into())).await?;
    ensure!(
        next_message(socket).await? == Message::Pong("from the client".into()),
        "expected a pong from the server"
    );
    socket.send(Message::text(REQUEST_PING)).await?;
    ensure!(
        next_message(socket).await? == Message::Ping("from the endpoint".into()),
        "expected a ping from the server"
    );
    ensure!(next_message(socket).await? == Message::text("pong from the endpoint"), "the server got no pong");
    Ok(())
}

async fn next_message(socket: &mut Socket) -> Result<Message> {
    Ok(socket.next().await.context("the connection ended")??)
}

/// Sends a close frame and expects its code and reason to be echoed.
async fn close_from_client(mut socket: Socket) -> Result<()> {
    let frame = CloseFrame { code: 4001_u16.into(), reason: "done here".into() };
    socket.close(Some(frame.clone())).await?;
    expect_close(&mut socket, frame).await
}

/// Asks the server to close the session and expects its close frame.
async fn close_from_server(mut socket: Socket) -> Result<()> {
    socket.send(Message::text(REQUEST_CLOSE)).await?;
    expect_close(&mut socket, CloseFrame { code: 1013_u16.into(), reason: "come back later".into() }).await
}

async fn expect_close(socket: &mut Socket, expected: CloseFrame) -> Result<()> {
    let last = next_message(socket).await?;
    ensure!(last == Message::Close(Some(expected)), "{last:?}");
    let trailing = socket.next().await;
    ensure!(trailing.is_none(), "the connection did not end cleanly after the close frame: {trailing:?}");
    Ok(())
}

/// Changes another Ingress twice. Each time, waits until both ingress pods, which answer in turn, use the
/// new rule.
fn change_unrelated_rule(demo: &Demo) {
    for (service, fragment) in [("website", "A website"), ("webshop", "<h1>Webshop</h1>")] {
        demo.apply(&ingress_manifest("elsewhere", service));
        eventually(&format!("the rule to {service}"), TIMEOUT, || {
            for _ in 0..8 {
                let (status, body) = get(NODE_ADDRESSES[0], "elsewhere.test", "/")?;
                ensure!(status == 200 && body.contains(fragment), "{status} {body}");
            }
            Ok(())
        });
    }
}
