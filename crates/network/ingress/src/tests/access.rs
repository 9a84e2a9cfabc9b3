//! Access rules on real sockets.

use std::net::SocketAddr;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use xebec_ingress_routes::IngressTable;
use xebec_ingress_routes::access::CredentialCopies;
use xebec_json::{Value, json};

use super::gateways::{TestIdentity, connect_tls};
use super::test_endpoint::TestEndpoint;
use super::test_ingress::{RawResponse, TestIngress, annotated_table, nginx_annotations, object};

/// `jane` with the password `secret`, as an editor on Windows saves it.
const USERS: &str = "\u{feff}# staff\r\njane:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=:a comment\r\n";
const JANE: &str = "Authorization: Basic amFuZTpzZWNyZXQ=\r\n";
const BASIC: &str = "auth-type=basic auth-secret=users auth-realm=Büro";

/// The first endpoint serves `a.com`, and the others are the Service `s1`. Every Secret has `secret` in each key.
fn table(endpoints: &[SocketAddr], annotations: &str, secret: &str) -> IngressTable {
    let mut table = annotated_table(
        &[("a.com", &endpoints[..1]), ("b.com", &endpoints[1..])],
        &nginx_annotations(annotations),
    );
    let secret = object(
        &json!({"data": Value::from_iter(["auth", "ca.crt"].map(|key| (key, BASE64_STANDARD.encode(secret))))}),
    );
    let sources = table.backends[0].policy.access.iter().flat_map(|it| it.credential_sources());
    let texts =
        sources.filter_map(|it| Some((it.key.clone(), it.extract(Some(&secret)).ok()?.into()))).collect();
    table
        .credentials
        .insert("default".to_owned(), Arc::new(CredentialCopies { namespace: String::new(), texts }));
    table.has_true_peers = true;
    table
}

async fn get(ingress: &TestIngress, fields: &str) -> RawResponse {
    let mut client = ingress.connect().await;
    client.send(&format!("GET /a?b=1&c HTTP/1.1\r\nHost: a.com\r\n{fields}\r\n")).await;
    client.response().await
}

#[tokio::test]
async fn addresses_and_passwords_combine() {
    let app = TestEndpoint::Echo("app").run().await;
    for (annotations, expected) in [
        ("whitelist-source-range=192.0.2.0/24", [403, 403]),
        ("allowlist-source-range=::1,127.0.0.1", [200, 200]),
        ("denylist-source-range=127.0.0.0/8", [403, 403]),
        ("BASIC", [401, 200]),
        ("BASIC whitelist-source-range=192.0.2.1", [403, 403]),
        ("BASIC whitelist-source-range=127.0.0.1", [401, 200]),
        ("BASIC whitelist-source-range=192.0.2.1 satisfy=any", [401, 200]),
        ("BASIC whitelist-source-range=127.0.0.1 satisfy=any", [200, 200]),
        ("BASIC satisfy=any", [401, 200]),
    ] {
        let ingress = TestIngress::start(table(&[app.address], &annotations.replace("BASIC", BASIC), USERS));
        assert_eq!(
            [get(&ingress, "X-Forwarded-For: 192.0.2.1\r\n").await.status, get(&ingress, JANE).await.status],
            expected,
            "{annotations}"
        );
    }
    let uncertain = TestIngress::with_nginx_annotations(&[app.address], "whitelist-source-range=127.0.0.1");
    assert_eq!(get(&uncertain, "").await.status, 503);
}

#[tokio::test]
async fn a_remembered_password_ends_with_its_hash() {
    let app = TestEndpoint::Echo("app").run().await;
    let mut ingress = TestIngress::start(table(&[app.address], BASIC, USERS));
    let page = get(&ingress, JANE).await.body;
    assert!(page.starts_with("app") && !page.contains("authorization"), "{page}");
    assert_eq!(
        get(&ingress, "Authorization: Basic amFuZTo=\r\n").await.field("www-authenticate"),
        Some("basic realm=\"büro\"")
    );
    for (users, expected) in [("jane:{SHA}other", 401), ("jane:secret", 503), ("", 503)] {
        ingress.server.set_table(table(&[app.address], BASIC, users), |_| None);
        assert_eq!(get(&ingress, JANE).await.status, expected, "{users}");
    }
}

