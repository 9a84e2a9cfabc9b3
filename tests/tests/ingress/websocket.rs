//! WebSockets through the ingress by two ends that know the protocol. The endpoint is this process,
//! on the bridge that the cluster's hosts hang on, behind a Service without a selector.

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

use crate::{HTTP_PORT, HTTPS_PORT, TIMEOUT, get, ingress_manifest};
use echo_server::{EchoServer, REQUEST_CLOSE, REQUEST_PING};

const HOST: &str = "sockets.test";
const PROTOCOL: &str = "chat";
const STEP_TIMEOUT: Duration = Duration::from_secs(20);
/// More than any buffer on the way holds.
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
metadata: {name: sockets}
spec:
  ingressClassName: xebec
  tls: [{hosts: [sockets.test], secretName: sockets}]
  rules:
    - host: sockets.test
      http:
        paths: [{path: /live, pathType: Prefix, backend: {service: {name: sockets, port: {name: http}}}}]
"#;

/// What bytes go by: a socket, or TLS on it.
trait Transport: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Transport for T {}

type Socket = WebSocketStream<Box<dyn Transport>>;

/// How a client comes to the ingress.
struct IngressListener {
    scheme: &'static str,
    port: u16,
    tls: Option<TlsConnector>,
}

pub(crate) fn sessions_are_proxied_from_handshake_to_close(demo: &Demo) {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().expect("a runtime");
    let mut echo_server = block_on_with_timeout(&runtime, EchoServer::start()).expect("the bridge's address");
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
        let socket = eventually(&format!("a WebSocket by {}", listener.scheme), TIMEOUT, || {
            block_on_with_timeout(&runtime, open(listener, &format!("ws://{HOST}/live?as=one")))
        });
        let expected = format!("asked /live?as=one of {HOST} by {} for {PROTOCOL}", listener.scheme);
        assert_eq!(echo_server.latest_event(), expected, "what the endpoint is told");
        socket
    });
    for socket in &mut sockets {
        block_on_with_timeout(&runtime, exchange_messages(socket)).expect("every kind of message, both ways");
    }
    change_unrelated_rule(demo);
    for socket in &mut sockets {
        block_on_with_timeout(&runtime, exchange_messages(socket)).expect("what stood still stands");
    }
    let [closed_by_client, closed_by_server] = sockets;
    block_on_with_timeout(&runtime, close_from_client(closed_by_client))
        .expect("the client's code comes back");
    assert_eq!(
        block_on_with_timeout(&runtime, echo_server.next_event()).expect("in time"),
        "left 4001 done here"
    );
    block_on_with_timeout(&runtime, close_from_server(closed_by_server))
        .expect("the endpoint's code arrives");
    assert_eq!(
        block_on_with_timeout(&runtime, echo_server.next_event()).expect("in time"),
        "left 1013 come back later"
    );
    for listener in &listeners {
        let rejection_status =
            |url: &str| block_on_with_timeout(&runtime, rejection_status(listener, url)).expect("no upgrade");
        assert_eq!(rejection_status(&format!("ws://{HOST}/live/private")), 403, "by the endpoint");
        assert_eq!(rejection_status(&format!("ws://{HOST}/elsewhere")), 404, "no such path");
        assert_eq!(rejection_status("ws://other.test/live"), 404, "no such host");
    }
}

/// Does something asynchronous, within a bound.
fn block_on_with_timeout<T>(runtime: &Runtime, future: impl Future<Output = Result<T>>) -> Result<T> {
    runtime.block_on(async { tokio::time::timeout(STEP_TIMEOUT, future).await.context("it took too long")? })
}

/// A manifest of a TLS Secret for the host, and its certificate, which is signed by itself.
fn self_signed_secret() -> (String, CertificateDer<'static>) {
    let generated = rcgen::generate_simple_self_signed(vec![HOST.to_owned()]).expect("made");
    let block = |pem: &str| pem.lines().map(|line| format!("    {}\n", line.trim_end())).collect::<String>();
    let secret = format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: sockets}}\ntype: kubernetes.io/tls\nstringData:\n  tls.crt: |\n{}  tls.key: |\n{}",
        block(&generated.cert.pem()),
        block(&generated.signing_key.serialize_pem())
    );
    (secret, generated.cert.der().clone())
}

/// A client's side of TLS that trusts one certificate.
fn connector_trusting(certificate: &CertificateDer<'static>) -> TlsConnector {
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).expect("a certificate");
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions");
    TlsConnector::from(Arc::new(config.with_root_certificates(roots).with_no_client_auth()))
}

/// Shakes hands by the first node.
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
        Ok(_) => bail!("{url} is a WebSocket"),
        Err(error) => match error.downcast::<Error>()? {
            Error::Http(response) => Ok(response.status().as_u16()),
            other => Err(other.into()),
        },
    }
}

/// Text, bytes and pings, small and large, from both sides.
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
        "a pong from the endpoint"
    );
    socket.send(Message::text(REQUEST_PING)).await?;
    ensure!(
        next_message(socket).await? == Message::Ping("from the endpoint".into()),
        "a ping from the endpoint"
    );
    ensure!(next_message(socket).await? == Message::text("pong from the endpoint"), "it was answered");
    Ok(())
}

async fn next_message(socket: &mut Socket) -> Result<Message> {
    Ok(socket.next().await.context("the connection ended")??)
}

/// The client ends it: its code and its reason go there and come back.
async fn close_from_client(mut socket: Socket) -> Result<()> {
    let frame = CloseFrame { code: 4001_u16.into(), reason: "done here".into() };
    socket.close(Some(frame.clone())).await?;
    expect_close(&mut socket, frame).await
}

/// The endpoint ends it.
async fn close_from_server(mut socket: Socket) -> Result<()> {
    socket.send(Message::text(REQUEST_CLOSE)).await?;
    expect_close(&mut socket, CloseFrame { code: 1013_u16.into(), reason: "come back later".into() }).await
}

async fn expect_close(socket: &mut Socket, expected: CloseFrame) -> Result<()> {
    let last = next_message(socket).await?;
    ensure!(last == Message::Close(Some(expected)), "{last:?}");
    let trailing = socket.next().await;
    ensure!(trailing.is_none(), "after its close frame the connection ends, in order: {trailing:?}");
    Ok(())
}

/// Until both pods of the ingress go by it, which answer in turn.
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
