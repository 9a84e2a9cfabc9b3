//! Probes with HTTP/1.1, with or without TLS, or with HTTP/2 in clear text.

use http_body_util::Empty;
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper::header::{ACCEPT, HOST, HeaderMap, HeaderName, HeaderValue, USER_AGENT};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use xebec_model::{HttpGetAction, UriScheme, http_get_action, http_header};

use super::tls;

pub(super) async fn probe_http(action: &HttpGetAction, host: &str, port: u16) -> Result<(), String> {
    let request = build_request(action, host, port)?;
    let unreachable = |error| format!("Get {host}:{port}: {error}");
    if http_get_action::SCHEME.is(action, UriScheme::Https) {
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
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    let request = Request::get(path).body(Empty::new());
    let mut request = request.map_err(|error| format!("httpGet: {error}"))?;
    let headers = request.headers_mut();
    let authority = HeaderValue::from_str(&format!("{host}:{port}"));
    headers.insert(HOST, authority.map_err(|error| format!("{host:?}: {error}"))?);
    headers.insert(USER_AGENT, HeaderValue::from_static("kube-probe/1.37"));
    headers.insert(ACCEPT, HeaderValue::from_static("*/*"));
    // The probe's headers replace the defaults. One name may occur several times.
    let mut custom = HeaderMap::new();
    for header in http_get_action::HTTP_HEADERS.get(action) {
        let (name, value) = (http_header::NAME.get(header), http_header::VALUE.get(header));
        let invalid_header = |cause: String| format!("httpHeaders {name:?}: {cause}");
        let name: HeaderName = name.parse().map_err(|error| invalid_header(format!("{error}")))?;
        let value = HeaderValue::from_str(value).map_err(|error| invalid_header(error.to_string()))?;
        custom.append(name, value);
    }
    headers.extend(custom);
    Ok(request)
}

async fn send_http1(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Empty<bytes::Bytes>>,
) -> Result<(), String> {
    let connected = http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = connected.map_err(|error| error.to_string())?;
    check_response(sender.send_request(request), connection).await
}

/// Sends HTTP/2 without TLS and without an upgrade. It has the host in the URL, not in a header.
async fn send_http2(stream: TcpStream, mut request: Request<Empty<bytes::Bytes>>) -> Result<(), String> {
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
) -> Result<(), String> {
    let connection = async {
        // The request returns the error.
        let _ = connection.await;
        std::future::pending::<()>().await;
    };
    let response = tokio::select! {
        response = response => response,
        () = connection => unreachable!("the future never completes"),
    };
    let code = response.map_err(|error| error.to_string())?.status().as_u16();
    if (200..400).contains(&code) {
        Ok(())
    } else {
        Err(format!("HTTP probe failed with statuscode: {code}"))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn headers_may_repeat_and_replace_the_defaults() {
        let header = |name: &str, value: &str| json!({"name": name, "value": value});
        let headers = [header("X-Shop", "a"), header("Accept", "text/plain"), header("x-shop", "b")];
        let action = json!({"port": 80, "httpHeaders": headers}).into();
        let request = build_request(&action, "192.0.2.1", 80).expect("a request");
        let mut output: Vec<String> = request
            .headers()
            .iter()
            .map(|(name, value)| format!("{name}: {}", value.to_str().expect("text")))
            .collect();
        // Names come in any order, the values of one name in theirs.
        output.sort_by_key(|line| line.starts_with("x-shop"));
        output[..3].sort();
        let expected = [
            "accept: text/plain",
            "host: 192.0.2.1:80",
            "user-agent: kube-probe/1.37",
            "x-shop: a",
            "x-shop: b",
        ];
        assert_eq!(output, expected);
    }
}
