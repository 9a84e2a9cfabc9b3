//! Tokens across the cluster's border: its own verified outside, and foreign ones logging in.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use axum::extract::Request;
use axum::middleware::map_request;
use axum::routing::{get, post};
use axum::{Json, Router};
use http::HeaderMap;
use jsonwebtoken::jwk::JwkSet;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use tempfile::NamedTempFile;
use tokio::sync::watch;
use xebec_json::{Value, json};

use super::{RestFixture, TestRequest};
use crate::ApiServerSettings;
use crate::authentication::login::{OidcConfig, OidcProvider, TokenWebhook, TokenWebhookConfig};
use crate::authentication::service_account::{DISCOVERY_PATH, TokenKeys};
use crate::fake::FixedClock;
use crate::tests::tls_server::TlsServer;
use crate::tests::{object, pod};

fn new_keys() -> TokenKeys {
    TokenKeys::from_pkcs8(&TokenKeys::generate().expect("randomness")).expect("a key")
}

fn ca_file(server: &TlsServer) -> NamedTempFile {
    let file = NamedTempFile::new().expect("a file");
    std::fs::write(&file, server.ca_pem()).expect("written");
    file
}

fn self_review() -> TestRequest {
    TestRequest::new("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews").json(&json!({}))
}

/// The user of a token, or the refusal.
async fn log_in(rest: &RestFixture, token: &str) -> String {
    let response =
        rest.call(self_review().anonymous().header("authorization", &format!("Bearer {token}"))).await;
    if response.code == 201 { response.json()["status"]["userInfo"].to_string() } else { response.failure() }
}

