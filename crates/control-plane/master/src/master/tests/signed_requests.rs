//! Certificates from CertificateSigningRequests, and the ports that accept them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, RootCertStore, SupportedProtocolVersion};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use xebec_apimachinery::object::Object;
use xebec_apiserver::{Patch, Target};
use xebec_json::json;
use xebec_transport::bundle_verifier::BundleVerifier;

use super::*;
use crate::pki::{CertificateAuthority, ReservedAddresses};

/// A request of `jane` in `dev` and another group, which also asks for a master's address.
fn signing_request(key: &KeyPair, group: &str, usage: &str) -> Object {
    let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("an address");
    params.distinguished_name.push(DnType::CommonName, "jane");
    params.distinguished_name.push(DnType::OrganizationName, "dev");
    params.distinguished_name.push(DnType::CustomDnType(vec![2, 5, 4, 10]), group);
    let pem = params.serialize_request(key).expect("a request").pem().expect("PEM");
    Object::from_typed(&json!({"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
        "metadata": {"generateName": "jane"},
        "spec": {"request": STANDARD.encode(pem), "usages": [usage], "expirationSeconds": 600,
            "signerName": "kubernetes.io/kube-apiserver-client"}}))
}

async fn create(api: &ApiServer, request: Object) -> Target {
    let admin = RequestContext::internal("test");
    let target = Target::from_object(&request).expect("a kind");
    Target::from_object(&api.create(&admin, &target, request).await.expect("created")).expect("a kind")
}

/// Approves a request and waits for the signer.
async fn approve(api: &ApiServer, target: &Target) -> Object {
    let admin = RequestContext::internal("test");
    let mut revisions = api.store().revisions();
    let approval = Patch::Merge(json!({"status": {"conditions": [{"type": "Approved", "status": "True"}]}}));
    let approved =
        api.patch(&admin, &target.clone().subresource("approval"), &approval).await.expect("approved");
    loop {
        let current = api.get(&admin, target).await.expect("exists");
        if current.resource_version() != approved.resource_version() {
            return current;
        }
        tokio::time::timeout(Duration::from_secs(30), revisions.changed())
            .await
            .expect("in time")
            .expect("runs");
    }
}

