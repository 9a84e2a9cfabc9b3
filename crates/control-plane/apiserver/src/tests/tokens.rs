//! ServiceAccount tokens and client certificates: which user they authenticate, and for how long.

use rcgen::{CertificateParams, DnType, KeyPair};
use xebec_apimachinery::error::Reason;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use super::{admin, object, pod, target, user};
use crate::authentication::Credentials;
use crate::authentication::service_account::TokenKeys;
use crate::fake::FakeApiServer;
use crate::{Binding, DeleteOptions, User};

pub(super) async fn with_keys() -> FakeApiServer {
    let fixture = FakeApiServer::new().await;
    let key = TokenKeys::generate().expect("randomness");
    fixture.server.set_token_keys(TokenKeys::from_pkcs8(&key).expect("a key"));
    let account = object(json!({"metadata": {"name": "bot"}}));
    fixture.server.create(&admin(), &target("serviceaccounts", ""), account).await.expect("an account");
    fixture
}

/// Requests a token as client-go does.
pub(super) async fn token(fixture: &FakeApiServer, spec: Value) -> Object {
    let empty = json!({"token": "", "expirationTimestamp": null});
    let request = object(json!({"spec": spec, "status": empty}));
    let target = target("serviceaccounts", "bot").subresource("token");
    fixture.server.create(&admin(), &target, request).await.expect("a token")
}

pub(super) fn authenticate(fixture: &FakeApiServer, token: &str) -> Result<User, String> {
    let header = format!("Bearer {token}");
    let credentials = Credentials { authorization: Some(&header), ..Credentials::default() };
    let authenticated = fixture.server.authentication().authenticate(&credentials, None);
    authenticated.map(|context| context.user).map_err(|error| {
        assert_eq!(error.reason, Reason::Unauthorized);
        error.message
    })
}

#[tokio::test]
async fn tokens_authenticate_until_they_expire() {
    let fixture = with_keys().await;
    let response = token(&fixture, json!({"expirationSeconds": 600})).await;
    assert_eq!(response.text(&["status", "expirationTimestamp"]), "2026-11-24T10:10:00Z");
    let text = response.text(&["status", "token"]);
    let authenticated = authenticate(&fixture, text).expect("its account");
    let groups = ["system:serviceaccounts", "system:serviceaccounts:default", "system:authenticated"];
    assert_eq!(
        (authenticated.name.as_str(), authenticated.groups),
        ("system:serviceaccount:default:bot", groups.map(str::to_owned).to_vec())
    );
    let account = fixture.server.get(&admin(), &target("serviceaccounts", "bot")).await.expect("exists");
    assert_eq!(authenticated.uid, account.uid());
    let extra_keys: Vec<&String> = authenticated.extra.keys().collect();
    assert_eq!(extra_keys, ["authentication.kubernetes.io/credential-id"]);
    let spec =
        json!({"audiences": ["https://kubernetes.default.svc.cluster.local"], "expirationSeconds": 600});
    assert_eq!(response.get(&["spec"]), Some(&spec), "the response includes the defaults");
    fixture.clock.advance(600);
    assert_eq!(
        authenticate(&fixture, text),
        Err("Unauthorized: invalid bearer token: it has expired: request a new one".into())
    );
}

#[tokio::test]
async fn tokens_of_other_clusters_are_refused() {
    let fixture = with_keys().await;
    let other = with_keys().await;
    let foreign = token(&other, json!({"expirationSeconds": 7200})).await;
    let foreign = foreign.text(&["status", "token"]);
    assert_eq!(
        authenticate(&fixture, foreign),
        Err("Unauthorized: invalid bearer token: it was not signed by this cluster".into())
    );
    let own = token(&fixture, json!({})).await;
    let own = own.text(&["status", "token"]);
    let (head, signature) = own.rsplit_once('.').expect("three parts");
    let payload = foreign.split('.').nth(1).expect("three parts");
    let forged = format!("{}.{payload}.{signature}", head.split('.').next().expect("a header"));
    for nonsense in ["", "a.b.c", head, forged.as_str()] {
        assert!(authenticate(&fixture, nonsense).is_err(), "{nonsense}");
    }
    let elsewhere = token(&fixture, json!({"audiences": ["somebody-else"]})).await;
    assert!(authenticate(&fixture, elsewhere.text(&["status", "token"])).is_err(), "not for this API");
    let basic = Credentials { authorization: Some("Basic YTpi"), ..Credentials::default() };
    let error = fixture.server.authentication().authenticate(&basic, None).expect_err("no bearer token");
    assert_eq!(error.message, "Unauthorized: the authorization header must be `Bearer TOKEN`");
    let nobody = fixture
        .server
        .authentication()
        .authenticate(&Credentials::default(), None)
        .expect_err("the identity is unknown");
    assert_eq!(nobody.reason, Reason::Unauthorized);
}

/// A token with an unrecognized audience would be valid for the API server.
#[tokio::test]
async fn invalid_token_requests_are_rejected() {
    let fixture = with_keys().await;
    let target = target("serviceaccounts", "bot").subresource("token");
    for (invalid, expected_message) in [
        (
            json!({"spec": {"audiences": "vault"}}),
            "spec.audiences: invalid type: string \"vault\", expected a sequence",
        ),
        (
            json!({"spec": {"audience": ["vault"]}}),
            "spec.audience: unknown field (did you mean \"audiences\"?)",
        ),
        (json!({"kind": "Pod"}), "kind is \"Pod\", but token.authentication.k8s.io takes \"TokenRequest\""),
        (
            json!({"metadata": {"name": "other"}}),
            "the name of the object (other) does not match the name on the request (bot)",
        ),
    ] {
        let refused =
            fixture.server.create(&admin(), &target, object(invalid)).await.expect_err(expected_message);
        assert!(refused.message.ends_with(expected_message), "{}", refused.message);
    }
}

