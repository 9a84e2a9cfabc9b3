//! What the annotations of ingress-nginx do to a request.

use expect_test::expect;
use http::{Request, request};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::ingress_class::IngressDialect;

use super::restrictions::{in_other_namespace, site, with};
use super::{TestCluster, backend};
use crate::{IngressTable, RouteDecision, RoutedRequest, annotation_warnings, trim_ingress};

/// `annotations` are such as `a=1 b=2`.
fn annotated(path: &str, annotations: &str) -> Object {
    let pairs = annotations.split(' ').filter_map(|pair| pair.split_once('='));
    pairs.fold(site("main", 2, &format!("x.com{path}"), "Prefix"), |it, (name, value)| with(it, name, value))
}

/// An Ingress that leads to the Service `b`.
fn canary(path: &str, annotations: &str) -> Object {
    let mut canary = annotated(path, &format!("canary=true {annotations}"));
    canary.set(&["metadata", "name"], "canary");
    canary.set(
        &["spec", "rules"],
        json!([{"host": "x.com", "http": {"paths": [{"path": path, "backend": backend("b")}]}}]),
    );
    canary
}

fn table(ingresses: &[Object]) -> IngressTable {
    TestCluster::new(ingresses.iter().cloned().map(trim_ingress).collect()).table()
}

/// A status with its location, or the Service with the target and a new cookie.
fn outcome(table: &IngressTable, request: request::Builder, random: u32) -> String {
    let (head, ()) = request.header("host", "x.com:80").body(()).expect("a request").into_parts();
    let rule = match table.find("x.com", head.uri.path()) {
        Ok(Some(rule)) => rule,
        Ok(None) => return "404".to_owned(),
        Err(error) => return error.status.as_str().to_owned(),
    };
    let is_https = head.uri.scheme_str() == Some("https");
    match rule.decide(&RoutedRequest { head: &head, is_https, body_bytes: 0, random }, table) {
        Err(error) => error.status.as_str().to_owned(),
        Ok(RouteDecision::Preflight(_)) => "204".to_owned(),
        Ok(RouteDecision::Redirect(status, url)) => {
            format!("{} {}", status.as_str(), String::from_utf8_lossy(url.as_bytes()))
        }
        Ok(RouteDecision::Forward(to)) => {
            let target = to.target.as_ref().or(head.uri.path_and_query()).expect("a target");
            let cookie = to
                .new_session_cookie(to.backend.endpoints[0])
                .map(|it| format!(" {}", String::from_utf8_lossy(it.as_bytes())));
            format!("{} {target}{}", to.backend.service, cookie.unwrap_or_default())
        }
    }
}

pub(super) fn get(ingresses: &[Object], target: &str) -> String {
    outcome(&table(ingresses), Request::get(target), 0)
}

/// The results are those of nginx 1.22 with the `location` and `rewrite` that ingress-nginx generates.
#[test]
fn rewrites_equal_those_of_nginx() {
    for (path, target, request, expected) in [
        ("/app(/|$)(.*)", "/$2", "/app", "a /"),
        ("/app(/|$)(.*)", "/$2", "/app/", "a /"),
        ("/app(/|$)(.*)", "/$2", "/APP/Mixed", "a /Mixed"),
        ("/app(/|$)(.*)", "/$2", "/app/a/b?x=1&y=%20", "a /a/b?x=1&y=%20"),
        ("/app(/|$)(.*)", "/$2", "/app/a%20b", "a /a%20b"),
        ("/app(/|$)(.*)", "/$2", "/app/a%2Fb", "a /a/b"),
        ("/app(/|$)(.*)", "/$2", "/app/a%3Fb%23c", "a /a%3Fb%23c"),
        ("/app(/|$)(.*)", "/$2", "/app/%C3%A4%FF", "a /%C3%A4%FF"),
        ("/app(/|$)(.*)", "/$2", "/app/100%25", "a /100%25"),
        ("/app(/|$)(.*)", "/$2", "/app/%252e%252e/x", "a /%252e%252e/x"),
        ("/app(/|$)(.*)", "/$2", "/app//a/./b/../c", "a /a/c"),
        ("/app(/|$)(.*)", "/$2", "/app/a+b;c=d", "a /a+b;c=d"),
        ("/app(/|$)(.*)", "/$2", "/app/a%0Ab", "a /a"),
        ("/app(/|$)(.*)", "/$2", "/app/%22%3C%7B", "a /%22%3C%7B"),
        ("/app(/|$)(.*)", "/$2", "/apple", "404"),
        ("/app", "/", "/app/x?q=1", "a /?q=1"),
        ("/app", "/", "/apple", "a /"),
        ("/u/([^/]+)", "/user?name=$1", "/u/ann", "a /user?name=ann"),
        ("/u/([^/]+)", "/user?name=$1", "/u/ann?x=1", "a /user?name=ann&x=1"),
        ("/u/([^/]+)", "/user?name=$1", "/u/a%26b%2Bc", "a /user?name=a%26b%2Bc"),
        ("/q/(.*)", "/$1?", "/q/a?x=1", "a /a"),
        ("/v([0-9]+)(/.*)", "/api$2/v$1", "/v12/x", "a /api/x/v12"),
        ("/old/(.*)", "https://new.example/$1", "/old/a?b=c", "302 https://new.example/a?b=c"),
    ] {
        assert_eq!(
            get(&[annotated(path, &format!("rewrite-target={target}"))], request),
            expected,
            "{request}"
        );
    }
}

