//! The kubelet port over TLS on loopback: its callers, its pages and its certificate.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, CertifiedIssuer, DnType, IsCa,
    KeyPair,
};
use rustls::ClientConfig;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use xebec_apimachinery::object::Object;
use xebec_client::fake::{FakeMaster, Fault, client_for};
use xebec_client::{ApiError, Reason};
use xebec_runtime::fake::Behavior;
use xebec_transport::bundle_verifier::BundleVerifier;

use super::test_cluster::{TestCluster, single_container};
use crate::clock::Clock;
use crate::join::pki::NodePki;
use crate::kubelet_port::{KubeletServer, bind};
use crate::{AgentConfig, CertificateFiles};

struct TestPort {
    cluster: TestCluster,
    /// Gets only the calls of the port.
    api: FakeMaster,
    ca: CertifiedIssuer<'static, KeyPair>,
    address: SocketAddr,
}

impl TestPort {
    /// The configured certificate, `own.pem`, does not exist yet.
    async fn start() -> Self {
        let cluster = TestCluster::start().await;
        let api = FakeMaster::start().await;
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().expect("a key")).expect("a CA");
        let mut config = AgentConfig { address: Ipv4Addr::LOCALHOST.into(), ..cluster.config.clone() };
        let own = config.data_dir.join("own.pem");
        config.kubelet.certificate = Some(CertificateFiles { cert_file: own.clone(), key_file: own });
        let pki = NodePki::open(&config.data_dir).expect("a folder");
        pki.write("ca.crt", ca.pem().as_bytes()).expect("written");
        let listener = TcpListener::bind((config.address, 0)).await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let metrics = cluster.pod_tasks.metrics.clone();
        let server = KubeletServer::new(&config, &client_for(&[&api]), &pki, &Clock::wall(), metrics);
        tokio::spawn(server.run(listener));
        Self { cluster, api, ca, address }
    }

    /// The response, from its status on.
    async fn send(&self, tls: ClientConfig, path: &str, token: &str) -> io::Result<String> {
        let stream = TcpStream::connect(self.address).await?;
        let mut text = String::new();
        let mut stream = TlsConnector::from(Arc::new(tls)).connect(self.address.ip().into(), stream).await?;
        stream
            .write_all(format!("GET {path} HTTP/1.1\r\nAuthorization: Bearer {token}\r\n\r\n").as_bytes())
            .await?;
        stream.read_to_string(&mut text).await?;
        Ok(text.replacen("HTTP/1.1 ", "", 1))
    }

    async fn get(&self, path: &str, token: &str) -> String {
        self.send(BundleVerifier::insecure().into_config().with_no_client_auth(), path, token)
            .await
            .expect("answered")
    }

    async fn verifies(&self) -> bool {
        skip_seconds(2).await;
        let verifier = BundleVerifier::new(vec![self.ca.der().clone()], Vec::new());
        self.send(verifier.into_config().with_no_client_auth(), "/", "").await.is_ok()
    }

    fn requests(&self) -> Vec<Object> {
        self.api.store.list("certificates.k8s.io/certificatesigningrequests", "")
    }
}

async fn skip_seconds(seconds: u64) {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(seconds)).await;
    tokio::time::resume();
}

#[tokio::test]
async fn callers_need_a_token_and_a_permission() {
    let port = TestPort::start().await;
    for (path, token, status) in [
        ("/healthz", "", "401"),
        ("/metrics", "wrong", "401"),
        ("/metrics/resource", "valid-proxy", "403"),
        ("/healthz", "valid-metrics", "403"),
        ("/healthz", "valid-proxy", "200"),
        ("/pods", "valid-metrics", "404"),
        ("/api/v1/pods", "valid-metrics", "421"),
        ("/metrics", "valid-metrics", "200"),
    ] {
        assert_eq!(&port.get(path, token).await[..3], status, "{path} {token}");
    }
    for _ in 0..3 {
        port.api.fail_next(Fault::Refuse(ApiError::new(Reason::Forbidden, "no")));
    }
    assert_eq!(&port.get("/metrics", "valid-metrics").await[..3], "200", "the reviews are cached");
    skip_seconds(10).await;
    assert_eq!(&port.get("/metrics", "valid-metrics").await[..3], "503");
}

