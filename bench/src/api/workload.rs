//! The requests of the API benchmark. Each client sends its next request when it has the last answer.

use std::fmt;
use std::time::Instant;

use anyhow::Result;
use http::Method;
use serde_json::json;
use tokio::task::JoinSet;

use super::connection::{ApiConnection, ApiEndpoint, ApiRequest, JSON};
use super::watchers::WatcherGroup;

const CLIENTS: usize = 16;
const FILLING_CLIENTS: usize = 64;
const WATCHERS: usize = 100;
/// With its metadata, a ConfigMap then has 0.8 KB.
const VALUE_BYTES: usize = 400;
/// What the typed clients of client-go accept.
const PROTOBUF_OR_JSON: &str = "application/vnd.kubernetes.protobuf, application/json";

const FILLED: &str = "/api/v1/namespaces/filled/configmaps";
const CREATED: &str = "/api/v1/namespaces/created/configmaps";
const WATCHED: &str = "/api/v1/namespaces/watched/configmaps";

/// Reads come first, while both servers hold the same objects.
pub(super) const WORKLOADS: [Workload; 8] = [
    Workload::List { accept: JSON },
    Workload::List { accept: PROTOBUF_OR_JSON },
    Workload::Get,
    Workload::Patch,
    Workload::Watch,
    Workload::Create { clients: 1 },
    Workload::Create { clients: 16 },
    Workload::Create { clients: 64 },
];

#[derive(Clone, Copy)]
pub(super) enum Workload {
    List { accept: &'static str },
    Get,
    Patch,
    Watch,
    Create { clients: usize },
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::List { accept: JSON } => write!(f, "listed objects, JSON"),
            Self::List { .. } => write!(f, "listed objects, protobuf or JSON"),
            Self::Get => write!(f, "gets, {CLIENTS} clients"),
            Self::Patch => write!(f, "patches, {CLIENTS} clients"),
            Self::Watch => write!(f, "events to {WATCHERS} watchers, {CLIENTS} writers"),
            Self::Create { clients: 1 } => write!(f, "creates, 1 client"),
            Self::Create { clients } => write!(f, "creates, {clients} clients"),
        }
    }
}

impl Workload {
    pub(super) fn connections(self) -> usize {
        match self {
            Self::List { .. } => 1,
            Self::Get | Self::Patch => CLIENTS,
            Self::Watch => CLIENTS + WATCHERS,
            Self::Create { clients } => clients,
        }
    }

    /// Returns the number of requests, listed objects or delivered events.
    pub(super) async fn run(
        self,
        mut connections: Vec<ApiConnection>,
        objects: usize,
        deadline: Instant,
    ) -> Result<usize> {
        let request = move |number| (Instant::now() < deadline).then(|| self.request(number, objects));
        match self {
            Self::List { .. } => Ok(objects * send_all(connections, request).await?),
            Self::Watch => {
                let watchers = WatcherGroup::open(connections.split_off(CLIENTS), WATCHED).await?;
                watchers.wait_for(send_all(connections, request).await?).await
            }
            _ => send_all(connections, request).await,
        }
    }

    fn request(self, number: usize, objects: usize) -> ApiRequest {
        let get = || ApiRequest::get(format!("{FILLED}/c{}", number % objects));
        match self {
            Self::List { accept } => ApiRequest { accept, ..ApiRequest::get(FILLED.into()) },
            Self::Get => get(),
            Self::Patch => {
                let body = json!({"data": {"patch": number.to_string()}}).to_string();
                ApiRequest { method: Method::PATCH, body, ..get() }
            }
            Self::Watch => create(WATCHED, &format!("c{number}")),
            Self::Create { clients } => create(CREATED, &format!("c{clients}-{number}")),
        }
    }
}

/// Creates the namespaces, and the objects that the workloads read and patch.
pub(super) async fn fill(endpoint: &ApiEndpoint, objects: usize) -> Result<()> {
    let mut connections = endpoint.connect_many(FILLING_CLIENTS).await?;
    for name in ["filled", "created", "watched"] {
        connections[0]
            .call(post("/api/v1/namespaces", json!({"metadata": {"name": name}}).to_string()))
            .await?;
    }
    let request = move |number| (number < objects).then(|| create(FILLED, &format!("c{number}")));
    send_all(connections, request).await.map(drop)
}

fn create(collection: &str, name: &str) -> ApiRequest {
    post(
        collection,
        json!({"metadata": {"name": name}, "data": {"value": "x".repeat(VALUE_BYTES)}}).to_string(),
    )
}

fn post(path: &str, body: String) -> ApiRequest {
    ApiRequest { method: Method::POST, body, ..ApiRequest::get(path.into()) }
}

/// Sends requests with distinct numbers on all connections until there are no more, and counts them.
async fn send_all(
    connections: Vec<ApiConnection>,
    request: impl Fn(usize) -> Option<ApiRequest> + Copy + Send + 'static,
) -> Result<usize> {
    let (mut clients, count) = (JoinSet::new(), connections.len());
    for (index, mut connection) in connections.into_iter().enumerate() {
        clients.spawn(async move {
            let mut sent = 0;
            while let Some(request) = request(sent * count + index) {
                connection.call(request).await?;
                sent += 1;
            }
            Ok(sent)
        });
    }
    clients.join_all().await.into_iter().sum()
}
