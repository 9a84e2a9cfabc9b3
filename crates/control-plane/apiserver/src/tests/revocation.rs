//! When credentials end, for new requests and in open streams.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::StreamExt as _;
use http::HeaderMap;
use rcgen::{CertificateParams, DnType, KeyPair};
use tokio::time::timeout;
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_state::{Operation, Transaction};

use super::rbac::{binding, put};
use super::tokens::{authenticate, token, with_keys};
use super::{TestServer, admin, certificate, object, pod, target};
use crate::authentication::impersonation::impersonate;
use crate::authentication::service_account::{KeyValidity, TokenKeys};
use crate::authentication::{CertificateUser, Credentials};
use crate::fake::FakeApiServer;
use crate::node_lock::NodeLock;
use crate::{DeleteOptions, RequestContext, Store as _, Target, WatchOptions, WatchStream};

/// Far beyond every interval. Time is paused, and the server's clock moves only when a test advances it.
const LONG: Duration = Duration::from_secs(100);

/// A cluster in which pod `web` runs on n1 as `bot`, who may edit, and the token of that pod.
async fn with_pod_token() -> (FakeApiServer, TestServer, String) {
    let fixture = with_keys().await;
    let api = TestServer(fixture.server.clone());
    let mut web = pod("web");
    web.set(&["spec", "serviceAccountName"], "bot");
    web.set(&["spec", "nodeName"], "n1");
    api.create("pods", web).await;
    let bot = json!({"kind": "ServiceAccount", "name": "bot"});
    put(&api, binding("RoleBinding", "bot", ("ClusterRole", "edit"), bot)).await;
    let issued = token(&fixture, json!({"boundObjectRef": {"kind": "Pod", "name": "web"}})).await;
    (fixture, api, issued.text(&["status", "token"]).to_owned())
}

fn context(fixture: &FakeApiServer, token: &str) -> RequestContext {
    let header = format!("Bearer {token}");
    let credentials = Credentials { authorization: Some(&header), ..Credentials::default() };
    fixture.server.authentication().authenticate(&credentials, None).expect("a valid token")
}

async fn watch(api: &TestServer, context: &RequestContext) -> WatchStream {
    api.0.watch(context, &target("services", ""), &WatchOptions::default()).await.expect("a watch")
}

async fn ends(watch: &mut WatchStream, within: Duration) -> bool {
    timeout(within, async { while watch.next().await.is_some() {} }).await.is_ok()
}

async fn hold_and_delete(api: &TestServer, plural: &str, name: &str) {
    api.patch(&target(plural, name), json!({"metadata": {"finalizers": ["example.com/keep"]}})).await;
    api.0.delete(&admin(), &target(plural, name), &DeleteOptions::default()).await.expect("terminating");
}