#[test]
fn a_client_cannot_steer_a_rewrite_or_redirect_elsewhere() {
    for (annotations, request, expected) in [
        ("rewrite-target=/public/$1", "/f../secret", "400"),
        ("rewrite-target=/public/$1", "/f/..;/secret", "400"),
        ("rewrite-target=/public$request_uri", "/%2e%2e/f", "400"),
        ("rewrite-target=/?name=$1", "/fa&admin=1", "a /?name=a%26admin=1"),
        ("rewrite-target=https://y.com$1", "/f.evil.com", "302 https://y.com/.evil.com"),
        ("permanent-redirect=/$1", "/f/evil.com", "301 /evil.com"),
        ("permanent-redirect=$request_uri", "//evil.com/../f", "301 /evil.com/../f"),
    ] {
        assert_eq!(get(&[annotated("/f(.*)", &format!("use-regex=true {annotations}"))], request), expected);
    }
}

#[test]
fn redirects() {
    let challenge = "/.well-known/acme-challenge/t";
    for (annotations, request, expected) in [
        ("force-ssl-redirect=true", "/a/?b", "308 https://x.com/a/?b"),
        ("force-ssl-redirect=true", "/ä?ü", "308 https://x.com/ä?ü"),
        ("force-ssl-redirect=true", "https://x.com/a", "a /a"),
        ("force-ssl-redirect=true", challenge, &format!("a {challenge}")),
        ("ssl-redirect=true", "/a", "a /a"),
        ("permanent-redirect=https://y.com$request_uri", "/a?b", "301 https://y.com/a?b"),
        ("permanent-redirect=https://y.com permanent-redirect-code=308", "/a", "308 https://y.com"),
        ("permanent-redirect=/p temporal-redirect=$scheme://www.$host", "/", "302 http://www.x.com"),
        ("app-root=/app", "/?a", "302 http://x.com:80/app"),
        ("app-root=/app", "/b", "a /b"),
        ("rewrite-target=/ use-regex=true", "/b", "a /b"),
    ] {
        assert_eq!(get(&[annotated("/", annotations)], request), expected, "{annotations}");
    }
    assert_eq!(get(&[annotated("/app", "app-root=/app")], "/"), "302 http://x.com:80/app");
    for (annotations, expected) in [
        ("ssl-redirect=true", "308 https://x.com/"),
        ("", "308 https://x.com/"),
        ("ssl-redirect=false", "a /"),
    ] {
        let mut ingress = annotated("/", annotations);
        ingress.set(&["spec", "tls"], json!([{"secretName": "site"}]));
        assert_eq!(get(&[ingress], "/"), expected);
    }
}

#[test]
fn an_external_check_learns_a_target_beyond_ascii() {
    let table = table(&[annotated("/", "auth-url=http://b.default.svc/")]);
    let access = table.backends[0].policy.access.as_ref().expect("an access rule");
    let check = access.external.as_ref().expect("an external check");
    let (head, ()) =
        Request::get("/admin/ä").header("host", "x.com").body(()).expect("a request").into_parts();
    let request = RoutedRequest { head: &head, is_https: false, body_bytes: 0, random: 0 };

    let question = check.question(&request).expect("a question");

    assert_eq!(question.headers["x-original-uri"], "/admin/ä");
    assert_eq!(question.headers["x-original-url"], "http://x.com/admin/ä");
}

#[test]
fn a_canary_gets_its_share_with_the_policy_of_its_rule() {
    for (annotations, share) in
        [("canary-weight=10", 100), ("canary-weight=5 canary-weight-total=1000", 5), ("", 0)]
    {
        let table = table(&[annotated("/app/(.*)", "rewrite-target=/$1"), canary("/app/(.*)", annotations)]);
        assert_eq!(table.problems, []);
        assert_eq!(
            (0..1000).filter(|it| outcome(&table, Request::get("/app/x"), *it) == "b /x").count(),
            share
        );
    }
}

