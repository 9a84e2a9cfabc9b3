//! Connections through an HTTP proxy, which the master opens with CONNECT. TLS stays between it and the server.

use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Intercept;
use tower::ServiceExt as _;

use super::destination::ByteStream;
use super::{Destination, OutboundError};

pub(super) async fn connect(
    proxy: &Intercept,
    destination: &Destination,
) -> Result<Box<dyn ByteStream>, OutboundError> {
    let target: Uri =
        format!("https://{}", destination.authority()).parse().map_err(OutboundError::from_cause)?;
    let mut tunnel = Tunnel::new(proxy.uri().clone(), HttpConnector::new());
    if let Some(credentials) = proxy.basic_auth() {
        tunnel = tunnel.with_auth(credentials.clone());
    }
    match tunnel.oneshot(target).await {
        Ok(connection) => Ok(Box::new(connection.into_inner())),
        Err(error) => {
            Err(OutboundError(format!("proxy {}: {}", proxy.uri(), OutboundError::from_cause(error))))
        }
    }
}
