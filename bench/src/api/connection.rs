//! A REST client that does as little as it can, since it shares the cores with the servers.

use std::net::SocketAddr;

use anyhow::{Result, bail};
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{Method, Request};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use xebec_client::{Credentials, Identity};

pub(crate) const JSON: &str = "application/json";

/// A server and the credentials for it.
#[derive(Clone)]
pub(crate) struct ApiEndpoint {
    address: SocketAddr,
    tls: TlsConnector,
    identity: Identity,
}

impl ApiEndpoint {
    pub(crate) fn new(address: &str, credentials: &Credentials) -> Result<Self> {
        Ok(Self {
            address: address.parse()?,
            tls: credentials.tls()?.into(),
            identity: credentials.identity.clone(),
        })
    }

    pub(crate) async fn connect(&self) -> Result<ApiConnection> {
        let stream = TcpStream::connect(self.address).await?;
        stream.set_nodelay(true)?;
        let stream = self.tls.connect(self.address.ip().into(), stream).await?;
        let (sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await?;
        // It ends with the sender.
        tokio::spawn(connection);
        Ok(ApiConnection { endpoint: self.clone(), sender })
    }

    pub(crate) async fn connect_many(&self, count: usize) -> Result<Vec<ApiConnection>> {
        let mut connections = Vec::new();
        for _ in 0..count {
            connections.push(self.connect().await?);
        }
        Ok(connections)
    }
}

pub(crate) struct ApiRequest {
    pub(crate) method: Method,
    pub(crate) path: String,
    pub(crate) accept: &'static str,
    pub(crate) content_type: &'static str,
    pub(crate) body: Vec<u8>,
}

impl ApiRequest {
    pub(crate) fn get(path: String) -> Self {
        Self { method: Method::GET, path, accept: JSON, content_type: JSON, body: Vec::new() }
    }
}

pub(crate) struct ApiConnection {
    endpoint: ApiEndpoint,
    sender: SendRequest<Full<Bytes>>,
}

impl ApiConnection {
    /// Sends a request that must succeed, and returns the body of its response.
    pub(crate) async fn open(&mut self, request: ApiRequest) -> Result<Incoming> {
        let ApiRequest { method, path, accept, content_type, body } = request;
        let url = format!("https://{}{path}", self.endpoint.address);
        let mut head = Request::builder()
            .method(&method)
            .uri(&url)
            .header(ACCEPT, accept)
            .header(CONTENT_TYPE, content_type);
        if let Identity::Token(token) = &self.endpoint.identity {
            head = head.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        let (head, body) = self.sender.send_request(head.body(body.into())?).await?.into_parts();
        if !head.status.is_success() {
            let text = body.collect().await?.to_bytes();
            bail!("{method} {url}: {}: {}", head.status, String::from_utf8_lossy(&text));
        }
        Ok(body)
    }

    /// Sends a request that must succeed, and reads its response to the end.
    pub(crate) async fn call(&mut self, request: ApiRequest) -> Result<()> {
        let mut body = self.open(request).await?;
        while body.frame().await.transpose()?.is_some() {}
        Ok(())
    }
}