#[tokio::test]
async fn only_client_certificates_of_the_cluster_name_a_user() {
    let port = TestPort::start().await;
    let key = KeyPair::generate().expect("a key");
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "metrics");
    for (certificate, is_served) in
        [(params.signed_by(&key, &port.ca), true), (params.self_signed(&key), false)]
    {
        let chain = vec![certificate.expect("signed").into()];
        let key = key.serialize_der().try_into().expect("a key");
        let tls = BundleVerifier::insecure().into_config().with_client_auth_cert(chain, key).expect("a pair");
        assert_eq!(port.send(tls, "/metrics", "").await.is_ok_and(|text| text.starts_with("200")), is_served);
    }
}

#[tokio::test]
async fn a_certificate_that_no_master_reviews_is_refused() {
    let port = TestPort::start().await;
    let key = KeyPair::generate().expect("a key");
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "metrics");
    let chain = vec![params.signed_by(&key, &port.ca).expect("signed").into()];
    let key = key.serialize_der().try_into().expect("a key");
    let tls = BundleVerifier::insecure().into_config().with_client_auth_cert(chain, key).expect("a pair");
    for _ in 0..100 {
        port.api.fail_next(Fault::Refuse(ApiError::new(Reason::NotImplemented, "no such method")));
    }
    let text = port.send(tls, "/metrics", "").await.expect("answered");
    assert!(text.starts_with("503") && text.contains("the review of the certificate failed"), "{text}");
}

#[tokio::test]
async fn pages_show_running_containers() {
    let port = TestPort::start().await;
    port.cluster.runtime.add_image("nginx", Behavior::Run);
    let uid = port.cluster.bind("shop", single_container("nginx", "Always"));
    port.cluster.until_running("shop").await;
    port.cluster.runtime.set_memory(&uid, "web.0", 4096);
    let memory = r#"container_memory_working_set_bytes{container="web",namespace="default",pod="shop""#;
    for (path, line) in [
        ("/metrics", "kubelet_running_pods 1.0".to_owned()),
        ("/metrics/resource", format!("{memory}}} 4096.0")),
        ("/metrics/cadvisor", format!(r#"{memory},image="nginx",name="{uid}/web.0"}} 4096.0"#)),
    ] {
        let page = port.get(path, "valid-metrics").await;
        assert!(page.lines().any(|found| found == line), "{line}: {page}");
    }
}

#[tokio::test]
async fn certificate_is_requested_on_first_use_and_again_when_it_is_old() {
    let port = TestPort::start().await;
    assert_eq!(port.requests(), []);
    assert_eq!((port.verifies().await, port.verifies().await, port.requests().len()), (false, false, 1));
    let mut request = port.requests().remove(0);
    let pem = STANDARD.decode(request.text(&["spec", "request"])).expect("base64");
    let mut wanted =
        CertificateSigningRequestParams::from_pem(&String::from_utf8_lossy(&pem)).expect("valid");
    wanted.params.not_after = rcgen::date_time_ymd(2075, 1, 1);
    request
        .set(&["status", "certificate"], STANDARD.encode(wanted.signed_by(&port.ca).expect("signed").pem()));
    port.api.store.put(request);
    assert_eq!((port.verifies().await, port.requests().len()), (true, 1));
    assert_eq!((port.verifies().await, port.requests().len()), (true, 2));
}

#[tokio::test]
async fn configured_certificate_needs_no_request_while_it_is_valid() {
    let port = TestPort::start().await;
    let key = KeyPair::generate().expect("a key");
    let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("an address");
    for (year, expected) in [(2075, (true, 0)), (2001, (false, 1))] {
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        let pem = params.signed_by(&key, &port.ca).expect("signed").pem() + &key.serialize_pem();
        fs::write(port.cluster.config.data_dir.join("own.pem"), pem).expect("written");
        assert_eq!((port.verifies().await, port.requests().len()), expected);
    }
}

#[tokio::test]
async fn busy_or_disabled_port_stays_closed() {
    let busy = TestPort::start().await.address;
    assert!(bind(busy.ip(), busy.port()).await.is_none() && bind(busy.ip(), 0).await.is_none());
}
