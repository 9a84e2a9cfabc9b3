//! Trust bundles and pod certificates in projected volumes. The test is the signer.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{KeyPair, PublicKeyData as _};
use x509_parser::prelude::{FromDer as _, X509CertificationRequest};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;
use xebec_tests::skips::root_or_skip;

use super::test_cluster::TestCluster;

const REQUESTS: &str = "certificates.k8s.io/podcertificaterequests";

/// Binds the pod `a` with one projected source, and returns the volume's folder.
fn bind_pod(cluster: &TestCluster, source: Value) -> PathBuf {
    cluster.put(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}}));
    let account = json!({"name": "default", "namespace": "default"});
    cluster.put(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account}));
    cluster.runtime.add_image("nginx", Behavior::Run);
    let container =
        json!({"name": "web", "image": "nginx", "volumeMounts": [{"name": "v", "mountPath": "/v"}]});
    let volume = json!({"name": "v", "projected": {"sources": [source]}});
    let uid = cluster.bind("a", json!({"containers": [container], "volumes": [volume]}));
    cluster.config.data_dir.join("volumes").join(uid).join("v")
}

async fn until_waiting_for(cluster: &TestCluster, text: &str) {
    let message = |cluster: &TestCluster| cluster.container("a")["state"]["waiting"]["message"].clone();
    cluster.until(text, |cluster| message(cluster).as_str().is_some_and(|all| all.contains(text))).await;
}

/// A PEM block with a DER sequence of one byte.
fn anchor(byte: u8) -> String {
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", STANDARD.encode([0x30, 1, byte]))
}

fn put_bundle(cluster: &TestCluster, name: &str, signer: &str, state: &str, text: &str) {
    cluster.put(json!({"apiVersion": "certificates.k8s.io/v1", "kind": "ClusterTrustBundle",
        "metadata": {"name": name, "labels": {"state": state}},
        "spec": {"signerName": signer, "trustBundle": text}}));
}

#[tokio::test(start_paused = true)]
async fn pod_waits_for_its_trust_bundles_and_follows_them() {
    let cluster = TestCluster::start().await;
    put_bundle(&cluster, "other", "example.com/other", "live", &anchor(8));
    put_bundle(&cluster, "old", "example.com/a", "retired", &anchor(9));
    let selector = json!({"matchLabels": {"state": "live"}});
    let source = json!({"signerName": "example.com/a", "labelSelector": selector, "path": "ca"});
    let file = bind_pod(&cluster, json!({"clusterTrustBundle": source})).join("ca");
    until_waiting_for(&cluster, "no ClusterTrustBundle of the signer \"example.com/a\"").await;
    put_bundle(&cluster, "first", "example.com/a", "live", &anchor(2));
    cluster.until_running("a").await;
    assert_eq!(fs::read_to_string(&file).expect("a file"), anchor(2));
    let text = format!("a comment\n{}{}", anchor(2), anchor(1).replace('\n', "\r\n"));
    put_bundle(&cluster, "second", "example.com/a", "live", &text);
    cluster.advance_seconds(10).await;
    assert_eq!(fs::read_to_string(&file).expect("a file"), anchor(1) + &anchor(2));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn optional_bundle_gives_an_empty_file_of_its_user() {
    if !root_or_skip("a file of another user") {
        return;
    }
    let cluster = TestCluster::start().await;
    let source = json!({"name": "none", "optional": true, "path": "ca", "user": 4242});
    let file = bind_pod(&cluster, json!({"clusterTrustBundle": source})).join("ca");
    cluster.until_running("a").await;
    let written = fs::metadata(&file).expect("a file");
    assert_eq!((written.len(), written.uid(), written.mode() & 0o777), (0, 4242, 0o600));
    cluster.advance_seconds(10).await;
    assert_eq!(fs::metadata(&file).expect("a file").ino(), written.ino(), "it is not written again");
    cluster.stop().await;
}

fn certificate_source(key_type: &str) -> Value {
    json!({"podCertificate": {"signerName": "example.com/a", "keyType": key_type,
        "keyPath": "key", "certificateChainPath": "chain", "credentialBundlePath": "both"}})
}

fn find_open_request(cluster: &TestCluster) -> Option<Object> {
    let mut requests = cluster.api.store.list(REQUESTS, "default").into_iter();
    requests.find(|request| request.get(&["status"]).is_none())
}

/// Waits for a request and answers it.
async fn answer(cluster: &TestCluster, status: Value) -> Object {
    cluster.until("a request", |cluster| find_open_request(cluster).is_some()).await;
    let mut request = find_open_request(cluster).expect("a request");
    request.set(&["status"], status);
    cluster.api.store.put(request)
}

fn issued(chain: &str, refresh_minute: u32) -> Value {
    json!({"conditions": [{"type": "Issued", "status": "True"}], "certificateChain": chain,
        "beginRefreshAt": format!("2026-01-01T00:{refresh_minute:02}:00Z"), "notAfter": "2026-01-01T01:00:00Z"})
}

fn requested_key(request: &Object) -> Vec<u8> {
    let stub = STANDARD.decode(request.text(&["spec", "stubPKCS10Request"])).expect("base64");
    let (_, stub) = X509CertificationRequest::from_der(&stub).expect("a request");
    stub.certification_request_info.subject_pki.raw.to_vec()
}

#[tokio::test(start_paused = true)]
async fn certificate_is_renewed_with_a_new_key_and_kept_meanwhile() {
    let cluster = TestCluster::start().await;
    let folder = bind_pod(&cluster, certificate_source("ED25519"));
    let read = |name: &str| fs::read_to_string(folder.join(name)).expect("a file");
    let mounted_key = || KeyPair::from_pem(&read("key")).expect("a key").subject_public_key_info();
    until_waiting_for(&cluster, "check that the signer \"example.com/a\" runs").await;
    let first = answer(&cluster, issued("first", 2)).await;
    cluster.until_running("a").await;
    assert_eq!(first.text(&["spec", "podUID"]), cluster.pod("a").expect("the pod").uid());
    assert_eq!((mounted_key(), read("both")), (requested_key(&first), read("key") + "first"));
    cluster.advance_seconds(180).await;
    assert_eq!(cluster.api.store.list(REQUESTS, "default").len(), 2);
    assert_eq!((mounted_key(), read("chain")), (requested_key(&first), "first".to_owned()));
    let second = answer(&cluster, issued("second", 50)).await;
    cluster.advance_seconds(10).await;
    assert_ne!(requested_key(&first), requested_key(&second));
    assert_eq!((mounted_key(), read("chain")), (requested_key(&second), "second".to_owned()));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn deleted_request_is_repeated_and_denied_one_is_not() {
    let cluster = TestCluster::start().await;
    bind_pod(&cluster, certificate_source("ECDSAP256"));
    until_waiting_for(&cluster, "has no answer").await;
    let request = find_open_request(&cluster).expect("a request");
    assert!(cluster.api.store.remove(REQUESTS, "default", request.name()).is_some());
    let denied = json!({"type": "Denied", "status": "True", "reason": "Policy", "message": "not you"});
    answer(&cluster, json!({"conditions": [denied]})).await;
    until_waiting_for(&cluster, "(Denied, Policy: not you): replace the pod").await;
    cluster.advance_seconds(600).await;
    assert_eq!(cluster.api.store.list(REQUESTS, "default").len(), 1);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn unsupported_key_type_is_named() {
    let cluster = TestCluster::start().await;
    bind_pod(&cluster, certificate_source("RSA4096"));
    until_waiting_for(&cluster, "keyType \"RSA4096\" is not supported: use ECDSAP256").await;
    cluster.stop().await;
}
