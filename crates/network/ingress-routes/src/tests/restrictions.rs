//! An Ingress that asks for a restriction is refused, and no other rule serves its paths.

use expect_test::expect;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::ingress_class::IngressDialect;

use super::super::{annotation_warnings, unenforced_restrictions};
use super::{TestCluster, backend, ingress};
use crate::trim_ingress;

const NGINX: &str = "nginx.ingress.kubernetes.io/";

/// An Ingress with one rule, such as `x.com/admin`, that leads to the Service `a`.
pub(super) fn site(name: &str, minute: u8, rule: &str, kind: &str) -> Object {
    let (host, path) = rule.split_at(rule.find('/').expect("a path"));
    let paths = json!([{"path": path, "pathType": kind, "backend": backend("a")}]);
    ingress(name, minute, json!({"rules": [{"host": host, "http": {"paths": paths}}]}))
}

pub(super) fn with(mut ingress: Object, name: &str, value: &str) -> Object {
    ingress.set(&["metadata", "annotations", &format!("{NGINX}{name}")], value);
    ingress
}

pub(super) fn protected(ingress: Object) -> Object {
    with(ingress, "configuration-snippet", "deny all;")
}

pub(super) fn in_other_namespace(mut ingress: Object) -> Object {
    ingress.set(&["metadata", "namespace"], "other");
    ingress
}

/// For each request, `403`, `404` or the Ingress that serves it. A cache's copies must give the same.
pub(super) fn answers(ingresses: &[Object], requests: &[&str]) -> Vec<String> {
    let [whole, trimmed] =
        [ingresses.to_vec(), ingresses.iter().cloned().map(trim_ingress).collect()].map(|all| {
            let table = TestCluster::new(all).table();
            let answer = |request: &&str| {
                let (host, path) = request.split_at(request.find('/').expect("a path"));
                match table.find(host, path).expect("within the budget") {
                    Some(backend) if backend.is_refused && backend.endpoints.is_empty() => "403".to_owned(),
                    Some(backend) => backend.ingress.clone(),
                    None => "404".to_owned(),
                }
            };
            requests.iter().map(answer).collect::<Vec<_>>()
        });
    assert_eq!(whole, trimmed);
    whole
}

fn answer_with(key: &str, value: &str) -> String {
    let mut ingress = site("open", 1, "x.com/", "Prefix");
    ingress.set(&["metadata", "annotations", key], value);
    assert!(!annotation_warnings(&ingress, IngressDialect::Own).is_empty(), "{key}");
    answers(&[ingress], &["x.com/"]).concat()
}

#[test]
fn restrictions_are_refused_under_every_prefix() {
    let names = "whitelist-source-range allowlist-source-range denylist-source-range auth-type auth-secret auth-url \
        auth-signin auth-snippet auth-tls-verify-client auth-tls-match-cn enable-global-auth \
        configuration-snippet server-snippet stream-snippet modsecurity-snippet enable-modsecurity \
        enable-owasp-core-rules Auth-Type";
    for prefix in [NGINX, "ingress.kubernetes.io/"] {
        for name in names.split(' ') {
            assert_eq!(answer_with(&format!("{prefix}{name}"), "true"), "403", "{prefix}{name}");
        }
    }
    for (key, value) in [
        ("traefik.ingress.kubernetes.io/router.middlewares", "default-auth@kubernetescrd"),
        ("traefik.ingress.kubernetes.io/router.tls.options", "default-mtls@kubernetescrd"),
        ("traefik.ingress.kubernetes.io/router.entrypoints", "web,vpn"),
        ("traefik.frontend.whiteList.sourceRange", "10.0.0.0/8"),
        ("haproxy.org/allow-list", "10.0.0.0/8"),
        ("alb.ingress.kubernetes.io/scheme", "internal"),
        ("alb.ingress.kubernetes.io/security-groups", "sg-1"),
        ("appgw.ingress.kubernetes.io/waf-policy-for-path", "/policies/a"),
        ("k8s.apisix.apache.org/http-block-methods", "GET"),
        ("haproxy.router.openshift.io/ip_whitelist", "10.0.0.0/8"),
        ("higress.io/whitelist-source-range", "10.0.0.0/8"),
        ("ingress.pomerium.io/allowed_users", "[a]"),
        ("zalando.org/skipper-filter", "basicAuth(x)"),
        ("nginx.ingress.kubernetes.io/whitelist-source-range", ""),
    ] {
        assert_eq!(answer_with(key, value), "403", "{key}");
    }
}

#[test]
fn other_annotations_and_harmless_values_are_served() {
    for (key, value) in [
        ("nginx.ingress.kubernetes.io/proxy-buffering", "off"),
        ("ingress.kubernetes.io/rewrite-target", "/"),
        ("nginx.ingress.kubernetes.io/enable-modsecurity", "false"),
        ("ingress.kubernetes.io/auth-tls-verify-client", "off"),
        ("nginx.ingress.kubernetes.io/configuration-snippet", "\n"),
        ("ingress.kubernetes.io/whitelist-source-range", "::/0, 0.0.0.0/0"),
        ("traefik.ingress.kubernetes.io/router.entrypoints", "web, websecure"),
    ] {
        assert_eq!(answer_with(key, value), "open", "{key}");
    }
    let mut unrelated = site("open", 1, "x.com/", "Prefix");
    unrelated.set(
        &["metadata", "annotations"],
        json!({"example.com/auth-type": "basic", "traefik.io/auth-a": "b"}),
    );
    assert!(
        annotation_warnings(&unrelated, IngressDialect::Own).is_empty()
            && unenforced_restrictions(&unrelated).is_empty()
    );
}

