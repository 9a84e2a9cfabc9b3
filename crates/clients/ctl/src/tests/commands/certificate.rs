//! `certificate`: a verdict can be repeated, but not changed.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use expect_test::expect;
use rcgen::{CertificateParams, KeyPair};
use xebec_json::json;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn approves_and_denies_requests() {
    let cluster = TestCluster::start().await;
    let key = KeyPair::generate().expect("key is generated");
    let pem =
        CertificateParams::default().serialize_request(&key).and_then(|it| it.pem()).expect("a request");
    for name in ["ann", "bob"] {
        let request = json!({"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
            "metadata": {"name": name},
            "spec": {"request": STANDARD.encode(&pem), "signerName": "sea.io/crew", "usages": ["client auth"]}});
        cluster.write("csr.json", &request.to_string());
        cluster.xctl("create -f DIR/csr.json").await;
    }
    let lines = "
        certificate approve bob node/n1
        certificate approve ann
        certificate approve csr/ann
        certificate deny ann
        certificate deny -f DIR/csr.json
        get csr";
    expect![[r#"
        $ xctl certificate approve bob node/n1
        error: node/n1 is not a CertificateSigningRequest: `xctl get csr` lists them
        [failed]
        $ xctl certificate approve ann
        certificatesigningrequest.certificates.k8s.io/ann approved
        $ xctl certificate approve csr/ann
        certificatesigningrequest.certificates.k8s.io/ann approved
        $ xctl certificate deny ann
        error: CertificateSigningRequest.certificates.k8s.io "ann" is invalid: status.conditions: Forbidden: Approved and Denied conditions are mutually exclusive
        [failed]
        $ xctl certificate deny -f DIR/csr.json
        certificatesigningrequest.certificates.k8s.io/bob denied
        $ xctl get csr
        NAME   AGE   SIGNERNAME    REQUESTOR     REQUESTEDDURATION   CONDITION
        ann    5s    sea.io/crew   xebec-admin   <none>              Approved
        bob    5s    sea.io/crew   xebec-admin   <none>              Denied
    "#]].assert_eq(&cluster.transcript(lines).await);
}