async fn connects(
    ca: &CertificateAuthority,
    [client, server]: [&Arc<ServingCertificate>; 2],
    is_client_port: bool,
    version: &'static SupportedProtocolVersion,
) -> bool {
    let ca_der = certificate_der(ca.certificate()).expect("a CA");
    let mut roots = RootCertStore::empty();
    let port = if is_client_port { MasterPort::Client } else { MasterPort::Peer };
    let port = listen::tests::config_for(port, server.clone(), ca);
    roots.add(ca_der.into()).expect("a CA");
    let config = ClientConfig::builder_with_provider(xebec_transport::tls::provider())
        .with_protocol_versions(&[version])
        .expect("supported")
        .with_root_certificates(roots)
        .with_client_cert_resolver(client.clone());
    let (near, far) = tokio::io::duplex(1 << 16);
    let name = ServerName::try_from("127.0.0.1").expect("an address");
    let connecting = TlsConnector::from(Arc::new(config)).connect(name, near);
    Box::pin(futures::future::try_join(connecting, TlsAcceptor::from(Arc::new(port)).accept(far)))
        .await
        .is_ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn signed_certificate_is_a_client_and_never_a_master() {
    let master = TestMaster::start().await;
    let keys = master.shared.keys();
    let api = &master.shared.api;
    let ca = keys.authority();
    let key = KeyPair::generate().expect("a key");
    let wanted = create(api, signing_request(&key, "ops", "client auth")).await;
    let failed = approve(api, &create(api, signing_request(&key, "ops", "server auth")).await).await;
    assert!(xebec_model::condition::find(&failed, "Failed").is_some(), "{failed:?}");
    let pending = api.get(&RequestContext::internal("test"), &wanted).await.expect("exists");
    assert_eq!(pending.text(&["status", "certificate"]), "", "nobody has approved it");
    let pem = STANDARD.decode(approve(api, &wanted).await.text(&["status", "certificate"])).expect("base64");
    let pem = String::from_utf8(pem).expect("PEM");
    ca.assert_passes_strict_check(&pem);
    assert_eq!(user(&pem).groups, ["dev", "ops", "system:authenticated"]);
    let der = certificate_der(&pem).expect("a certificate");
    let validity = X509Certificate::from_der(&der).expect("parses").1.validity().clone();
    assert_eq!(validity.not_after.timestamp() - validity.not_before.timestamp(), 300 + 600);

    let jane = ServingCertificate::new(&key.serialize_pem(), &pem, ca.certificate()).expect("a pair");
    let purpose = CertificatePurpose::Peer { name: "m1".into(), names: vec!["127.0.0.1".into()] };
    let (peer_key, peer) = ca.issue(&purpose, master.shared.now()).expect("issued");
    let peer = ServingCertificate::new(&peer_key, &peer, ca.certificate()).expect("a pair");
    for (case, ends, is_client_port, version, expected) in [
        ("a client", [&jane, &peer], true, &TLS13, true),
        ("a TLS 1.2 client", [&jane, &peer], true, &TLS12, true),
        ("a client as a server", [&peer, &jane], true, &TLS13, false),
        ("a client as a peer", [&jane, &peer], false, &TLS13, false),
        ("a peer", [&peer, &peer], false, &TLS13, true),
        ("a TLS 1.2 peer", [&peer, &peer], false, &TLS12, false),
    ] {
        assert_eq!(connects(ca, ends, is_client_port, version).await, expected, "{case}");
    }
    // Earlier masters stored such requests.
    let reserved = ca.sign_requested(
        &signing_request(&key, "xebec:masters", "client auth"),
        &ReservedAddresses::new(&[], &[]),
        master.shared.now(),
    );
    assert_eq!(reserved, Err("spec.request: the organization \"xebec:masters\" is reserved".to_owned()));
    master.stop().await;
}

#[test]
fn serving_certificate_is_valid_for_one_address_that_is_not_reserved() {
    let now = SystemClock.now();
    let key = KeyPair::generate().expect("a key");
    let ca = CertificateAuthority::create("c-1", now).expect("a CA");
    let reserved =
        ReservedAddresses::new(&["192.0.2.1:6443".to_owned()], &["10.43.0.0/16".parse().expect("a network")]);
    let sign = |user: &str, names: &str| {
        let mut params =
            CertificateParams::new(names.split(' ').map(str::to_owned).collect::<Vec<_>>()).expect("names");
        params.distinguished_name.push(DnType::CommonName, user);
        params.distinguished_name.push(DnType::OrganizationName, "system:nodes");
        let pem = params.serialize_request(&key).expect("a request").pem().expect("PEM");
        let spec = json!({"request": STANDARD.encode(pem), "usages": ["server auth"],
            "signerName": "kubernetes.io/kubelet-serving"});
        ca.sign_requested(&Object::from_typed(&json!({"spec": spec})), &reserved, now)
    };
    let pem = sign("system:node:n1", "192.0.2.2 kubernetes").expect("signed");
    ca.assert_passes_strict_check(&pem);
    let [root, leaf] = [ca.certificate(), &pem].map(|pem| certificate_der(pem).expect("PEM").into());
    let verifier = BundleVerifier::new(vec![root], Vec::new());
    let passes = ["192.0.2.2", "192.0.2.1", "kubernetes"].map(|name| {
        verifier
            .verify_server_cert(&leaf, &[], &name.try_into().expect("a name"), &[], UnixTime::now())
            .is_ok()
    });
    assert_eq!((passes, ca.user_ignoring_expiry(&pem)), ([true, false, false], None));
    for address in ["192.0.2.1", "::ffff:192.0.2.1", "10.43.0.1", "127.0.0.1", "0.0.0.0"] {
        assert!(sign("system:node:n1", address).expect_err(address).contains("would pass as a master"));
    }
    for names in ["kubernetes", "192.0.2.2 192.0.2.1"] {
        assert!(sign("system:node:n1", names).expect_err(names).contains("exactly one IP address"));
    }
    assert!(sign("jane", "192.0.2.2").expect_err("no node").contains("the subject must be"));
}
