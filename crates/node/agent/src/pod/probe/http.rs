//! Probes with HTTP/1.1, with or without TLS, or with HTTP/2 in clear text. As with the kubelet, they follow
//! redirects to the same host, and a redirect to another one counts as a success.

use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper::header::{ACCEPT, HOST, HeaderMap, HeaderName, HeaderValue, LOCATION, USER_AGENT};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use url::{Position, Url};
use xebec_messages::probe::bad_status;
use xebec_model::{HttpGetAction, UriScheme, http_get_action, http_header};

use super::success::ProbeSuccess;
use super::tls;

const MAX_REDIRECTS: usize = 10;
/// The longest body of a redirect that an event quotes.
const MAX_BODY_BYTES: usize = 1024;

/// A response that is no failure.
enum ProbeResponse {
    Success,
    Redirect { location: Option<String>, body: String },
}

/// The request of a hook has had its effect when it is redirected.
pub(super) async fn send_once(action: &HttpGetAction, host: &str, port: u16) -> Result<(), String> {
    let (url, request) = first_request(action, host, port)?;
    send(action, host, &url, request).await.map(drop)
}

pub(super) async fn probe_http(
    action: &HttpGetAction,
    host: &str,
    port: u16,
) -> Result<ProbeSuccess, String> {
    let (mut url, mut request) = first_request(action, host, port)?;
    for _ in 0..MAX_REDIRECTS {
        let ProbeResponse::Redirect { location, body } = send(action, host, &url, request.clone()).await?
        else {
            return Ok(ProbeSuccess::Plain);
        };
        let next = location.and_then(|location| url.join(&location).ok());
        let Some(next) =
            next.filter(|next| next.host() == url.host() && matches!(next.scheme(), "http" | "https"))
        else {
            return Ok(ProbeSuccess::WithWarning(format!(
                "Probe terminated redirects, Response body: {body}"
            )));
        };
        let invalid = |error: &dyn std::error::Error| format!("redirect to {next}: {error}");
        *request.uri_mut() =
            next[Position::BeforePath..Position::AfterQuery].parse().map_err(|error| invalid(&error))?;
        if next.origin() != url.origin() {
            let authority = HeaderValue::from_str(&next[Position::BeforeHost..Position::AfterPort]);
            request.headers_mut().insert(HOST, authority.map_err(|error| invalid(&error))?);
        }
        url = next;
    }
    Err(format!("stopped after {MAX_REDIRECTS} redirects"))
}

fn first_request(
    action: &HttpGetAction,
    host: &str,
    port: u16,
) -> Result<(Url, Request<Empty<bytes::Bytes>>), String> {
    let request = build_request(action, host, port)?;
    let scheme = if http_get_action::SCHEME.is(action, UriScheme::Https) { "https" } else { "http" };
    let url = format!("{scheme}://{}{}", authority(host, port), request.uri());
    Ok((Url::parse(&url).map_err(|error| format!("httpGet: {url:?}: {error}"))?, request))
}

