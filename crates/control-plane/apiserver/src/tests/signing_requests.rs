//! Who may ask for, approve and sign a certificate.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{CertificateParams, DnType, KeyPair};
use xebec_json::json;

use super::rbac::{binding, person, put, role};
use super::{admin, api, object, target, user};
use crate::Patch;

/// A value for `spec.request`.
pub(super) fn encoded_request(group: &str) -> String {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::OrganizationName, group);
    encode(&params)
}

fn encode(params: &CertificateParams) -> String {
    let request = params.serialize_request(&KeyPair::generate().expect("a key")).expect("a request");
    STANDARD.encode(request.pem().expect("PEM"))
}

#[tokio::test]
async fn verdicts_need_their_verb_and_are_final() {
    let api = api().await;
    for (request, expected) in [
        ("AAAA".to_owned(), "spec.request: Invalid value: PEM block type"),
        (encoded_request("system:masters"), "with system:masters group is not allowed"),
        (encoded_request("xebec:masters"), "with xebec:masters group is not allowed"),
        (encoded_request("dev"), "accepted"),
    ] {
        let spec = json!({"request": request, "usages": ["client auth"], "signerName": "kubernetes.io/kube-apiserver-client"});
        let outcome = api
            .0
            .create(&admin(), &target("csr", ""), object(json!({"metadata": {"name": "a"}, "spec": spec})))
            .await;
        let message = outcome.map_or_else(|error| error.message, |_| "accepted".to_owned());
        assert!(message.contains(expected), "{message}");
    }
    for verb in ["approve", "sign"] {
        let rules = json!([{"verbs": ["patch"], "apiGroups": ["*"], "resources": ["*"]},
            {"verbs": [verb], "apiGroups": ["*"], "resources": ["signers"], "resourceNames": ["kubernetes.io/*"]}]);
        put(&api, role("ClusterRole", verb, rules)).await;
        put(&api, binding("ClusterRoleBinding", verb, ("ClusterRole", verb), person(verb))).await;
    }
    let [approved, denied] = ["Approved", "Denied"].map(|verdict| json!({"type": verdict, "status": "True"}));
    for (who, subresource, status, expected) in [
        ("sign", "approval", json!({"conditions": [approved]}), "not permitted to approve"),
        ("sign", "status", json!({"conditions": [approved]}), "only the subresource approval"),
        ("approve", "approval", json!({"conditions": [approved, denied]}), "mutually exclusive"),
        ("approve", "approval", json!({"conditions": [denied]}), "accepted"),
        ("approve", "approval", json!({"conditions": [approved]}), "may not remove"),
        ("approve", "status", json!({"certificate": "AAAA"}), "not permitted to sign"),
        ("sign", "status", json!({"certificate": "AAAA"}), "no matching PEM block"),
    ] {
        let target = target("csr", "a").subresource(subresource);
        let patch = Patch::Merge(json!({"status": status}));
        let outcome = api.0.patch(&user(who, &[]), &target, &patch).await;
        let message = outcome.map_or_else(|error| error.message, |_| "accepted".to_owned());
        assert!(message.contains(expected), "{message}");
    }
}

#[tokio::test]
async fn node_asks_only_for_its_own_identity() {
    let api = api().await;
    let node = user("system:node:n1", &["system:nodes"]);
    let refused = "can only create a node CSR with CN=system:node:n1";
    for (signer, usage, name, second_group, expected) in [
        ("kube-apiserver-client", "client auth", "jane", None, refused),
        ("kube-apiserver-client", "client auth", "system:node:n1", Some("ops"), refused),
        ("kube-apiserver-client-kubelet", "client auth", "system:node:n2", None, refused),
        ("kubelet-serving", "server auth", "system:node:n2", None, refused),
        ("kubelet-serving", "server auth", "system:node:n1", None, "accepted"),
    ] {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.distinguished_name.push(DnType::OrganizationName, "system:nodes");
        if let Some(group) = second_group {
            params.distinguished_name.push(DnType::CustomDnType(vec![2, 5, 4, 10]), group);
        }
        let signer = format!("kubernetes.io/{signer}");
        let spec = json!({"request": encode(&params), "usages": [usage], "signerName": signer});
        let request = object(json!({"metadata": {"name": "a"}, "spec": spec}));
        let outcome = api.0.create(&node, &target("csr", ""), request).await;
        let message = outcome.map_or_else(|error| error.message, |_| "accepted".to_owned());
        assert!(message.contains(expected), "{signer} for {name}: {message}");
    }
}

#[tokio::test]
async fn a_spec_stays_as_it_was_created_and_has_no_owner() {
    let api = api().await;
    let request = encoded_request("dev");
    for signer in ["a.test/first", "a.test/second"] {
        let spec = json!({"request": request, "usages": ["client auth"], "signerName": signer});
        let sent = json!({"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "spec": spec});
        let stored = api
            .0
            .force_apply(&admin(), &target("csr", "a"), object(sent))
            .await
            .expect("applied")
            .into_value();
        assert_eq!(stored["spec"]["signerName"], "a.test/first");
        assert!(!stored["metadata"].to_string().contains("f:spec"), "{stored}");
    }
}
