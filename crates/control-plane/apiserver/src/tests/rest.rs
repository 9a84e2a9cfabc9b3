//! The REST API on an in-memory store, called as hyper calls it.

mod access;
mod aggregation;
mod apply;
mod audit_log;
mod bodies;
mod costs;
mod custom_resources;
mod discovery;
mod large_lists;
mod limits;
mod login;
mod malformed_options;
mod matrix;
mod metadata;
mod metrics;
mod monitoring;
mod node_reads;
mod object_forms;
mod openapi;
mod priority_levels;
mod proxy;
mod rare_requests;
mod reviews;
mod shares;
mod stream_protocols;
mod streams;
mod unreadable_objects;
mod verbs;
mod warnings;
mod watch;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use futures::StreamExt;
use http::{HeaderMap, Request};
use http_body_util::BodyExt;
use tower::ServiceExt;
use xebec_json::Value;

use super::{TestServer, api, certificate};
use crate::fake::MemoryStore;
use crate::rest::router;
use crate::{ApiServer, ApiServerSettings, system_objects};

const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json";
const METADATA: &str = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";

/// A server with its REST API.
struct RestFixture {
    api: TestServer,
    router: Router,
}

/// The response to a request.
struct TestResponse {
    code: u16,
    headers: HeaderMap,
    body: Bytes,
}

impl TestResponse {
    fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    fn header(&self, name: &str) -> &str {
        self.headers
            .get(name)
            .map(|value| str::from_utf8(value.as_bytes()).expect("text"))
            .unwrap_or_default()
    }

    /// The status code and message of an error.
    fn failure(&self) -> String {
        let status = self.json();
        assert_eq!(
            (&status["kind"], &status["status"], &status["code"]),
            (&"Status".into(), &"Failure".into(), &self.code.into())
        );
        let text = |key: &str| status[key].as_str().unwrap_or_default().to_owned();
        format!("{} {}: {}", self.code, text("reason"), text("message"))
    }
}

/// A request builder. The user is the administrator by default.
struct TestRequest {
    request: Request<Body>,
}

impl TestRequest {
    fn new(method: &str, path: &str) -> Self {
        let request = Request::builder().method(method).uri(path).body(Body::empty()).expect("a request");
        Self { request }.by("admin", "system:masters")
    }

    fn by(mut self, name: &str, group: &str) -> Self {
        self.request.extensions_mut().insert(certificate(name, group));
        self
    }

    fn anonymous(mut self) -> Self {
        self.request.extensions_mut().clear();
        self
    }

    fn header(mut self, name: &'static str, value: &str) -> Self {
        self.request.headers_mut().insert(name, value.as_bytes().try_into().expect("a header"));
        self
    }

    fn body(mut self, content_type: &str, body: impl Into<Body>) -> Self {
        *self.request.body_mut() = body.into();
        if content_type.is_empty() { self } else { self.header("content-type", content_type) }
    }

    fn json(self, value: &Value) -> Self {
        self.body("application/json", value.to_string())
    }
}

impl RestFixture {
    async fn new() -> Self {
        let api = api().await;
        let router = router(api.0.clone());
        Self { api, router }
    }

    async fn with_settings(settings: ApiServerSettings) -> Self {
        let server = Arc::new(ApiServer::new(Arc::new(MemoryStore::default()), settings));
        system_objects::reconcile(&server, &super::admin()).await.expect("the system objects are valid");
        Self { router: router(server.clone()), api: TestServer(server) }
    }

    async fn call(&self, request: TestRequest) -> TestResponse {
        let response = self.router.clone().oneshot(request.request).await.expect("infallible");
        let (parts, body) = response.into_parts();
        let body = body.collect().await.expect("a body").to_bytes();
        TestResponse { code: parts.status.as_u16(), headers: parts.headers, body }
    }

    async fn get(&self, path: &str) -> TestResponse {
        self.call(TestRequest::new("GET", path)).await
    }

    async fn send(&self, method: &str, path: &str, value: &Value) -> TestResponse {
        self.call(TestRequest::new(method, path).json(value)).await
    }

    /// The first lines of a watch.
    async fn lines(&self, request: TestRequest, count: usize) -> Vec<Value> {
        let response = self.router.clone().oneshot(request.request).await.expect("infallible");
        assert_eq!(response.status(), 200);
        let mut body = response.into_body().into_data_stream();
        let mut lines = Vec::new();
        let mut rest = Vec::new();
        while lines.len() < count {
            let Some(chunk) = body.next().await else { break };
            rest.extend_from_slice(&chunk.expect("no error"));
            while let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = rest.drain(..=end).collect();
                lines.push(serde_json::from_slice(&line).expect("a line is JSON"));
            }
        }
        lines
    }
}