#[test]
fn a_header_selects_a_canary_before_a_cookie_and_the_weight() {
    for (annotations, header, cookie, expected) in [
        ("", "always", "c=never", "b /"),
        ("canary-weight=100", "never", "c=always", "a /"),
        ("", "other", "a=1; c=always", "b /"),
        ("canary-weight=100", "other", "c=never", "a /"),
        ("canary-by-header-value=v2", "v2", "", "b /"),
        ("canary-by-header-value=köln", "köln", "", "b /"),
        ("canary-by-header-value=v2", "always", "cc=always", "a /"),
        ("canary-by-header-pattern=^v[23]", "v3.1", "", "b /"),
    ] {
        let canary = canary("/", &format!("canary-by-header=X-Try canary-by-cookie=c {annotations}"));
        let request = Request::get("/").header("x-try", header.as_bytes()).header("cookie", cookie);
        assert_eq!(outcome(&table(&[annotated("/", ""), canary]), request, 0), expected, "{header} {cookie}");
    }
}

#[test]
fn a_canary_needs_endpoints_and_a_rule_of_its_namespace() {
    let main = annotated("/", "");
    let canary = canary("/", "canary-weight=100");
    let foreign = table(&[in_other_namespace(main.clone()), canary.clone()]);
    assert_eq!(foreign.problems[0].reason.to_string(), "CanaryWithoutRule");
    assert!(foreign.find("x.com", "/").ok().flatten().expect("a rule").canary.get().is_none());
    let mut cluster = TestCluster::new(vec![main, canary]);
    cluster.slices.remove(1);
    assert_eq!(outcome(&cluster.table(), Request::get("/"), 0), "a /");
}

#[test]
fn a_session_stays_with_its_canary() {
    let annotations =
        "affinity=cookie session-cookie-name=s session-cookie-expires=60 session-cookie-samesite=lax";
    let main = with(annotated("/app(/|$)", annotations), "use-regex", "true");
    let table = table(&[main, canary("/app(/|$)", "canary-weight=50")]);
    let first = outcome(&table, Request::get("https://x.com/app"), 0);
    expect!["b /app s=3d8378f39d47c73a; Path=/app; Max-Age=60; SameSite=Lax; Secure; HttpOnly"]
        .assert_eq(&first);
    let cookie = first.split(' ').nth(2).expect("a cookie");
    assert_eq!(outcome(&table, Request::get("/app").header("cookie", cookie), 99), "b /app");
}

#[test]
fn service_upstream_uses_the_cluster_ip() {
    let mut cluster = TestCluster::new(vec![annotated("/", "service-upstream=true")]);
    for (address, expected) in [("10.43.0.7", "10.43.0.7:80"), ("None", "10.42.0.1:8080")] {
        cluster.services[0].set(&["spec", "clusterIP"], address);
        assert_eq!(cluster.table().backends[0].endpoints[0].to_string(), expected);
    }
}

#[test]
fn invalid_values_are_reported() {
    let long = format!("rewrite-target=/{}", "ä".repeat(9000));
    let mut report = String::new();
    for annotations in [
        "proxy-body-size=8MB",
        "proxy-read-timeout=1h",
        "ssl-redirect=yes",
        "backend-protocol=FCGI",
        "rewrite-target=/$nope",
        "permanent-redirect=https://$1",
        "upstream-vhost=a\r\nb",
        "enable-cors=true cors-allow-origin=x.com",
        &long,
    ] {
        let ingresses = [annotated("/", annotations)];
        let [warning] =
            annotation_warnings(&ingresses[0], IngressDialect::Own).try_into().expect("one warning");
        assert_eq!(table(&ingresses).problems[0].message, warning);
        report += &format!("{}: {warning}\n", get(&ingresses, "/"));
    }
    expect![[r#"
        a /: nginx.ingress.kubernetes.io/proxy-body-size: "8MB" is not a size such as 8m; it is ignored
        a /: nginx.ingress.kubernetes.io/proxy-read-timeout: "1h" is not a number of seconds; it is ignored
        a /: nginx.ingress.kubernetes.io/ssl-redirect: "yes" is not true or false; it is ignored
        503: nginx.ingress.kubernetes.io/backend-protocol: "FCGI" is not HTTP, HTTPS, AUTO_HTTP, GRPC or GRPCS; this Ingress answers 503
        503: nginx.ingress.kubernetes.io/rewrite-target: "/$nope" is not a URL or a path, with at most 12 of the variables $1 to $9, $scheme, $host, $http_host, $request_uri, $uri, $args and $is_args; this Ingress answers 503
        503: nginx.ingress.kubernetes.io/permanent-redirect: "https://$1" is not a URL or a path, with at most 12 of the variables $1 to $9, $scheme, $host, $http_host, $request_uri, $uri, $args and $is_args; this Ingress answers 503
        a /: nginx.ingress.kubernetes.io/upstream-vhost: "a\r\nb" is not a host name; it is ignored
        a /: nginx.ingress.kubernetes.io/cors-allow-origin: "x.com" is not a list of origins such as https://example.com; no origin is allowed
        503: nginx.ingress.kubernetes.io/rewrite-target is longer than 4096 bytes; this Ingress answers 503
    "#]].assert_eq(&report);
}
