//! A WebSocket server that echoes messages and records handshakes and close frames as events.

use std::net::SocketAddr;

use anyhow::{Context as _, Result};
use futures::{SinkExt as _, StreamExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio_tungstenite::accept_hdr_async;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};
use tokio_tungstenite::tungstenite::http;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;

/// The text message that makes the server send a ping.
pub(crate) const REQUEST_PING: &str = "ping me";
/// The text message that makes the server send a close frame.
pub(crate) const REQUEST_CLOSE: &str = "leave";
/// The address of the bridge in the namespace of this process.
const BRIDGE_ADDRESS: &str = "10.99.0.1:0";
/// The capacity for unread events. A test produces only a few.
const MAX_QUEUED_EVENTS: usize = 256;

/// A running server. It stops with its Tokio runtime.
pub(crate) struct EchoServer {
    pub(crate) address: SocketAddr,
    events: Receiver<String>,
}

impl EchoServer {
    pub(crate) async fn start() -> Result<Self> {
        let listener = TcpListener::bind(BRIDGE_ADDRESS).await?;
        let address = listener.local_addr()?;
        let (event_sender, events) = channel(MAX_QUEUED_EVENTS);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // The error is ignored, because the client notices a broken connection.
                tokio::spawn(serve(stream, event_sender.clone()));
            }
        });
        Ok(Self { address, events })
    }

    /// Returns the most recent event and discards the earlier ones.
    pub(crate) fn latest_event(&mut self) -> String {
        let mut last = String::new();
        while let Ok(line) = self.events.try_recv() {
            last = line;
        }
        last
    }

    pub(crate) async fn next_event(&mut self) -> Result<String> {
        self.events.recv().await.context("the echo server has stopped")
    }
}

async fn serve(stream: TcpStream, event_sender: Sender<String>) -> Result<()> {
    let admit = |request: &Request, response: Response| admit(request, response, &event_sender);
    let mut socket = accept_hdr_async(stream, admit).await?;
    while let Some(message) = socket.next().await {
        match message? {
            Message::Text(text) if text.as_str() == REQUEST_PING => {
                socket.send(Message::Ping("from the endpoint".into())).await?;
            }
            Message::Text(text) if text.as_str() == REQUEST_CLOSE => {
                let frame = CloseFrame { code: 1013_u16.into(), reason: "come back later".into() };
                socket.close(Some(frame)).await?;
            }
            message @ (Message::Text(_) | Message::Binary(_)) => socket.send(message).await?,
            Message::Pong(bytes) => {
                let text = format!("pong {}", String::from_utf8_lossy(&bytes));
                socket.send(Message::text(text)).await?;
            }
            Message::Close(Some(frame)) => {
                event_sender.send(format!("closed {} {}", u16::from(frame.code), frame.reason)).await?;
            }
            Message::Close(None) => event_sender.send("closed without a code".to_owned()).await?,
            // The library answers pings.
            Message::Ping(_) | Message::Frame(_) => {}
        }
    }
    Ok(())
}

/// Accepts every handshake except for the path `/live/private`.
fn admit(
    request: &Request,
    mut response: Response,
    event_sender: &Sender<String>,
) -> std::result::Result<Response, ErrorResponse> {
    let field = |name: &str| request.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or("-");
    let host = field("host");
    let scheme = field("x-forwarded-proto");
    let protocol = field("sec-websocket-protocol");
    event_sender
        .try_send(format!("handshake {} host={host} scheme={scheme} protocol={protocol}", request.uri()))
        .expect("the event queue has room");
    if request.uri().path() == "/live/private" {
        let body = "not for you\n".to_owned();
        let forbidden = http::Response::builder().status(403).header("content-length", body.len());
        return Err(forbidden.body(Some(body)).expect("the response is valid"));
    }
    let protocol = http::HeaderValue::from_str(protocol).expect("the header value is valid");
    response.headers_mut().insert("sec-websocket-protocol", protocol);
    Ok(response)
}