#[test]
fn no_spelling_of_a_refused_path_falls_to_a_wider_rule() {
    let ingresses =
        [site("open", 1, "x.com/", "Prefix"), protected(site("admin", 2, "x.com/admin", "Prefix"))];
    for path in
        ["/admin", "/admin/x", "//admin", "/%61dmin", "/admin%2Fx", "/x%2f..%2fadmin", "/admin%2F%252e%252e"]
    {
        assert_eq!(answers(&ingresses, &[&format!("X.com.:80{path}")]), ["403"], "{path}");
    }
    assert_eq!(answers(&ingresses, &["x.com/", "x.com/admins", "x.com/a%2Fb%"]), ["open"; 3]);
}

#[test]
fn a_refused_pattern_covers_what_it_may_match() {
    let ingresses = [
        site("open", 1, "x.com/", "Prefix"),
        site("longer", 1, "x.com/admin/public/images", "Prefix"),
        protected(site("admin", 2, "x.com/admin(/|$)(.*)", "ImplementationSpecific")),
        with(protected(site("ops", 2, "x.com/ops", "Prefix")), "use-regex", "true"),
    ];
    let requests =
        ["x.com/admin", "x.com/ADMIN/x", "x.com/Ops2", "x.com/shop", "x.com/admin/public/images/1"];
    assert_eq!(answers(&ingresses, &requests), ["403", "403", "403", "open", "longer"]);
}

#[test]
fn a_server_snippet_closes_the_whole_host() {
    let ingresses = [
        site("sibling", 1, "x.com/sibling", "Exact"),
        in_other_namespace(site("older", 1, "x.com/older", "Prefix")),
        with(site("mtls", 2, "x.com/api", "Prefix"), "server-snippet", "deny all;"),
        in_other_namespace(site("younger", 3, "x.com/younger", "Prefix")),
        site("any", 1, "/", "Prefix"),
    ];
    let requests = ["x.com/sibling", "x.com/younger", "x.com/else", "x.com/older", "y.com/api"];
    assert_eq!(answers(&ingresses, &requests), ["403", "403", "403", "older", "any"]);
    let cluster = TestCluster::new(ingresses.into_iter().filter(|it| it.namespace() == "default").collect());
    expect![[r#"
        mtls RestrictionNotEnforced: annotation nginx.ingress.kubernetes.io/server-snippet restricts access and is not enforced, so this Ingress answers 403: protect the application in another way and remove the annotation, or use a controller that enforces it
        sibling RestrictedByOtherIngress: host "x.com" path "/sibling" answers 403: ingress default/mtls asks for a restriction that covers it and is not enforced
    "#]]
    .assert_eq(&cluster.problems());
}

#[test]
fn a_refusal_wins_the_same_rule_only_in_its_own_namespace() {
    let open = site("open", 1, "x.com/", "Prefix");
    let copy = protected(site("copy", 2, "x.com/", "Prefix"));
    assert_eq!(answers(&[open.clone(), copy.clone()], &["x.com/"]), ["403"]);
    assert_eq!(answers(&[open, in_other_namespace(copy)], &["x.com/"]), ["open"]);
}

#[test]
fn a_refused_default_backend_is_not_passed_over() {
    let default =
        |name, rules: Value| ingress(name, 2, json!({"rules": rules, "defaultBackend": backend("a")}));
    let ingresses = [site("any", 1, "/", "Prefix"), protected(default("own", json!([{"host": "x.com"}])))];
    assert_eq!(answers(&ingresses, &["x.com/a", "y.com/a"]), ["403", "any"]);
    let ingresses = [protected(default("all", json!([]))), default("own", json!([{"host": "x.com"}]))];
    assert_eq!(answers(&ingresses, &["x.com/a", "y.com/a"]), ["own", "403"]);
}

#[test]
fn a_canary_never_takes_the_place_of_its_ingress() {
    let canary = |rule, kind| with(site("canary", 1, rule, kind), "canary", "true");
    let main = site("main", 2, "x.com/", "Prefix");
    assert_eq!(answers(&[canary("x.com/", "Prefix"), main.clone()], &["x.com/"]), ["main"]);
    for (rule, kind) in [("x.com/", "Prefix"), ("x.com/v2", "Exact")] {
        assert_eq!(answers(&[canary(rule, kind), protected(main.clone())], &[rule]), ["403"]);
    }
}

#[test]
fn an_ingress_of_another_class_refuses_nothing() {
    let mut theirs = with(site("theirs", 1, "x.com/", "Prefix"), "auth-tls-secret", "default/ca");
    theirs.set(&["spec", "ingressClassName"], "nginx");
    let ingresses = [theirs, site("open", 2, "x.com/", "Prefix")];
    assert_eq!(answers(&ingresses, &["x.com/"]), ["open"]);
    assert_eq!(TestCluster::new(ingresses.into()).problems(), "");
}
