//! Secrets with the token of a ServiceAccount: their content, and how long the token is valid.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use xebec_apimachinery::object::Object;
use xebec_json::json;

use super::tokens::{authenticate, with_keys};
use super::{admin, object, target};
use crate::fake::FakeApiServer;
use crate::{DeleteOptions, Patch, RequestContext};

/// A Secret as the leader's controller completes it.
async fn complete(fixture: &FakeApiServer, name: &str, uid: &str) -> Object {
    let annotations =
        json!({"kubernetes.io/service-account.name": "bot", "kubernetes.io/service-account.uid": uid});
    let secret = object(json!({"metadata": {"name": name, "annotations": annotations},
        "type": "kubernetes.io/service-account-token",
        "data": {"ca.crt": STANDARD.encode("PEM"), "namespace": STANDARD.encode("default")}}));
    fixture.server.create(&admin(), &target("secrets", ""), secret).await.expect("a secret")
}

async fn bot_uid(fixture: &FakeApiServer) -> String {
    let account = fixture.server.get(&admin(), &target("serviceaccounts", "bot")).await.expect("an account");
    account.uid().to_owned()
}

fn token(secret: &Object) -> String {
    let token = STANDARD.decode(secret.text(&["data", "token"])).expect("base64");
    String::from_utf8(token).expect("a JWT")
}

#[tokio::test]
async fn secret_tokens_end_with_their_secret() {
    let fixture = with_keys().await;
    let uid = bot_uid(&fixture).await;
    let secret = complete(&fixture, "bot-token", &uid).await;
    let token = token(&secret);
    let user = authenticate(&fixture, &token).expect("its account");
    assert_eq!((user.name.as_str(), &user.uid), ("system:serviceaccount:default:bot", &uid));
    fixture.clock.advance(10 * 365 * 86_400);
    assert!(authenticate(&fixture, &token).is_ok(), "the token does not expire");

    let claims = token.split('.').nth(1).expect("three parts");
    let claims = base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(claims).expect("base64");
    let claims: xebec_json::Value = serde_json::from_slice(&claims).expect("JSON");
    let expected = json!({
        "iss": "kubernetes/serviceaccount", "sub": "system:serviceaccount:default:bot",
        "kubernetes.io/serviceaccount/namespace": "default",
        "kubernetes.io/serviceaccount/secret.name": "bot-token",
        "kubernetes.io/serviceaccount/service-account.name": "bot",
        "kubernetes.io/serviceaccount/service-account.uid": uid,
    });
    assert_eq!(claims, expected, "the claims match Kubernetes");

    let kept = json!({"metadata": {"labels": {"a": "b"}}});
    let place = target("secrets", "bot-token");
    let same = fixture.server.patch(&admin(), &place, &Patch::Merge(kept)).await.expect("patched");
    assert_eq!(same.get(&["data"]), secret.get(&["data"]), "a change elsewhere keeps the token");
    fixture.server.delete(&admin(), &place, &DeleteOptions::default()).await.expect("gone");
    let detail = "Unauthorized: invalid bearer token: its Secret was deleted or contains another token";
    assert_eq!(authenticate(&fixture, &token), Err(detail.into()));
    complete(&fixture, "bot-token", &uid).await;
    let new = fixture.server.get(&admin(), &place).await.expect("another one of the same name");
    assert!(authenticate(&fixture, &self::token(&new)).is_ok());
}

#[tokio::test]
async fn secret_tokens_end_with_their_account() {
    let fixture = with_keys().await;
    let uid = bot_uid(&fixture).await;
    let token = token(&complete(&fixture, "bot-token", &uid).await);
    let account = target("serviceaccounts", "bot");
    fixture.server.delete(&admin(), &account, &DeleteOptions::default()).await.expect("gone");
    let detail = "Unauthorized: invalid bearer token: its ServiceAccount was deleted";
    assert_eq!(authenticate(&fixture, &token), Err(detail.into()));
    let again = object(json!({"metadata": {"name": "bot"}}));
    fixture.server.create(&admin(), &target("serviceaccounts", ""), again).await.expect("another one");
    assert_eq!(authenticate(&fixture, &token), Err(detail.into()), "another account of the same name");
}

#[tokio::test]
async fn other_secrets_get_no_token() {
    let fixture = with_keys().await;
    let uid = bot_uid(&fixture).await;
    let stranger = complete(&fixture, "stranger", "another-uid").await;
    assert_eq!(stranger.text(&["data", "token"]), "");
    let dry = RequestContext { dry_run: true, ..admin() };
    let annotations =
        json!({"kubernetes.io/service-account.name": "bot", "kubernetes.io/service-account.uid": uid});
    let half = object(json!({"metadata": {"name": "half", "annotations": annotations},
        "type": "kubernetes.io/service-account-token", "data": {"namespace": "eA=="}}));
    let half = fixture.server.create(&admin(), &target("secrets", ""), half).await.expect("a secret");
    assert_eq!(half.text(&["data", "token"]), "", "an incomplete Secret gets no token");
    let rest = Patch::Merge(json!({"data": {"ca.crt": "UEVN"}}));
    let dry_run_result =
        fixture.server.patch(&dry, &target("secrets", "half"), &rest).await.expect("patch succeeds");
    assert_eq!(dry_run_result.text(&["data", "token"]), "", "a dry run gets no token");
    let whole = fixture.server.patch(&admin(), &target("secrets", "half"), &rest).await.expect("patched");
    assert!(authenticate(&fixture, &token(&whole)).is_ok());
}