#[tokio::test(start_paused = true)]
async fn tokens_end_a_minute_after_the_deletion_time() {
    for (plural, name, kind, grace_seconds) in
        [("pods", "web", "pod", 30), ("serviceaccounts", "bot", "ServiceAccount", 0)]
    {
        let (fixture, api, token) = with_pod_token().await;
        let is_reviewed_valid = async || {
            let row = resource_table::find_review("authentication.k8s.io", "tokenreviews").expect("a kind");
            let review = object(json!({"spec": {"token": token}}));
            let review =
                api.0.create(&admin(), &Target::collection(row, ""), review).await.expect("an answer");
            review.get(&["status", "authenticated"]) == Some(&true.into())
        };
        let bot = context(&fixture, &token);
        let mut watch = watch(&api, &bot).await;
        let mut revoked = api.0.authentication().credentials_revoked(&bot);
        hold_and_delete(&api, plural, name).await;
        fixture.clock.advance(grace_seconds + 59);
        assert!(authenticate(&fixture, &token).is_ok() && is_reviewed_valid().await, "{kind}");
        assert!(!ends(&mut watch, LONG).await && timeout(LONG, &mut revoked).await.is_err(), "{kind}");

        fixture.clock.advance(1);
        let refusal = format!("Unauthorized: the bearer token's {kind} was deleted");
        assert_eq!(authenticate(&fixture, &token), Err(refusal.clone()));
        assert!(!is_reviewed_valid().await, "{kind}");
        assert_eq!(timeout(Duration::from_secs(2), revoked).await.expect("revoked").message, refusal);
        assert!(ends(&mut watch, Duration::from_secs(11)).await, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn impersonation_does_not_outlive_the_senders_token() {
    let (fixture, api, token) = with_pod_token().await;
    let mut headers = HeaderMap::new();
    headers.insert("impersonate-user", "system:serviceaccount:default:bot".parse().expect("ASCII"));
    let disguised = impersonate(api.0.access_control(), context(&fixture, &token), &headers)
        .await
        .expect("an editor may");
    let mut watch = watch(&api, &disguised).await;
    assert!(!ends(&mut watch, LONG).await);
    hold_and_delete(&api, "pods", "web").await;
    fixture.clock.advance(90);
    assert!(ends(&mut watch, Duration::from_secs(11)).await);
}

#[tokio::test(start_paused = true)]
async fn a_lock_ends_the_watches_of_a_node_and_the_tokens_of_its_pods() {
    let (fixture, api, token) = with_pod_token().await;
    let chain = certificate("system:node:n1", "system:nodes");
    let credentials = Credentials { certificate: Some(&chain[0]), ..Credentials::default() };
    let mut watch =
        watch(&api, &api.0.authentication().authenticate(&credentials, None).expect("no lock")).await;
    assert!(!ends(&mut watch, LONG).await);
    let operations = vec![Operation::Put(NodeLock::key("n1"), "not even readable".into())];
    fixture.store.propose(Transaction { operations, ..Transaction::default() }).await.expect("stored");
    assert!(ends(&mut watch, Duration::from_secs(11)).await);
    let refusal = api.0.authentication().authenticate(&credentials, None).expect_err("locked out");
    assert!(refusal.message.contains("node \"n1\" is locked out"), "{refusal}");
    let refusal = "Unauthorized: the bearer token's pod is on node \"n1\", which is locked out";
    assert_eq!(authenticate(&fixture, &token), Err(refusal.to_owned()));
}

#[tokio::test]
async fn only_the_default_token_of_a_pod_is_valid_for_a_year() {
    const YEAR: i64 = 365 * 24 * 3600;
    let web = json!({"kind": "Pod", "name": "web"});
    let audiences = ["https://kubernetes.default.svc.cluster.local", "vault"];
    for (spec, valid_seconds) in [
        (json!({"expirationSeconds": 3607, "boundObjectRef": web}), YEAR),
        (json!({"expirationSeconds": 3600, "boundObjectRef": web}), 3600),
        (json!({"expirationSeconds": 3607, "boundObjectRef": web, "audiences": audiences}), 3607),
        (json!({"expirationSeconds": 3607}), 3607),
    ] {
        let (fixture, ..) = with_pod_token().await;
        let issued = token(&fixture, spec.clone()).await;
        assert!(issued.text(&["status", "expirationTimestamp"]).starts_with("2026-11-24T11:00:0"), "{spec}");
        let is_valid_after = |seconds| {
            fixture.clock.advance(seconds);
            authenticate(&fixture, issued.text(&["status", "token"])).is_ok()
        };
        assert_eq!([valid_seconds - 1, 1].map(is_valid_after), [true, false], "{spec}");
    }
}

/// Asserts that a watch and any other stream last until `event`, and returns why they end then.
async fn stream_refusal(api: &TestServer, sender: &RequestContext, event: impl AsyncFnOnce()) -> String {
    let mut watch = watch(api, sender).await;
    let mut revoked = api.0.authentication().credentials_revoked(sender);
    assert!(!ends(&mut watch, LONG).await && timeout(LONG, &mut revoked).await.is_err());
    event().await;
    assert!(ends(&mut watch, Duration::from_secs(11)).await);
    timeout(Duration::from_secs(2), revoked).await.expect("revoked").message
}

#[tokio::test(start_paused = true)]
async fn streams_end_with_the_last_step_of_a_rotation() {
    let (fixture, api, _) = with_pod_token().await;
    let [old, new] = [(); 2].map(|()| KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key"));
    let signing = |key: &KeyPair| TokenKeys::from_pkcs8(&key.serialize_der()).expect("a key");
    let keep_old_key_for = |validity| {
        let keys = signing(&new).with_public_key(old.public_key_pem().as_bytes(), validity);
        api.0.set_token_keys(keys.expect("a key"));
    };
    api.0.set_token_keys(signing(&old));
    let bot = context(&fixture, token(&fixture, json!({})).await.text(&["status", "token"]));
    keep_old_key_for(KeyValidity::AllTokens);
    let refusal = stream_refusal(&api, &bot, async || keep_old_key_for(KeyValidity::SecretTokens)).await;
    assert_eq!(refusal, "Unauthorized: invalid bearer token: its key was replaced: request a new one");
}

#[tokio::test(start_paused = true)]
async fn streams_end_when_their_token_expires() {
    let (fixture, api, token) = with_pod_token().await;
    fixture.clock.advance(3599);
    let refusal = stream_refusal(&api, &context(&fixture, &token), async || fixture.clock.advance(1)).await;
    assert_eq!(refusal, "Unauthorized: invalid bearer token: it has expired: request a new one");
}

#[tokio::test(start_paused = true)]
async fn streams_end_when_their_secret_gets_another_token() {
    let (fixture, api, _) = with_pod_token().await;
    let account = api.0.get(&super::admin(), &target("serviceaccounts", "bot")).await.expect("it exists");
    let annotations = json!({"kubernetes.io/service-account.name": "bot", "kubernetes.io/service-account.uid": account.uid()});
    let metadata = json!({"name": "login", "annotations": annotations});
    let data = json!({"ca.crt": "eA==", "namespace": "eA=="});
    let secret =
        object(json!({"metadata": metadata, "type": "kubernetes.io/service-account-token", "data": data}));
    let secret = api.create("secrets", secret).await;
    let token = STANDARD.decode(secret.text(&["data", "token"])).expect("Base64");
    let bot = context(&fixture, &String::from_utf8_lossy(&token));
    let replace =
        async || drop(api.patch(&target("secrets", "login"), json!({"data": {"token": "eA=="}})).await);
    let refusal = stream_refusal(&api, &bot, replace).await;
    assert_eq!(
        refusal,
        "Unauthorized: invalid bearer token: its Secret was deleted or contains another token"
    );
}

#[tokio::test(start_paused = true)]
async fn certificate_expires_on_an_open_connection() {
    let (fixture, api, _) = with_pod_token().await;
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::OrganizationName, "system:masters");
    params.not_after = rcgen::date_time_ymd(2026, 11, 25);
    let signed = params
        .self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key"))
        .expect("signed");
    let connection = CertificateUser::default();
    let credentials = Credentials {
        certificate: Some(signed.der()),
        certificate_user: Some(&connection),
        ..Credentials::default()
    };
    let request = || api.0.authentication().authenticate(&credentials, None);
    let refusal =
        stream_refusal(&api, &request().expect("valid"), async || fixture.clock.advance(86_400)).await;
    assert!(refusal.starts_with("Unauthorized: this certificate has expired: "), "{refusal}");
    assert_eq!(request().expect_err("expired").message, refusal);
}
