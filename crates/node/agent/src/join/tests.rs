//! Tests joining and renewing against a fake master with its own CA and TLS.

use std::os::unix::fs::PermissionsExt;
use std::sync::{Arc, Mutex};

use futures::stream::BoxStream;
use rcgen::{BasicConstraints, CertificateParams, CertificateSigningRequestParams, IsCa, Issuer, KeyPair};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::{Certificate, Identity as ServerIdentity, Server, ServerTlsConfig};
use tonic::{Request, Response, Status, Streaming};
use xebec_client::Client;
use xebec_rpc::v1::nodes_server::{Nodes, NodesServer};

use super::masters::parse_master_addresses;
use super::renewal::{rejoin_if_refused, renew, renew_if_due, store_ca};
use super::*;

/// The validity of issued certificates. TLS uses the wall clock, so they must be valid today. They are due
/// for renewal from 2016 on.
const VALID_YEARS: [i32; 2] = [2000, 2048];
/// The validity of an expired certificate.
const EXPIRED_YEARS: [i32; 2] = [2000, 2010];

struct TestAuthority {
    pem: String,
    key: String,
}

impl TestAuthority {
    fn new() -> Self {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::new(Vec::new()).expect("no names");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let pem = params.self_signed(&key).expect("signed").pem();
        Self { pem, key: key.serialize_pem() }
    }

    fn issuer(&self) -> Issuer<'static, KeyPair> {
        let key = KeyPair::from_pem(&self.key).expect("its key");
        Issuer::from_ca_cert_pem(&self.pem, key).expect("its certificate")
    }

    fn sign(&self, csr: &str, [from, until]: [i32; 2]) -> String {
        let request = CertificateSigningRequestParams::from_pem(csr).expect("a request");
        let mut params = CertificateParams::default();
        params.not_before = rcgen::date_time_ymd(from, 1, 1);
        params.not_after = rcgen::date_time_ymd(until, 1, 1);
        params.signed_by(&request.public_key, &self.issuer()).expect("signed").pem()
    }

    /// The hash that a token pins.
    fn hash(&self) -> String {
        xebec_transport::pinned::hash(&der(self.pem.as_bytes()))
    }
}

fn der(pem: &[u8]) -> Vec<u8> {
    CertificateDer::from_pem_slice(pem).expect("a certificate").to_vec()
}

/// A fake master. It records the certificate of each caller and the certificates in join requests, and may
/// refuse all requests.
struct FakeMaster {
    authority: TestAuthority,
    callers: Mutex<Vec<Option<Vec<u8>>>>,
    sent: Mutex<Vec<String>>,
    refuses: bool,
}

struct FakeNodesService(Arc<FakeMaster>);

impl FakeNodesService {
    fn issue<T>(&self, request: &Request<T>, csr: &str) -> Result<Response<v1::JoinNodeResponse>, Status> {
        let presented = request.peer_certs().and_then(|chain| chain.first().map(|der| der.to_vec()));
        self.0.callers.lock().expect("lock is not poisoned").push(presented);
        if self.0.refuses {
            return Err(Status::permission_denied("not today"));
        }
        Ok(Response::new(v1::JoinNodeResponse {
            certificate: self.0.authority.sign(csr, VALID_YEARS),
            ca_certificate: self.0.authority.pem.clone(),
            cluster_domain: xebec_model::well_known::DEFAULT_CLUSTER_DOMAIN.to_owned(),
            ..v1::JoinNodeResponse::default()
        }))
    }
}

#[tonic::async_trait]
impl Nodes for FakeNodesService {
    type SessionStream = BoxStream<'static, Result<v1::SessionDown, Status>>;
    type TunnelStream = BoxStream<'static, Result<v1::TunnelFrame, Status>>;

    async fn join(
        &self,
        request: Request<v1::JoinNodeRequest>,
    ) -> Result<Response<v1::JoinNodeResponse>, Status> {
        self.0.sent.lock().expect("lock is not poisoned").push(request.get_ref().certificate.clone());
        let csr = request.get_ref().csr.clone();
        self.issue(&request, &csr)
    }

