//! The real API server with a store in memory, including its defaults, validation and admission.

use std::sync::Arc;

use rcgen::{CertificateParams, DnType, KeyPair};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::{CertificateDer, Server as TonicServer};
use xebec_apiserver::fake::FakeApiServer;
use xebec_apiserver::grpc::{HistoryService, PeerCertificates, ResourcesService};
use xebec_client::{Client, Credentials, Identity, Trust};
use xebec_rpc::v1::history_server::HistoryServer;
use xebec_rpc::v1::pods_server::PodsServer;
use xebec_rpc::v1::resources_server::ResourcesServer;

use super::run_xctl;
use super::streams::FakeAgent;

pub(super) const BASE_MANIFEST: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {app: web}}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - {name: web, image: 'example.com/web:1', ports: [{containerPort: 8080}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: paint}
data: {color: red}
---
apiVersion: v1
kind: Node
metadata: {name: n1}
";

pub(super) const FINALIZER_MANIFEST: &str = "
apiVersion: v1
kind: ConfigMap
metadata: {name: ledger, finalizers: [example.com/keep]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: shop, image: 'shop:1', envFrom: [{configMapRef: {name: ledger}}]}]}
";

fn certificate(user: &str, group: &str) -> CertificateDer<'static> {
    let mut params = CertificateParams::new(Vec::new()).expect("valid parameters");
    params.distinguished_name.push(DnType::CommonName, user);
    params.distinguished_name.push(DnType::OrganizationName, group);
    let key = KeyPair::generate().expect("key is generated");
    params.self_signed(&key).expect("certificate is signed").der().clone()
}

/// Returns a client with administrator permissions.
pub(super) async fn start_api_server() -> Client {
    start_api_server_with(None).await
}

/// Like `start_api_server`, with a server for the streams of pods.
pub(super) async fn start_api_server_with(agent: Option<FakeAgent>) -> Client {
    serve_as(&FakeApiServer::new().await, "xebec-admin", "system:masters", agent).await
}

/// Returns a client whose requests arrive in the name of this user.
pub(super) async fn serve_as(
    fixture: &FakeApiServer,
    user: &str,
    group: &str,
    agent: Option<FakeAgent>,
) -> Client {
    let chain: PeerCertificates = Arc::new(vec![certificate(user, group)]);
    let identify = move |mut request: tonic::Request<()>| {
        request.extensions_mut().insert(Arc::clone(&chain));
        Ok(request)
    };
    let history = HistoryServer::with_interceptor(HistoryService(fixture.server.clone()), identify.clone());
    let service = ResourcesServer::with_interceptor(ResourcesService::new(fixture.server.clone()), identify);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let server = format!("http://{}", listener.local_addr().expect("listener is bound"))
        .parse()
        .expect("valid server URL");
    let services = TonicServer::builder()
        .add_service(service)
        .add_service(history)
        .add_optional_service(agent.map(PodsServer::new));
    tokio::spawn(services.serve_with_incoming(TcpListenerStream::new(listener)));
    let anonymous = Credentials { trust: Trust::None, identity: Identity::Anonymous };
    Client::new(vec![server], &anonymous).expect("valid client settings")
}

pub(super) async fn apply_manifest(client: &Client, text: &str) {
    let directory = tempfile::tempdir().expect("directory is accessible");
    let path = directory.path().join("all.yaml");
    std::fs::write(&path, text).expect("file is written");
    let output = run_xctl(client.clone(), &format!("apply -f {}", path.display())).await;
    assert!(!output.contains("[failed]"), "{output}");
}

/// A cluster with a Deployment, a ConfigMap and a node, and a temporary directory that replaces `DIR` in
/// command lines.
pub(super) struct TestCluster {
    pub(super) client: xebec_client::Client,
    pub(super) directory: tempfile::TempDir,
}

impl TestCluster {
    pub(super) async fn start() -> Self {
        let cluster = Self {
            client: start_api_server().await,
            directory: tempfile::tempdir().expect("directory is accessible"),
        };
        cluster.write("web.yaml", BASE_MANIFEST);
        let created = cluster.xctl("apply -f DIR/web.yaml").await;
        assert_eq!(created, "deployment.apps/web created\nconfigmap/paint created\nnode/n1 created\n");
        cluster
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        std::fs::write(self.directory.path().join(name), text).expect("file is written");
    }

    pub(super) async fn xctl(&self, words: &str) -> String {
        let words = words.replace("DIR", &self.directory.path().display().to_string());
        run_xctl(self.client.clone(), &words).await
    }

    /// Runs several command lines. Returns each with its output.
    pub(super) async fn transcript(&self, lines: &str) -> String {
        let mut text = String::new();
        for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
            text.push_str(&format!("$ xctl {line}\n{}", self.xctl(line).await));
        }
        text
    }
}