#[tokio::test]
async fn published_keys_verify_a_token_that_names_its_node() {
    let rest = RestFixture::new().await;
    rest.api.0.set_token_keys(new_keys());
    let node = rest.api.create("nodes", object(json!({"metadata": {"name": "n1"}}))).await;
    rest.api.create("serviceaccounts", object(json!({"metadata": {"name": "default"}}))).await;
    let mut bound = pod("a");
    bound.set(&["spec", "nodeName"], "n1");
    rest.api.create("pods", bound).await;
    let request = json!({"spec": {"boundObjectRef": {"kind": "Pod", "name": "a"}}});
    let issued =
        rest.send("POST", "/api/v1/namespaces/default/serviceaccounts/default/token", &request).await.json();
    let token = issued["status"]["token"].as_str().expect("a token");
    assert!(log_in(&rest, token).await.contains(&format!(r#"node-uid":["{}"]"#, node.uid())));

    let fetch = |path: &str| rest.call(TestRequest::new("GET", path).by("pod", "system:serviceaccounts"));
    let configuration = fetch(DISCOVERY_PATH).await.json();
    let key_set = fetch(configuration["jwks_uri"].as_str().expect("a URL")).await.json();
    let key_set: JwkSet = xebec_json::from_value(&key_set).expect("a key set");
    let id = jsonwebtoken::decode_header(token).expect("a JWT").kid.expect("a key ID");
    let key = DecodingKey::from_jwk(key_set.find(&id).expect("published")).expect("a key");
    let mut validation = Validation::new(Algorithm::ES256);
    validation.validate_exp = false;
    validation.validate_aud = false;
    let claims = jsonwebtoken::decode::<Value>(token, &key, &validation).expect("verifies").claims;
    assert_eq!(claims["iss"], configuration["issuer"]);
    assert_eq!(claims["kubernetes.io"]["node"]["name"], "n1");
    assert_eq!(rest.call(TestRequest::new("GET", DISCOVERY_PATH).by("jane", "people")).await.code, 403);
}

#[tokio::test]
async fn impersonation_carries_uid_and_extra() {
    let request = self_review().header("impersonate-user", "zoë").header("impersonate-uid", "7");
    let response = RestFixture::new().await.call(request.header("impersonate-extra-a.io%2fscope", "x")).await;
    let user = json!({"username": "zoë", "uid": "7", "groups": ["system:authenticated"], "extra": {"a.io/scope": ["x"]}});
    assert_eq!(response.json()["status"]["userInfo"], user);
}

/// A provider that publishes these keys, and by mistake a symmetric one.
fn provider_routes(keys: Arc<ArcSwap<TokenKeys>>) -> Router {
    let configuration = |headers: HeaderMap| async move {
        let issuer = format!("https://{}", headers["host"].to_str().expect("ASCII"));
        Json(json!({"issuer": issuer, "jwks_uri": format!("{issuer}/keys")}))
    };
    let key_set = move || async move {
        Json(json!({"keys": [keys.load().public_jwks()[0], {"kty": "oct", "k": "YWJj"}]}))
    };
    Router::new().route(DISCOVERY_PATH, get(configuration)).route("/keys", get(key_set))
}

#[tokio::test]
async fn id_tokens_log_in_across_a_key_rotation() {
    let keys = Arc::new(ArcSwap::from_pointee(new_keys()));
    let clock = Arc::new(FixedClock::default());
    let provider = TlsServer::start(provider_routes(keys.clone())).await;
    let ca = ca_file(&provider);
    let config = json!({"issuer_url": provider.url(""), "client_id": "xebec", "ca_file": ca.path(),
        "username_claim": "email", "groups_claim": "teams", "required_claims": {"hd": "a.io"},
        "allowed_system_names": ["system:nodes"]});
    let config: OidcConfig = xebec_json::from_value(&config).expect("valid");
    let oidc = Some(OidcProvider::new(&config).expect("valid"));
    let rest =
        RestFixture::with_settings(ApiServerSettings { oidc, clock: clock.clone(), ..Default::default() })
            .await;
    let claims = json!({"iss": provider.url(""), "aud": "xebec", "exp": 4_000_000_000_u64,
        "email": "jane@a.io", "teams": ["dev"], "hd": "a.io"});
    let sign = |claims: &Value| keys.load().sign(claims).expect("signed");
    let first = sign(&claims);
    let jane = r#"{"groups":["dev","system:authenticated"],"username":"jane@a.io"}"#;
    assert_eq!(log_in(&rest, &first).await, jane);
    let mut usurper = claims.clone();
    usurper["teams"] = json!(["dev", "system:masters"]);
    assert_eq!(log_in(&rest, &sign(&usurper)).await, jane);
    for (claim, value, expected) in [
        ("aud", json!("other"), "another audience"),
        ("aud", json!(null), "another audience"),
        ("exp", json!(1), "it has expired"),
        ("nbf", json!(3_000_000_000_u64), "not valid yet"),
        ("hd", json!("b.io"), "required value"),
        ("email_verified", json!(false), "not verified"),
        ("email", json!("system:kube-scheduler"), "only if oidc.allowed_system_names has it"),
        ("teams", json!("system:nodes"), "must log in with a certificate"),
    ] {
        let mut changed = claims.clone();
        changed[claim] = value;
        let refusal = log_in(&rest, &sign(&changed)).await;
        assert!(refusal.starts_with("401") && refusal.contains(expected), "{refusal}");
    }
    let secret = EncodingKey::from_secret(b"abc").expect("not empty");
    let symmetric = jsonwebtoken::encode(&Header::default(), &claims, &secret);
    assert!(log_in(&rest, &symmetric.expect("signed")).await.starts_with("401"));

    keys.store(Arc::new(new_keys()));
    assert!(log_in(&rest, &sign(&claims)).await.starts_with("401"), "fetches keep their distance");
    clock.advance(10);
    assert_eq!(log_in(&rest, &sign(&claims)).await, jane);
    assert!(log_in(&rest, &first).await.starts_with("401"), "its key was withdrawn");
}

#[tokio::test]
async fn a_fetch_of_keys_outlives_the_client_that_gave_up() {
    let keys = Arc::new(ArcSwap::from_pointee(new_keys()));
    let (counter, mut calls) = watch::channel(0);
    let (gate, is_open) = watch::channel(false);
    let hold = map_request(move |request: Request| {
        counter.send_modify(|calls| *calls += 1);
        let mut is_open = is_open.clone();
        async move {
            is_open.wait_for(|is_open| *is_open).await.expect("the test runs");
            request
        }
    });
    let provider = TlsServer::start(provider_routes(keys.clone()).layer(hold)).await;
    let ca = ca_file(&provider);
    let issuer = provider.url("");
    let config = json!({"issuer_url": issuer, "client_id": "a", "ca_file": ca.path(), "username_prefix": ""});
    let oidc = Some(OidcProvider::new(&xebec_json::from_value(&config).expect("valid")).expect("valid"));
    let rest = RestFixture::with_settings(ApiServerSettings { oidc, ..Default::default() }).await;
    let claims = json!({"iss": issuer, "aud": "a", "exp": 4_000_000_000_u64, "sub": "admin"});
    let token = keys.load().sign(&claims).expect("signed");
    tokio::select! {
        answer = log_in(&rest, &token) => panic!("answered without keys: {answer}"),
        _ = calls.changed() => {}
    }
    gate.send_replace(true);
    let user = log_in(&rest, &token).await;
    assert!(user.contains(&format!("{issuer}#admin")), "an empty prefix is the default one: {user}");
    assert_eq!(*calls.borrow(), 2, "the configuration and the keys, once each");
}

/// A server whose webhook computes the status of each review from the token.
async fn with_webhook(
    clock: Arc<FixedClock>,
    status: impl Fn(&Value) -> Value + Clone + Send + Sync + 'static,
) -> (RestFixture, TlsServer) {
    let review =
        |Json(review): Json<Value>| async move { Json(json!({"status": status(&review["spec"]["token"])})) };
    let webhook = TlsServer::start(Router::new().route("/", post(review))).await;
    let ca = ca_file(&webhook);
    let config =
        TokenWebhookConfig { url: webhook.url("/"), ca_file: Some(ca.path().into()), ..Default::default() };
    let token_webhook = Some(TokenWebhook::new(&config).expect("valid"));
    let settings = ApiServerSettings { token_webhook, clock, ..Default::default() };
    (RestFixture::with_settings(settings).await, webhook)
}

fn accept_as_name(token: &Value) -> Value {
    json!({"authenticated": true, "user": {"username": token}})
}

#[tokio::test]
async fn an_error_of_the_webhook_is_not_cached() {
    let calls = Arc::new(AtomicUsize::new(0));
    let status = move |token: &Value| match calls.fetch_add(1, Ordering::Relaxed) {
        0 => json!({"error": "the directory is down"}),
        _ => accept_as_name(token),
    };
    let (rest, _webhook) = with_webhook(Arc::default(), status).await;
    assert!(log_in(&rest, "joe").await.starts_with("401"));
    assert!(log_in(&rest, "joe").await.contains(r#""username":"joe""#));
}

#[tokio::test]
async fn an_anonymous_user_lacks_the_rights_of_authenticated_ones() {
    let (rest, _webhook) = with_webhook(Arc::default(), accept_as_name).await;
    let review = json!({"spec": {"token": "system:anonymous"}});
    let reviewed = rest.send("POST", "/apis/authentication.k8s.io/v1/tokenreviews", &review).await.json();
    let user = &reviewed["status"]["user"];
    assert_eq!((&user["username"], user["groups"].get(0)), (&json!("system:anonymous"), None));
}

#[tokio::test]
async fn webhook_reviews_each_foreign_token_once() {
    let calls = Arc::new(AtomicUsize::new(0));
    let clock = Arc::new(FixedClock::default());
    let counter = calls.clone();
    let status = move |token: &Value| {
        counter.fetch_add(1, Ordering::Relaxed);
        json!({"authenticated": token == "good", "user": {"username": "joe"}})
    };
    let (rest, _webhook) = with_webhook(clock.clone(), status).await;
    let own =
        new_keys().sign(&json!({"iss": "https://kubernetes.default.svc.cluster.local"})).expect("signed");
    for expected_calls in [2, 2, 4] {
        assert_eq!(log_in(&rest, "good").await, r#"{"groups":["system:authenticated"],"username":"joe"}"#);
        assert!(log_in(&rest, "bad").await.ends_with("the token webhook refused it"));
        assert!(log_in(&rest, &own).await.starts_with("401"));
        assert_eq!(calls.load(Ordering::Relaxed), expected_calls);
        clock.advance(60);
    }
    let reviews = "/apis/authentication.k8s.io/v1/tokenreviews";
    let reviewed = rest.send("POST", reviews, &json!({"spec": {"token": "good"}})).await.json();
    assert_eq!(reviewed["status"]["user"]["username"], "joe");
}

#[tokio::test]
async fn browsers_send_their_token_as_a_websocket_protocol() {
    let (rest, _webhook) = with_webhook(Arc::default(), accept_as_name).await;
    let call = |encoded: &str| {
        let protocols = format!("v4.channel.k8s.io, base64url.bearer.authorization.k8s.io.{encoded}");
        rest.call(self_review().anonymous().header("sec-websocket-protocol", &protocols))
    };
    assert_eq!(call("am9l").await.json()["status"]["userInfo"]["username"], "joe");
    assert_eq!(call("!").await.code, 401);
}
