//! The certificates that a running master issues: for a node, for its own ports, and for the admin.

mod data_folder;
mod encryption;
mod node_joins;
mod own_threads;
mod revocations;
mod signed_requests;
mod upgrade;

use expect_test::expect;
use rcgen::{CertificateParams, DnType, KeyPair};
use rustls::pki_types::CertificateDer;
use tempfile::TempDir;
use tonic::Request;
use x509_parser::prelude::{FromDer as _, X509Certificate};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apiserver::User;
use xebec_apiserver::grpc::PeerCertificates;
use xebec_raft::proto::v1::IssueAdminRequest;
use xebec_raft::proto::v1::host_server::Host as _;
use xebec_rpc::v1;
use xebec_rpc::v1::nodes_server::Nodes as _;
use xebec_state::{Key, Operation, Transaction};

use super::*;
use crate::pki::{CertificatePurpose, ServingCertificate, certificate_der, generate_key_and_csr};
use crate::ports::ready_gate::ReadyGate;
use crate::services::{HostService, NodesService};

/// A cluster with one master, on ephemeral loopback ports.
struct TestMaster {
    shared: Arc<MasterContext>,
    tasks: JoinSet<()>,
    dir: TempDir,
}

impl TestMaster {
    async fn start() -> Self {
        let dir = tempfile::tempdir().expect("temporary folder");
        xebec_transport::tls::install_provider();
        let started =
            Box::pin(start(config(&dir), CancellationToken::new(), &Handle::current(), &Handle::current()))
                .await;
        let (shared, tasks) = started.expect("master starts");
        Self { shared, tasks, dir }
    }

    async fn stop(self) {
        self.shared.stop.cancel();
        stop_tasks(self.shared, self.tasks).await;
    }

    /// A certificate of the cluster for this user.
    fn certificate(&self, name: &str, group: &str) -> Vec<u8> {
        self.key_and_certificate(name, group).1
    }

    fn key_and_certificate(&self, name: &str, group: &str) -> (KeyPair, Vec<u8>) {
        let purpose = CertificatePurpose::Client { name: name.to_owned(), groups: vec![group.to_owned()] };
        let (key, pem) = self.shared.keys().authority().issue(&purpose, self.shared.now()).expect("issued");
        (KeyPair::from_pem(&key).expect("a key"), certificate_der(&pem).expect("a certificate"))
    }
}

fn config(dir: &TempDir) -> MasterConfig {
    MasterConfig {
        name: "m1".to_owned(),
        external_address: None,
        data_dir: dir.path().join("data"),
        client_address: "127.0.0.1:0".to_owned(),
        peer_address: "127.0.0.1:0".to_owned(),
        bootstrap: true,
        join: Vec::new(),
        token_file: None,
        admin_kubeconfig: None,
        oidc: None,
        token_webhook: None,
        audit: None,
        encryption_provider_config: None,
        manifests_dir: None,
        allow_upgrades: false,
        envtest: None,
        cluster: ClusterConfig::default(),
    }
}

/// A request for renewal, over a connection with this certificate.
fn renewal_request(certificate: Option<Vec<u8>>, csr: &str) -> Request<v1::RenewNodeRequest> {
    request_with_certificate(certificate, v1::RenewNodeRequest { csr: csr.to_owned() })
}

/// A request over a connection with this certificate.
fn request_with_certificate<T>(certificate: Option<Vec<u8>>, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if let Some(der) = certificate {
        let chain: PeerCertificates = Arc::new(vec![CertificateDer::from(der)]);
        request.extensions_mut().insert(chain);
    }
    request
}