    async fn review_certificate(
        &self,
        _request: Request<v1::ReviewCertificateRequest>,
    ) -> Result<Response<v1::ReviewCertificateResponse>, Status> {
        Err(Status::unimplemented("not part of these tests"))
    }

    async fn renew(
        &self,
        request: Request<v1::RenewNodeRequest>,
    ) -> Result<Response<v1::JoinNodeResponse>, Status> {
        let csr = request.get_ref().csr.clone();
        self.issue(&request, &csr)
    }

    async fn session(
        &self,
        _: Request<Streaming<v1::SessionUp>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        Err(Status::unimplemented("no sessions here"))
    }

    async fn tunnel(
        &self,
        _: Request<Streaming<v1::TunnelFrame>>,
    ) -> Result<Response<Self::TunnelStream>, Status> {
        Err(Status::unimplemented("no tunnels here"))
    }
}

/// A node that has joined a fake master.
struct TestNode {
    fake: Arc<FakeMaster>,
    config: AgentConfig,
    pki: NodePki,
    dir: tempfile::TempDir,
}

impl TestNode {
    async fn new(refuses: bool, validity: [i32; 2]) -> Self {
        xebec_transport::tls::install_provider();
        let fake = Arc::new(FakeMaster {
            authority: TestAuthority::new(),
            callers: Mutex::default(),
            sent: Mutex::default(),
            refuses,
        });
        let address = serve(fake.clone()).await;
        let dir = tempfile::tempdir().expect("a folder");
        let config = AgentConfig {
            name: "n1".to_owned(),
            taints: Vec::new(),
            external_address: None,
            data_dir: dir.path().join("data"),
            address: "127.0.0.1".parse().expect("an address"),
            masters: vec![address],
            token_file: None,
            images_dir: None,
            registries: Default::default(),
            registries_file: None,
            network: Default::default(),
            labels: Default::default(),
            pod_pids_limit: crate::DEFAULT_POD_PIDS_LIMIT,
            fencing: None,
            kubelet: Default::default(),
            static_pods_dir: None,
            allowed_unsafe_sysctls: Vec::new(),
            container_logs: Default::default(),
            cpu_manager_policy: Default::default(),
            deleted_volume_hours: 24,
            enable_selinux: false,
            allow_upgrades: false,
            image_credential_provider: None,
            system_reserved: Default::default(),
            eviction: Default::default(),
        };
        let pki = NodePki::open(&config.data_dir).expect("a folder");
        let csr = signing_request(&pki.load_or_create_key("node.key").expect("a key")).expect("a request");
        pki.write("ca.crt", fake.authority.pem.as_bytes()).expect("written");
        pki.write("node.crt", fake.authority.sign(&csr, validity).as_bytes()).expect("written");
        Self { fake, config, pki, dir }
    }

    fn client(&self) -> Client {
        let servers = parse_master_addresses(&self.config.masters).expect("servers");
        Client::new(servers, &self.pki.credentials().expect("files")).expect("usable")
    }

    fn write_token(&mut self, id: &str) {
        let path = self.config.token_file.insert(self.dir.path().join("token"));
        fs::write(path, format!("xbc1{}.{id}.5678\n", self.fake.authority.hash())).expect("a token");
    }