fn authority(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

async fn send(
    action: &HttpGetAction,
    host: &str,
    url: &Url,
    request: Request<Empty<bytes::Bytes>>,
) -> Result<ProbeResponse, String> {
    let port = url.port_or_known_default().unwrap_or_default();
    let unreachable = |error| format!("Get {host}:{port}: {error}");
    if url.scheme() == "https" {
        let stream = tls::connect(&tls::HTTP1, host, port).await.map_err(unreachable)?;
        return send_http1(stream, request).await;
    }
    let stream = TcpStream::connect((host, port)).await.map_err(unreachable)?;
    if http_get_action::PROTOCOL.get(action) == "HTTP2" {
        send_http2(stream, request).await
    } else {
        send_http1(stream, request).await
    }
}

fn build_request(
    action: &HttpGetAction,
    host: &str,
    port: u16,
) -> Result<Request<Empty<bytes::Bytes>>, String> {
    let path = http_get_action::PATH.get(action);
    let path = if path.starts_with('/') { path.to_owned() } else { format!("/{path}") };
    let request = Request::get(path).body(Empty::new());
    let mut request = request.map_err(|error| format!("httpGet: {error}"))?;
    let headers = request.headers_mut();
    let authority = HeaderValue::from_str(&authority(host, port));
    headers.insert(HOST, authority.map_err(|error| format!("{host:?}: {error}"))?);
    headers.insert(USER_AGENT, HeaderValue::from_static("kube-probe/1.37"));
    headers.insert(ACCEPT, HeaderValue::from_static("*/*"));
    // The probe's headers replace the defaults. One name may occur several times.
    let mut custom = HeaderMap::new();
    for header in http_get_action::HTTP_HEADERS.get(action) {
        let name = http_header::NAME.get(header);
        let value = http_header::VALUE.get(header);
        let invalid_header = |cause: String| format!("httpHeaders {name:?}: {cause}");
        let name: HeaderName = name.parse().map_err(|error| invalid_header(format!("{error}")))?;
        // `from_str` would refuse text beyond ASCII, which the kubelet sends.
        let value =
            HeaderValue::from_bytes(value.as_bytes()).map_err(|error| invalid_header(error.to_string()))?;
        custom.append(name, value);
    }
    headers.extend(custom);
    Ok(request)
}

async fn send_http1(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Empty<bytes::Bytes>>,
) -> Result<ProbeResponse, String> {
    let connected = http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = connected.map_err(|error| error.to_string())?;
    check_response(sender.send_request(request), connection).await
}

/// Sends HTTP/2 without TLS and without an upgrade. It has the host in the URL, not in a header.
async fn send_http2(
    stream: TcpStream,
    mut request: Request<Empty<bytes::Bytes>>,
) -> Result<ProbeResponse, String> {
    let host = request.headers_mut().remove(HOST);
    let host = host.as_ref().and_then(|host| host.to_str().ok()).unwrap_or_default();
    let url = format!("http://{host}{}", request.uri());
    *request.uri_mut() = url.parse().map_err(|error| format!("httpGet: {url:?}: {error}"))?;
    let connected = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
    let (mut sender, connection) = connected.map_err(|error| error.to_string())?;
    check_response(sender.send_request(request), connection).await
}

/// Drives the connection until the response arrives. The connection ends with it.
async fn check_response(
    response: impl Future<Output = hyper::Result<Response<Incoming>>>,
    connection: impl Future<Output = hyper::Result<()>>,
) -> Result<ProbeResponse, String> {
    let connection = async {
        // The request returns the error.
        let _ = connection.await;
        std::future::pending::<()>().await;
    };
    tokio::select! {
        outcome = async { read_response(response.await.map_err(|error| error.to_string())?).await } => outcome,
        () = connection => unreachable!("the future never completes"),
    }
}

async fn read_response(response: Response<Incoming>) -> Result<ProbeResponse, String> {
    match response.status().as_u16() {
        200..300 => Ok(ProbeResponse::Success),
        code @ 300..400 => {
            let location =
                if matches!(code, 301..=303 | 307 | 308) { response.headers().get(LOCATION) } else { None };
            let location = location.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
            let body = Limited::new(response.into_body(), MAX_BODY_BYTES)
                .collect()
                .await
                .unwrap_or_default()
                .to_bytes();
            Ok(ProbeResponse::Redirect { location, body: String::from_utf8_lossy(&body).into_owned() })
        }
        code => Err(bad_status(code)),
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn headers_may_repeat_and_replace_the_defaults() {
        let header = |name: &str, value: &str| json!({"name": name, "value": value});
        let headers = [header("X-Shop", "a"), header("Accept", "text/plain"), header("x-shop", "bücher")];
        let action = json!({"port": 80, "httpHeaders": headers}).into();
        let request = build_request(&action, "192.0.2.1", 80).expect("a request");
        let mut output: Vec<String> = request
            .headers()
            .iter()
            .map(|(name, value)| format!("{name}: {}", String::from_utf8_lossy(value.as_bytes())))
            .collect();
        // Names come in any order, the values of one name in theirs.
        output.sort_by_key(|line| line.starts_with("x-shop"));
        output[..3].sort();
        let expected = [
            "accept: text/plain",
            "host: 192.0.2.1:80",
            "user-agent: kube-probe/1.37",
            "x-shop: a",
            "x-shop: bücher",
        ];
        assert_eq!(output, expected);
    }
}