#[tokio::test]
async fn each_key_of_a_password_map_is_a_user() {
    let app = TestEndpoint::Echo("app").run().await;
    let annotations = format!("{BASIC} auth-secret-type=auth-map");
    let ingress =
        TestIngress::start(table(&[app.address], &annotations, "{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n"));
    let known = format!("Authorization: Basic {}\r\n", BASE64_STANDARD.encode("auth:secret"));
    assert_eq!([get(&ingress, &known).await.status, get(&ingress, JANE).await.status], [200, 401]);
}

#[tokio::test]
async fn only_a_2xx_of_the_external_check_lets_a_request_pass() {
    let app = TestEndpoint::Echo("app").run().await;
    let ask = async |server: TestEndpoint| {
        let annotations = "auth-url=http://s1.default.svc/check auth-signin=https://$host/start auth-response-headers=X-User,X-Role";
        let server = server.run().await;
        get(
            &TestIngress::start(table(&[app.address, server.address], annotations, "")),
            "X-User: forged\r\nX_Role: forged\r\n",
        )
        .await
    };
    let passed =
        ask(TestEndpoint::Responds("HTTP/1.1 204 Yes\r\nX-User: jane\r\nSet-Cookie: a=b\r\n\r\n")).await;
    assert!(passed.body.contains("x-user: jane") && !passed.body.contains("forged"), "{passed:?}");
    assert_eq!(passed.field("set-cookie"), Some("a=b"));
    let unknown = ask(TestEndpoint::Responds("HTTP/1.1 401 No\r\n\r\n")).await;
    assert_eq!(
        (unknown.status, unknown.field("location")),
        (302, Some("https://a.com/start?rd=http://a.com%2fa%3fb%3d1%26c"))
    );
    assert_eq!(ask(TestEndpoint::Responds("HTTP/1.1 403 No\r\n\r\n")).await.status, 403);
    for server in [TestEndpoint::Responds("HTTP/1.1 302 Found\r\n\r\n"), TestEndpoint::HangUp] {
        assert_eq!(ask(server).await.status, 500);
    }
}

#[tokio::test]
async fn client_certificates_are_judged_for_each_request() {
    let app = TestEndpoint::Echo("app").run().await;
    let known = TestIdentity::new();
    let stranger = TestIdentity::new();
    for (setting, expected) in [
        ("verify-client=on", ["success", "400", "400"]),
        ("verify-client=optional", ["success", "400", "none"]),
        ("verify-client=optional_no_ca", ["success", "failed", "none"]),
        ("match-cn=CN=rcgen", ["success", "400", "400"]),
        ("match-cn=CN=other", ["403", "400", "400"]),
        ("error-page=https://b.com", ["success", "302", "302"]),
    ] {
        let ingress = TestIngress::start(table(
            &[app.address],
            &format!("auth-tls-secret=default/ca auth-tls-{setting}"),
            &known.pem,
        ));
        for (identity, expected) in [Some(&known), Some(&stranger), None].into_iter().zip(expected) {
            let page = connect_tls(ingress.https, identity).await.get("a.com", "/").await.body;
            assert!(
                page.starts_with(expected) || page.contains(&format!("ssl-client-verify: {expected}")),
                "{setting}: {page}"
            );
        }
        assert!(!get(&ingress, "Ssl-Client-Verify: SUCCESS\r\n").await.body.contains("success"));
    }
}

#[tokio::test]
async fn passthrough_leaves_the_handshake_to_the_endpoint() {
    let app = TestEndpoint::Echo("app").run().await;
    let identity = TestIdentity::new();
    let inner = TestIngress::start(table(&[app.address], "auth-tls-secret=ca", &identity.pem));
    let outer = TestIngress::start(table(&[inner.https], "ssl-passthrough=true", ""));
    assert_eq!(connect_tls(outer.https, Some(&identity)).await.get("a.com", "/").await.status, 200);
}

#[tokio::test]
async fn limits_count_requests_until_their_bodies_end() {
    let app = TestEndpoint::Echo("app").run().await;
    let ingress = TestIngress::with_nginx_annotations(
        &[app.address],
        "limit-rpm=1 limit-burst-multiplier=2 limit-connections=1",
    );
    for expected in [200, 200, 200, 503] {
        assert_eq!(get(&ingress, "").await.status, expected);
    }
    let endless = TestEndpoint::Responds("HTTP/1.1 200 OK\r\n\r\n").run().await;
    let ingress = TestIngress::with_nginx_annotations(&[endless.address], "limit-connections=1");
    let mut first = ingress.connect().await;
    assert_eq!([first.get("a.com", "/").await.status, get(&ingress, "").await.status], [200, 503]);
}