    /// Tries as the agent does, until that fails or changes the certificate. A slow answer does neither.
    async fn rejoin(&self, client: &Client) -> Result<(), String> {
        let before = self.certificate_der();
        while self.certificate_der() == before {
            rejoin_if_refused(&self.config, client, &self.pki).await.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    fn certificate_der(&self) -> Vec<u8> {
        der(&self.pki.read("node.crt").expect("a certificate"))
    }

    fn callers(&self) -> Vec<Option<Vec<u8>>> {
        std::mem::take(&mut *self.fake.callers.lock().expect("lock is not poisoned"))
    }

    /// The files in the folder, with their modes.
    fn files(&self) -> Vec<(String, u32)> {
        let entries = fs::read_dir(self.config.data_dir.join("pki")).expect("a folder").map(|entry| {
            let entry = entry.expect("an entry");
            let mode = entry.metadata().expect("the path exists").permissions().mode() & 0o777;
            (entry.file_name().to_string_lossy().into_owned(), mode)
        });
        let mut files: Vec<_> = entries.collect();
        files.sort();
        files
    }
}

fn private_files(names: [&str; 3]) -> Vec<(String, u32)> {
    names.map(|name| (name.to_owned(), 0o600)).to_vec()
}

async fn serve(fake: Arc<FakeMaster>) -> String {
    let key = KeyPair::generate().expect("a key");
    let params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).expect("a name");
    let certificate = params.signed_by(&key, &fake.authority.issuer()).expect("signed").pem();
    let chain = format!("{certificate}{}", fake.authority.pem);
    let tls = ServerTlsConfig::new()
        .identity(ServerIdentity::from_pem(chain, key.serialize_pem()))
        .client_ca_root(Certificate::from_pem(&fake.authority.pem))
        .client_auth_optional(true);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let mut server = Server::builder().tls_config(tls).expect("a TLS configuration");
    let server = server.add_service(NodesServer::new(FakeNodesService(fake)));
    tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
    address
}

/// A day in the given year.
fn in_year(year: i32) -> Timestamp {
    format!("{year}-06-01T00:00:00Z").parse().expect("a time")
}

#[tokio::test]
async fn renewed_certificate_is_private_and_used_from_the_next_connection_on() {
    let node = TestNode::new(false, VALID_YEARS).await;
    let client = node.client();
    let mut presented = vec![Some(node.certificate_der())];
    for _ in 0..2 {
        renew(&client, &node.pki).await.expect("renewed");
        assert_eq!(
            node.files(),
            private_files(["ca.crt", "node.crt", "node.key"]),
            "no temporary file is left"
        );
        assert!(!presented.contains(&Some(node.certificate_der())), "the certificate is new");
        presented.push(Some(node.certificate_der()));
    }
    presented.pop();
    assert_eq!(node.callers(), presented, "each renewal presents the previous certificate");
}

#[test]
fn data_folder_becomes_private() {
    let dir = tempfile::tempdir().expect("a folder");
    let mode = |path: &Path| fs::metadata(path).expect("the path exists").permissions().mode() & 0o777;
    for name in ["", "pki"] {
        let path = dir.path().join(name);
        fs::create_dir_all(&path).expect("created");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("set");
    }
    NodePki::open(dir.path()).expect("created");
    assert_eq!((mode(dir.path()), mode(&dir.path().join("pki"))), (0o700, 0o700));
}

#[tokio::test]
async fn refused_renewal_changes_nothing() {
    let node = TestNode::new(true, VALID_YEARS).await;
    let client = node.client();
    let before = node.certificate_der();
    let error = renew(&client, &node.pki).await.expect_err("refused").to_string();
    assert_eq!(error, "join: renewal: not today");
    assert_eq!(node.certificate_der(), before);
    node.pki.credentials().expect("the credentials are readable");
    assert_eq!(node.files(), private_files(["ca.crt", "node.crt", "node.key"]));
}

#[tokio::test]
async fn certificate_is_renewed_when_it_is_due() {
    let node = TestNode::new(false, VALID_YEARS).await;
    let client = node.client();
    let first = node.certificate_der();
    renew_if_due(&node.config, &client, &node.pki, in_year(2010)).await.expect("no renewal is due");
    assert_eq!((node.callers(), node.certificate_der()), (vec![], first.clone()));
    renew_if_due(&node.config, &client, &node.pki, in_year(2030)).await.expect("renewed");
    assert_eq!(node.callers(), [Some(first.clone())]);
    assert_ne!(node.certificate_der(), first);
}

#[tokio::test]
async fn an_expired_certificate_is_replaced_by_the_token() {
    let mut node = TestNode::new(false, EXPIRED_YEARS).await;
    let now = in_year(2026);
    let expired = node.certificate_der();
    let crt = node.pki.path("node.crt");
    let crt = crt.display();
    let error = join(&node.config, &node.pki, now).await.expect_err("no token").to_string();
    let fix = "token_file: specify a file with a node token (`xctl token create`)";
    assert_eq!(error, format!("join: {crt} has expired; {fix}"));

    let token = node.dir.path().join("token");
    node.config.token_file = Some(token.clone());
    let error = join(&node.config, &node.pki, now).await.expect_err("no file").to_string();
    assert!(error.starts_with(&format!("join: {crt} has expired; {}: ", token.display())), "{error}");
    assert!(error.ends_with(": write a new node token into it (`xctl token create`)"), "{error}");
    assert!(needs_token(&node.config).expect("readable"));

    fs::write(&token, format!("xbc1{}.1234.5678\n", node.fake.authority.hash())).expect("a token");
    let read = |name: &str| String::from_utf8(node.pki.read(name).expect("a file")).expect("PEM");
    let [key, certificate] = ["node.key", "node.crt"].map(read);
    join(&node.config, &node.pki, now).await.expect("rejoined");
    assert_eq!(node.callers(), [None::<Vec<u8>>], "TLS does not use the expired certificate");
    assert_ne!(node.certificate_der(), expired);
    assert_eq!(read("node.key"), key, "the key is unchanged");
    assert_eq!(
        *node.fake.sent.lock().expect("lock is not poisoned"),
        [certificate],
        "the request carries the old certificate"
    );
    assert!(!needs_token(&node.config).expect("readable"));
    assert_eq!(node.files(), private_files(["ca.crt", "node.crt", "node.key"]));

    fs::remove_file(&token).expect("the path exists");
    join(&node.config, &node.pki, now).await.expect("a joined node needs no token");
    assert!(node.callers().is_empty());
}

/// The answer may be lost after the master has stored the key.
#[tokio::test]
async fn repeated_join_request_uses_the_same_key() {
    let mut node = TestNode::new(true, VALID_YEARS).await;
    let token = node.dir.path().join("token");
    fs::write(&token, format!("xbc1{}.1234.5678\n", node.fake.authority.hash())).expect("a token");
    node.config.token_file = Some(token);
    for name in ["node.key", "node.crt"] {
        fs::remove_file(node.pki.path(name)).expect("the path exists");
    }
    let mut keys = Vec::new();
    for _ in 0..2 {
        join(&node.config, &node.pki, in_year(2026)).await.expect_err("refused");
        keys.push(node.pki.read("node.key").expect("a key"));
    }
    assert_eq!(keys[0], keys[1]);
}

#[tokio::test]
async fn certificate_of_a_ca_that_a_restore_took_back_is_replaced_by_the_token() {
    let mut node = TestNode::new(false, VALID_YEARS).await;
    let csr = signing_request(&node.pki.load_or_create_key("node.key").expect("a key")).expect("a request");
    node.pki.write("node.crt", TestAuthority::new().sign(&csr, VALID_YEARS).as_bytes()).expect("written");
    let client = node.client();
    let error = node.rejoin(&client).await.expect_err("no token");
    assert!(error.contains("run `xebec join` with it, or write it into token_file"), "{error}");
    node.write_token("new");
    node.pki.write(masters::EPOCH_FILE, b"7").expect("written");
    node.rejoin(&client).await.expect("rejoined");
    renew(&client, &node.pki).await.expect("the running client is accepted");
    assert!(node.pki.has(masters::EPOCH_FILE), "the node has trusted this CA all along");
}

#[tokio::test]
async fn only_a_new_token_leads_back_to_a_retired_ca() {
    let mut node = TestNode::new(false, VALID_YEARS).await;
    let client = node.client();
    node.write_token("old");
    store_ca(&node.config, &client, &node.pki, &TestAuthority::new().pem).expect("stored");
    let error = node.rejoin(&client).await.expect_err("the token is barred");
    assert!(error.contains("the CA of this token was retired"), "{error}");
    assert!(node.callers().is_empty());
    node.write_token("new");
    node.pki.write(masters::EPOCH_FILE, b"7").expect("written");
    node.rejoin(&client).await.expect("rejoined");
    assert!(!node.pki.has(masters::EPOCH_FILE), "this may be another cluster");
    assert_eq!(node.pki.read("ca.crt").expect("a file"), node.fake.authority.pem.as_bytes());
}
