//! The HTTP side of the page: its files, the exchange of the token, and the WebSocket of each view.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::ws::{CloseFrame, Message, WebSocket, close_code};
use axum::extract::{Request, State, WebSocketUpgrade};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{StatusCode, Uri};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::serve::ListenerExt as _;
use futures::future::BoxFuture;
use serde::Deserialize;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::timeout;
use xebec_ctl_core::Session;

use super::access::{PageAccess, has_own_origin};
use super::cluster_data::ClusterData;
use super::live_page;
use super::route::Route;

const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
/// The largest message from the browser. An edited object must fit, escaped as a JSON string.
const MAX_MESSAGE_BYTES: usize = 8 << 20;
const GREETING_TIMEOUT: Duration = Duration::from_secs(30);

struct PageServer {
    access: PageAccess,
    data: Arc<ClusterData>,
}

/// The first message of a WebSocket.
#[derive(Deserialize)]
struct Greeting {
    key: String,
    url: String,
}

/// A page that is ready for browsers.
pub struct ServedPage {
    /// The link that opens the page. It works once, and is then replaced by a new one.
    pub links: watch::Receiver<String>,
    /// Accepts connections for as long as it is polled.
    pub server: BoxFuture<'static, io::Result<()>>,
}

/// Serves the page on a port of 127.0.0.1, or on a free one for 0. Every request to the cluster uses `session`.
///
/// # Errors
/// The port cannot be bound.
pub fn serve(session: Session, port: u16) -> io::Result<ServedPage> {
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
    listener.set_nonblocking(true)?;
    let port = listener.local_addr()?.port();
    // With Nagle's algorithm, a small frame would wait until the one before it is acknowledged.
    let listener = TcpListener::from_std(listener)?.tap_io(|stream| drop(stream.set_nodelay(true)));
    let server = Arc::new(PageServer { access: PageAccess::new(port), data: ClusterData::start(session) });
    let router = Router::new()
        .route("/key", post(redeem))
        .route("/live", get(upgrade))
        .route_layer(from_fn(require_own_origin))
        .fallback(get(serve_file))
        .layer(from_fn_with_state(server.clone(), require_own_host));
    let links = server.access.link.subscribe();
    Ok(ServedPage { links, server: Box::pin(axum::serve(listener, router.with_state(server)).into_future()) })
}

async fn require_own_host(State(server): State<Arc<PageServer>>, request: Request, next: Next) -> Response {
    if !server.access.has_own_host(request.headers()) {
        return (StatusCode::FORBIDDEN, "open the link that `xctl ui` has printed, with the same port\n")
            .into_response();
    }
    let headers = [
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "same-origin"),
        (CACHE_CONTROL, "no-store"),
    ];
    (headers, next.run(request).await).into_response()
}

async fn require_own_origin(request: Request, next: Next) -> Result<Response, StatusCode> {
    if has_own_origin(request.headers()) { Ok(next.run(request).await) } else { Err(StatusCode::FORBIDDEN) }
}

/// Serves the static files. They need no key, because they hold no data of the cluster.
async fn serve_file(uri: Uri) -> Response {
    let (media_type, content) = match uri.path() {
        "/page.js" => ("text/javascript", include_str!("assets/page.js")),
        "/morph.js" => ("text/javascript", include_str!("assets/morph.js")),
        "/terminal.js" => ("text/javascript", include_str!("assets/terminal.js")),
        "/page.css" => ("text/css", include_str!("assets/page.css")),
        "/views.css" => ("text/css", include_str!("assets/views.css")),
        "/icon.svg" => ("image/svg+xml", include_str!("assets/icon.svg")),
        _ => ("text/html", include_str!("assets/page.html")),
    };
    ([(CONTENT_TYPE, media_type)], content).into_response()
}

async fn redeem(State(server): State<Arc<PageServer>>, token: String) -> Result<String, StatusCode> {
    server.access.redeem(&token).map(str::to_owned).ok_or(StatusCode::FORBIDDEN)
}

async fn upgrade(State(server): State<Arc<PageServer>>, request: WebSocketUpgrade) -> Response {
    request.max_message_size(MAX_MESSAGE_BYTES).on_upgrade(|mut socket| async move {
        // An error means that the browser has left.
        let _ = match read_greeting(&mut socket).await.filter(|greeting| server.access.is_key(&greeting.key))
        {
            Some(greeting) => {
                Box::pin(live_page::serve(&server.data, Route::parse(&greeting.url), socket)).await
            }
            None => {
                socket
                    .send(Message::Close(Some(CloseFrame { code: close_code::POLICY, reason: "".into() })))
                    .await
            }
        };
    })
}

async fn read_greeting(socket: &mut WebSocket) -> Option<Greeting> {
    let message = timeout(GREETING_TIMEOUT, socket.recv()).await.ok()??.ok()?;
    serde_json::from_str(message.to_text().ok()?).ok()
}