fn user(pem: &str) -> User {
    xebec_apiserver::authentication::certificate(&certificate_der(pem).expect("a certificate"))
        .expect("a user")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_can_renew_only_its_own_certificate() {
    let master = TestMaster::start().await;
    let service = NodesService(master.shared.clone());
    let (key, node) = master.key_and_certificate("system:node:n1", "system:nodes");
    node_joins::register(&master, &node).await;
    // The CSR requests another identity.
    let mut requested = CertificateParams::default();
    requested.distinguished_name.push(DnType::CommonName, "system:node:n2");
    requested.distinguished_name.push(DnType::OrganizationName, "system:masters");
    let csr = requested.serialize_request(&key).expect("a request").pem().expect("PEM");

    let answer =
        service.renew(renewal_request(Some(node.clone()), &csr)).await.expect("renewed").into_inner();
    let renewed = user(&answer.certificate);
    assert_eq!((renewed.name.as_str(), renewed.node()), ("system:node:n1", Some("n1")));
    assert!(!renewed.groups.iter().any(|group| group == "system:masters"), "{:?}", renewed.groups);
    assert_eq!(answer.ca_certificate, master.shared.keys().authority().certificate());
    let der = certificate_der(&answer.certificate).expect("a certificate");
    let (_, parsed) = X509Certificate::from_der(&der).expect("parses");
    assert_eq!(&*parsed.public_key().subject_public_key.data, key.public_key_raw());

    let csr = csr.as_str();
    let cases = [
        ("an admin", Some(master.certificate("xebec-admin", "system:masters")), csr),
        ("a master", Some(master.certificate("m1", "xebec:masters")), csr),
        ("a node by name only", Some(master.certificate("system:node:n1", "guests")), csr),
        ("nobody", None, csr),
        ("a node without a request", Some(node), "please"),
    ];
    let mut output = String::new();
    for (caller, certificate, csr) in cases {
        let status = service.renew(renewal_request(certificate, csr)).await.expect_err(caller);
        output += &format!("{caller}: {:?}: {}\n", status.code(), status.message());
    }
    drop(service);
    master.stop().await;
    expect![[r#"
        an admin: PermissionDenied: User "xebec-admin" is not a node agent
        a master: PermissionDenied: User "m1" is not a node agent
        a node by name only: PermissionDenied: User "system:node:n1" is not a node agent
        nobody: Unauthenticated: Unauthorized: no credentials: present a client certificate of this cluster's CA, or a bearer token
        a node without a request: InvalidArgument: certificates: csr: Could not parse certificate signing request
    "#]]
    .assert_eq(&output);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn master_renews_the_certificates_of_both_its_ports() {
    let master = TestMaster::start().await;
    let files = PkiFiles::open(&master.dir.path().join("data")).expect("PKI folder opens");
    let ca = &master.shared.keys().client_bundle();
    let names = ["serving", "peer"];
    let read = |name: &str| files.read_text(name).expect("a file");
    let before = names.map(|name| (read(&format!("{name}.key")), read(&format!("{name}.crt"))));
    key_upkeep::adopt(&master.shared, master.shared.keys()).expect("renewed");
    for (name, (old_key, old_certificate)) in names.into_iter().zip(before) {
        let key = read(&format!("{name}.key"));
        let certificate = read(&format!("{name}.crt"));
        assert!(key != old_key && certificate != old_certificate, "{name}: key and certificate are new");
        assert_eq!(user(&certificate).name, user(&old_certificate).name, "{name}: the subject is unchanged");
        ServingCertificate::new(&key, &certificate, ca).expect("valid key pair");
    }
    master.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_transaction_is_reported_as_too_large() {
    let master = TestMaster::start().await;
    let value = vec![b'x'; xebec_raft::MAX_TRANSACTION_BYTES].into();
    let operations = vec![Operation::Put(Key::new("configmaps", "default", "large"), value)];
    let transaction = Transaction { operations, ..Transaction::default() };
    let outcome = master.shared.api.store().propose(transaction).await;
    let error = ApiError::from(outcome.expect_err("too large"));
    assert_eq!(error.reason, Reason::RequestEntityTooLarge);
    assert!(error.message.contains("exceeds the limit of 16777216"), "{error}");
    master.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sole_master_updates_its_address() {
    let TestMaster { shared, tasks, dir } = TestMaster::start().await;
    shared.stop.cancel();
    stop_tasks(shared, tasks).await;
    let [client_address, peer_address] = ["127.0.0.2:0", "127.0.0.3:0"].map(str::to_owned);
    let moved = MasterConfig { client_address, peer_address, ..config(&dir) };
    let (shared, tasks) =
        Box::pin(start(moved.clone(), CancellationToken::new(), &Handle::current(), &Handle::current()))
            .await
            .expect("master starts");
    let members = shared.node.members();
    assert_eq!((members.len(), &members[0].member), (1, &bootstrap::member_from_config(&moved)));
    assert!(members[0].voter);
    assert_eq!(shared.master_addresses(), ["127.0.0.2:0"]);
    TestMaster { shared, tasks, dir }.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn master_files_authorize_an_admin_certificate() {
    let master = TestMaster::start().await;
    let service = HostService(ReadyGate::default());
    service.0.open(master.shared.clone());
    let own_id = master.shared.node.members()[0].raft_id;
    let (_, csr) = generate_key_and_csr().expect("a request");
    let issue = async |to: u64, csr: &str| {
        let envelope = master.shared.node.envelope(to);
        service.issue_admin(Request::new(IssueAdminRequest { envelope, csr: csr.to_owned() })).await
    };
    let issued = issue(own_id, &csr).await.expect("issued").into_inner();
    let admin = user(&issued.certificate);
    assert_eq!((admin.name.as_str(), admin.groups[0].as_str()), ("xebec-admin", "system:masters"));
    assert_eq!(issued.client_addresses, std::slice::from_ref(&master.shared.config.client_address));
    let mut output = String::new();
    for (case, to, csr) in [("another master", own_id ^ 1, csr.as_str()), ("no request", own_id, "please")] {
        let status = issue(to, csr).await.expect_err(case);
        output += &format!("{case}: {:?}: {}\n", status.code(), status.message());
    }
    drop(service);
    master.stop().await;
    expect![[r#"
        another master: FailedPrecondition: this address now belongs to another master
        no request: InvalidArgument: certificates: csr: Could not parse certificate signing request
    "#]]
    .assert_eq(&output);
}