#[tokio::test]
async fn tokens_end_with_their_account_and_pod() {
    let fixture = with_keys().await;
    let server = &fixture.server;
    let mut runner = pod("web");
    runner.set(&["spec", "serviceAccountName"], "bot");
    server.create(&admin(), &target("pods", ""), runner).await.expect("a pod");
    let bound =
        token(&fixture, json!({"boundObjectRef": {"kind": "Pod", "apiVersion": "v1", "name": "web"}})).await;
    let free = token(&fixture, json!({})).await;
    let bound = bound.text(&["status", "token"]);
    let free = free.text(&["status", "token"]);
    assert!(authenticate(&fixture, bound).is_ok() && authenticate(&fixture, free).is_ok());
    server.delete(&admin(), &target("pods", "web"), &DeleteOptions::default()).await.expect("deleted");
    assert_eq!(authenticate(&fixture, bound), Err("Unauthorized: the bearer token's pod was deleted".into()));
    assert!(authenticate(&fixture, free).is_ok());
    server
        .delete(&admin(), &target("serviceaccounts", "bot"), &DeleteOptions::default())
        .await
        .expect("deleted");
    let account = object(json!({"metadata": {"name": "bot"}}));
    server.create(&admin(), &target("serviceaccounts", ""), account).await.expect("recreated");
    assert_eq!(
        authenticate(&fixture, free),
        Err("Unauthorized: the bearer token's ServiceAccount was deleted".into())
    );
}

#[tokio::test]
async fn nodes_get_tokens_only_for_their_pods() {
    let fixture = with_keys().await;
    let server = &fixture.server;
    for name in ["mine", "other"] {
        let mut runner = pod(name);
        runner.set(&["spec", "serviceAccountName"], "bot");
        server.create(&admin(), &target("pods", ""), runner).await.expect("a pod");
    }
    server
        .create(&admin(), &target("nodes", ""), object(json!({"metadata": {"name": "n1"}})))
        .await
        .expect("a node");
    let bind =
        Binding { namespace: "default".into(), name: "mine".into(), uid: String::new(), node: "n1".into() };
    server.bind_many(&admin(), &[bind]).await.remove(0).expect("bound");
    let node = user("system:node:n1", &["system:nodes"]);
    let account = target("serviceaccounts", "bot").subresource("token");
    let request_token =
        async |spec: Value| server.create(&node, &account, object(json!({"spec": spec}))).await;
    let bound_to = |name: &str| json!({"boundObjectRef": {"kind": "Pod", "name": name}});
    request_token(bound_to("mine")).await.expect("its own pod");
    for spec in [bound_to("other"), json!({})] {
        assert_eq!(request_token(spec).await.expect_err("not its own").reason, Reason::Forbidden);
    }
    let short = json!({"expirationSeconds": 5, "boundObjectRef": {"kind": "Pod", "name": "mine"}});
    assert_eq!(request_token(short).await.expect_err("too short").causes[0].field, "spec.expirationSeconds");
}

#[tokio::test]
async fn keys_can_be_pem() {
    let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let other = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let private = pair.serialize_pem();
    let public = pair.public_key_pem();
    assert!(TokenKeys::from_pem(private.as_bytes(), public.as_bytes()).is_ok());
    assert!(TokenKeys::from_pem(private.as_bytes(), other.public_key_pem().as_bytes()).is_err());
    assert!(TokenKeys::from_pem(b"nonsense", public.as_bytes()).is_err());
    assert!(TokenKeys::from_pem(b"", b"").is_err());
}

#[tokio::test]
async fn a_certificate_names_its_user() {
    let fixture = FakeApiServer::new().await;
    let certificate = |parts: &[(DnType, &str)]| {
        let mut params = CertificateParams::default();
        params.distinguished_name = rcgen::DistinguishedName::new();
        for (kind, value) in parts {
            params.distinguished_name.push(kind.clone(), *value);
        }
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        params.self_signed(&key).expect("a certificate").der().to_vec()
    };
    let authenticate = |der: &[u8]| {
        let credentials = Credentials { certificate: Some(der), ..Credentials::default() };
        fixture
            .server
            .authentication()
            .authenticate(&credentials, None)
            .map(|context| context.user)
            .map_err(|error| error.message)
    };
    let node =
        certificate(&[(DnType::CommonName, "system:node:n1"), (DnType::OrganizationName, "system:nodes")]);
    let groups = vec!["system:nodes".to_owned(), "system:authenticated".to_owned()];
    let extra = authenticate(&node).map(|user| user.extra).unwrap_or_default();
    assert!(extra.contains_key(crate::authentication::node_key::NODE_KEY), "{extra:?}");
    assert_eq!(
        authenticate(&node),
        Ok(User { name: "system:node:n1".into(), groups, extra, ..User::default() })
    );
    let nameless = certificate(&[(DnType::OrganizationName, "system:masters")]);
    assert_eq!(
        authenticate(&nameless),
        Err("Unauthorized: the client certificate has no common name (CN) to use as the user name".into())
    );
    assert!(authenticate(b"nonsense").is_err());
}
