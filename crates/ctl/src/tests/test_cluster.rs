//! The real API server with a store in memory, including its defaults, validation and admission.

use std::sync::Arc;

use rcgen::{CertificateParams, DnType, KeyPair};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::{CertificateDer, Server as TonicServer};
use xebec_apiserver::grpc::{PeerCertificates, ResourcesService};
use xebec_apiserver::testing::Fixture;
use xebec_client::{Client, Credentials, Identity, Trust};
use xebec_rpc::v1::pods_server::PodsServer;
use xebec_rpc::v1::resources_server::ResourcesServer;

use super::streams::FakeAgent;
use super::typed;

pub(super) const WEB: &str = "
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

pub(super) const HELD: &str = "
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

fn admin() -> CertificateDer<'static> {
    let mut params = CertificateParams::new(Vec::new()).expect("no names");
    params.distinguished_name.push(DnType::CommonName, "xebec-admin");
    params.distinguished_name.push(DnType::OrganizationName, "system:masters");
    let key = KeyPair::generate().expect("a key");
    params.self_signed(&key).expect("signed").der().clone()
}

/// Returns a client with administrator permissions.
pub(super) async fn cluster() -> Client {
    cluster_with(None).await
}

/// As `cluster`, with a server for the streams of pods.
pub(super) async fn cluster_with(agent: Option<FakeAgent>) -> Client {
    let fixture = Fixture::new().await;
    let chain: PeerCertificates = Arc::new(vec![admin()]);
    let service = ResourcesServer::with_interceptor(
        ResourcesService::new(fixture.server),
        move |mut request: tonic::Request<()>| {
            request.extensions_mut().insert(Arc::clone(&chain));
            Ok(request)
        },
    );
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let server = format!("http://{}", listener.local_addr().expect("bound")).parse().expect("a server");
    let services =
        TonicServer::builder().add_service(service).add_optional_service(agent.map(PodsServer::new));
    tokio::spawn(services.serve_with_incoming(TcpListenerStream::new(listener)));
    let nobody = Credentials { trust: Trust::Nobody, identity: Identity::Anonymous };
    Client::new(vec![server], &nobody).expect("usable")
}

pub(super) async fn applied(client: &Client, text: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("all.yaml");
    std::fs::write(&path, text).expect("written");
    let told = typed(client.clone(), &format!("apply -f {}", path.display())).await;
    assert!(!told.contains("[failed]"), "{told}");
}

/// A cluster with a Deployment, a ConfigMap and a node, and a temporary directory that replaces `DIR` in
/// command lines.
pub(super) struct TestCluster {
    pub(super) client: xebec_client::Client,
    pub(super) folder: tempfile::TempDir,
}

impl TestCluster {
    pub(super) async fn open() -> Self {
        let cluster = Self { client: cluster().await, folder: tempfile::tempdir().expect("a folder") };
        cluster.write("web.yaml", WEB);
        let made = cluster.xctl("apply -f DIR/web.yaml").await;
        assert_eq!(made, "deployment.apps/web created\nconfigmap/paint created\nnode/n1 created\n");
        cluster
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        std::fs::write(self.folder.path().join(name), text).expect("written");
    }

    pub(super) async fn xctl(&self, words: &str) -> String {
        let words = words.replace("DIR", &self.folder.path().display().to_string());
        typed(self.client.clone(), &words).await
    }

    /// Runs several command lines. Returns each with its output.
    pub(super) async fn session(&self, lines: &str) -> String {
        let mut text = String::new();
        for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
            text.push_str(&format!("$ xctl {line}\n{}", self.xctl(line).await));
        }
        text
    }
}
