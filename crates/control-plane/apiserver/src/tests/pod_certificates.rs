//! Who may request a pod's certificate, and which answers of a signer are accepted.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use xebec_apimachinery::error::ApiError;
use xebec_json::{Value, json};

use super::{admin, api, object, target, user};
use crate::Patch;

const REQUESTS: &str = "podcertificaterequests";

/// A value for `spec.stubPKCS10Request`.
pub(super) fn encoded_stub(key: &KeyPair) -> String {
    STANDARD.encode(CertificateParams::default().serialize_request(key).expect("a request").der())
}

fn request_spec(key: &KeyPair) -> Value {
    json!({"signerName": "example.com/a", "stubPKCS10Request": encoded_stub(key), "podName": "p", "podUID": "1",
        "nodeName": "n1", "nodeUID": "2", "serviceAccountName": "web", "serviceAccountUID": "3"})
}

fn with_changes(original: &Value, changes: &Value) -> Value {
    let mut changed = original.clone();
    xebec_json::merge_patch(&mut changed, changes);
    changed
}

#[track_caller]
fn assert_outcome<T>(outcome: Result<T, ApiError>, expected: &str) {
    let message = outcome.map_or_else(|error| error.message, |_| "accepted".to_owned());
    assert!(message.contains(expected), "{message}");
}

#[tokio::test]
async fn node_requests_only_what_its_pod_asks_for() {
    let api = api().await;
    let named = |name: &str| object(json!({"metadata": {"name": name}}));
    let node = api.create("nodes", named("n1")).await;
    let account = api.create("serviceaccounts", named("web")).await;
    let other_account = api.create("serviceaccounts", named("root")).await;
    let source = json!({"signerName": "example.com/a", "keyType": "ED25519", "keyPath": "key"});
    let pod = json!({"metadata": {"name": "p"}, "spec": {"nodeName": "n1", "serviceAccountName": "web",
        "containers": [{"name": "a", "image": "a"}],
        "volumes": [{"name": "v", "projected": {"sources": [{"podCertificate": source}]}}]}});
    let pod = api.create("pods", object(pod)).await;
    let uids = json!({"podUID": pod.uid(), "nodeUID": node.uid(), "serviceAccountUID": account.uid()});
    let spec = with_changes(&request_spec(&KeyPair::generate().expect("a key")), &uids);
    let mut forged = STANDARD.decode(spec["stubPKCS10Request"].as_str().expect("a text")).expect("base64");
    *forged.last_mut().expect("a signature") ^= 1;
    for (sender, changes, expected) in [
        ("n2", json!({}), "of another spec.nodeName"),
        ("n2", json!({"nodeName": "n2"}), "only for its own pods"),
        ("n1", json!({"podUID": "9"}), "spec.podUID is not the UID of pod \"p\""),
        ("n1", json!({"nodeUID": "9"}), "spec.nodeUID is not"),
        ("n1", json!({"serviceAccountUID": "9"}), "spec.serviceAccountUID is not"),
        ("n1", json!({"serviceAccountName": "root", "serviceAccountUID": other_account.uid()}), "of the pod"),
        ("n1", json!({"signerName": "example.com/b"}), "no podCertificate volume"),
        ("n1", json!({"stubPKCS10Request": "MAA="}), "must be a valid PKCS#10 CSR"),
        ("n1", json!({"stubPKCS10Request": STANDARD.encode(forged)}), "invalid signature"),
        ("n1", json!({}), "accepted"),
    ] {
        let request = object(json!({"metadata": {"name": "a"}, "spec": with_changes(&spec, &changes)}));
        let sender = user(&format!("system:node:{sender}"), &["system:nodes"]);
        assert_outcome(api.0.create(&sender, &target(REQUESTS, ""), request).await, expected);
    }
}

/// A certificate between two hours of 2026-11-24. The server's clock shows 10:00.
fn certificate(key: &KeyPair, hours: [u64; 2]) -> String {
    let mut params = CertificateParams::default();
    [params.not_before, params.not_after] =
        hours.map(|hour| date_time_ymd(2026, 11, 24) + Duration::from_secs(hour * 3600));
    params.self_signed(key).expect("signed").pem()
}

#[tokio::test]
async fn answer_fits_the_request_and_is_final() {
    let api = api().await;
    let [key, other_key] = [(); 2].map(|()| KeyPair::generate().expect("a key"));
    api.create(REQUESTS, object(json!({"metadata": {"name": "a"}, "spec": request_spec(&key)}))).await;
    let verdict = |kind: &str| json!({"type": kind, "status": "True", "reason": "R", "message": "", "lastTransitionTime": "2026-11-24T10:00:00Z"});
    let issued = json!({"conditions": [verdict("Issued")], "certificateChain": certificate(&key, [10, 34]),
        "notBefore": "2026-11-24T10:00:00Z", "beginRefreshAt": "2026-11-24T12:00:00Z", "notAfter": "2026-11-25T10:00:00Z"});
    for (changes, expected) in [
        (json!({"conditions": []}), "must be one true condition"),
        (json!({"conditions": [verdict("Issued"), verdict("Failed")]}), "must be one true condition"),
        (json!({"conditions": [verdict("Denied")]}), "must be empty when denying"),
        (json!({"certificateChain": "text"}), "X.509 certificates in PEM"),
        (
            json!({"certificateChain": certificate(&other_key, [10, 34])}),
            "not issued to the requested public key",
        ),
        (json!({"notAfter": "2026-11-26T10:00:00Z"}), "status.notAfter"),
        (
            json!({"certificateChain": certificate(&key, [10, 58]), "notAfter": "2026-11-26T10:00:00Z"}),
            "the lifetime",
        ),
        (json!({"beginRefreshAt": "2026-11-25T09:55:00Z"}), "status.beginRefreshAt"),
        (
            json!({"certificateChain": certificate(&key, [0, 13]), "notBefore": "2026-11-24T00:00:00Z",
            "notAfter": "2026-11-24T13:00:00Z"}),
            "within 5 minutes",
        ),
        (json!({}), "accepted"),
        (json!({"beginRefreshAt": "2026-11-24T13:00:00Z"}), "immutable"),
    ] {
        let patch = Patch::Merge(json!({"status": with_changes(&issued, &changes)}));
        assert_outcome(
            api.0.patch(&admin(), &target(REQUESTS, "a").subresource("status"), &patch).await,
            expected,
        );
    }
}
