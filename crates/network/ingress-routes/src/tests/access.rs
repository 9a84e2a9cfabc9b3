//! Access rules keep their paths, hosts keep their owners, and `auth-url` stays within bounds.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::built_in_ingress::AUTH_NAMESPACES;
use xebec_model::ingress_class::is_served;
use xebec_service_routes::trimming::trim_service;

use super::restrictions::{answers, in_other_namespace, protected, site, with};
use super::{TestCluster, backend, ingress, object, web};
use crate::IngressTable;

fn guarded(name: &str, rule: &str, kind: &str) -> Object {
    with(site(name, 2, rule, kind), "whitelist-source-range", "192.0.2.0/24")
}

#[test]
fn no_spelling_of_a_protected_path_reaches_an_open_rule() {
    let root = site("open", 1, "x.com/", "Prefix");
    let pattern = with(site("open", 1, "x.com/(.*)(.*)(.*)", "Prefix"), "use-regex", "true");
    for (open, kind, paths) in [
        (&root, "Prefix", ["/admin%2Fx", "/x%2f..%2fadmin", "/admin/x%2F..%2F.."]),
        (&root, "ImplementationSpecific", ["/admin.php", "/Admin", "//admin"]),
        (&pattern, "Prefix", ["/admin", "/ADMIN/x", "/admin/x%2F..%2F.."]),
    ] {
        let ingresses = [
            open.clone(),
            guarded("admin", "x.com/admin", kind),
            site("public", 3, "x.com/admin/public/images", "Prefix"),
        ];
        for path in paths {
            assert_eq!(
                answers(&ingresses, &[&format!("x.com{path}"), "x.com/shop", "x.com/admin/public/images"]),
                ["admin", "open", "public"],
                "{kind} {path}"
            );
        }
    }
    assert_eq!(answers(&[root.clone(), guarded("copy", "x.com/", "Prefix")], &["x.com/"]), ["copy"]);
    assert_eq!(answers(&[root, guarded("unmarked", "x.com/(a|b)", "Prefix")], &["x.com/a"]), ["403"]);
    let table =
        TestCluster::new(vec![guarded("a", "x.com/a", "Prefix"), guarded("b", "x.com/b", "Prefix")]).table();
    assert_eq!(table.find("x.com", "/a/..%2Fb").expect_err("two readings").status, 400);
}

/// What some server reads as `/admin` or a path below it.
const ADMIN_READINGS: &str = r"/admin;x/users /x/..;/admin/users /admin\users /admin/../x /admin; /;/admin /.;/admin
    /admin%3Bx /admin%5cusers /\admin /x\..\admin /x%5C..%5Cadmin /admin/%2e%2e/x /admin/..;/x /admin//../x
    /x/../admin/%2e%2e/y /x//../../admin//../y /x/%2e%2e;/admin /x;%2Fy/../admin /%2561dmin /admin%252Fusers
    /admin%00 /admin%3F /admin%23 /admin%20/users /admin%09 /admin./users //x/admin /ADMIN /Admin;x/users";

#[test]
fn every_kind_of_access_rule_covers_every_reading_of_its_path() {
    let root = site("open", 1, "x.com/", "Prefix");
    let rewritten = |name, rule| with(site(name, 2, rule, "Prefix"), "rewrite-target", "/$2");
    let all_hosts = site("open", 1, "/", "Prefix");
    let admin = site("admin", 2, "x.com/admin", "Prefix");
    let password = |ingress| with(with(ingress, "auth-type", "basic"), "auth-secret", "users");
    for (open, restricted, expected) in [
        (&root, password(admin.clone()), "admin"),
        (&root, password(rewritten("admin", "x.com/admin(/|$)(.*)")), "admin"),
        (&rewritten("open", "x.com/()(.*)"), password(admin.clone()), "admin"),
        (&root, guarded("admin", "x.com/admin", "Prefix"), "admin"),
        (&root, with(admin.clone(), "auth-url", "http://b.default.svc/"), "admin"),
        (&root, with(admin.clone(), "limit-rps", "1"), "admin"),
        (&all_hosts, with(admin.clone(), "auth-tls-secret", "ca"), "admin"),
        (&root, protected(admin), "403"),
    ] {
        let ingresses = [open.clone(), restricted];
        for path in ADMIN_READINGS.split_whitespace() {
            assert_eq!(answers(&ingresses, &[&format!("x.com{path}")]), [expected], "{path}");
        }
        let harmless = ["x.com/shop;id=1/admin", "x.com/a/../b", "x.com/a%2Fadmin", "x.com/admins"];
        assert_eq!(answers(&ingresses, &harmless), ["open"; 4]);
    }
}

#[test]
fn an_open_path_below_a_protected_one_cannot_be_left() {
    let ingresses = [guarded("all", "x.com/", "Prefix"), site("open", 1, "x.com/Public", "Prefix")];
    let leaving =
        ["x.com/Public/..;/a", r"x.com/Public/..\a", "x.com/a/../Public", "x.com/Public/%252e%252e/a"];
    assert_eq!(answers(&ingresses, &leaving), ["all"; 4]);
    assert_eq!(answers(&ingresses, &["x.com/Public/a;b", "x.com/Public//a%20b%2Fc"]), ["open"; 2]);
}

#[test]
fn a_protected_exact_path_includes_its_trailing_slash() {
    let ingresses = [site("open", 1, "x.com/", "Prefix"), guarded("exact", "x.com/admin", "Exact")];
    let requests = ["x.com/admin/", "x.com/admin/.", "x.com/Admin;x", "x.com/admin/x"];
    assert_eq!(answers(&ingresses, &requests), ["exact", "exact", "exact", "open"]);
}

#[test]
fn another_spelling_never_leads_to_a_weaker_rule() {
    let limited = with(site("limited", 1, "x.com/login", "Prefix"), "limit-rps", "1");
    let ingresses = [guarded("all", "x.com/", "Prefix"), limited];
    assert_eq!(
        answers(&ingresses, &["x.com/login", "x.com/LOGIN", "x.com/login/..;/a"]),
        ["limited", "all", "all"]
    );
    let closed_host = with(site("closed", 1, "x.com/a", "Prefix"), "server-snippet", "deny all;");
    assert_eq!(answers(&[closed_host, guarded("admin", "x.com/admin", "Prefix")], &["x.com/ADMIN"]), ["403"]);
}

#[test]
fn a_limit_takes_no_request_from_another_service() {
    let limited = with(site("limited", 1, "x.com/", "Prefix"), "limit-rps", "1");
    let ingresses = [limited, in_other_namespace(site("api", 1, "x.com/api", "Prefix"))];
    assert_eq!(answers(&ingresses, &["x.com//api/users", "x.com/users"]), ["api", "limited"]);
}

#[test]
fn one_password_opens_no_path_of_another() {
    let table =
        TestCluster::new(vec![guarded("all", "x.com/", "Prefix"), guarded("admin", "x.com/admin", "Prefix")])
            .table();
    for path in ADMIN_READINGS.split_whitespace() {
        match table.find("x.com", path) {
            Ok(rule) => assert_eq!(rule.expect("a rule").ingress, "admin", "{path}"),
            Err(error) => assert_eq!(error.status, 400, "{path}"),
        }
    }
}

#[test]
fn an_invalid_access_rule_closes_its_ingress() {
    for (name, value) in [
        ("whitelist-source-range", "0.0.0.0/0, office"),
        ("auth-type", "digest"),
        ("auth-tls-secret", "other/ca"),
        ("auth-tls-verify-client", "on"),
        ("auth-url", "http://user@a/"),
    ] {
        assert_eq!(
            answers(&[with(site("i", 1, "x.com/", "Prefix"), name, value)], &["x.com/"]),
            ["403"],
            "{name}"
        );
    }
}

#[test]
fn auth_url_reaches_only_its_namespace_and_services_that_agree() {
    for (url, expected) in [
        ("http://b.default.svc.cluster.local/check", true),
        ("http://b.default/check", true),
        ("http://b.default.svc.own.domain:80/check", true),
        ("http://c.default/check", false),
        ("https://$host/oauth2/auth", true),
        ("http://c.default.svc/check", false),
        ("https://foreign.com/", false),
        ("https://$host/itself", false),
        ("https://outside.com/", false),
        ("http://192.0.2.1/", false),
    ] {
        let own = [
            with(site("app", 1, "x.com/", "Prefix"), "auth-url", url),
            site("login", 1, "x.com/oauth2", "Prefix"),
            site("any", 1, "/", "Prefix"),
        ];
        let mut cluster = TestCluster::new(
            own.into_iter()
                .map(in_other_namespace)
                .chain([site("foreign", 1, "foreign.com/", "Prefix")])
                .collect(),
        );
        cluster.services[1].set(&["metadata", "annotations", AUTH_NAMESPACES], "team, other");
        cluster.services = cluster.services.into_iter().map(trim_service).collect();
        let table = cluster.table();
        let is_linked = table.find("x.com", "/").ok().flatten().expect("a rule").check_server.get().is_some();
        assert_eq!(
            [is_linked, !cluster.problems().contains("auth-url leads nowhere")],
            [expected; 2],
            "{url}"
        );
    }
}

#[test]
fn a_login_of_another_namespace_needs_consent_and_a_host_to_itself() {
    let is_linked = |host: &str, consent: &str, third_rule: &str| {
        let app =
            with(site("app", 2, "x.com/", "Prefix"), "auth-url", &format!("https://{host}/oauth2/auth"));
        let mut third = site("third", 3, third_rule, "Prefix");
        third.set(&["metadata", "namespace"], "third");
        let login = site("login", 1, &format!("{host}/oauth2"), "Prefix");
        let mut cluster = TestCluster::new(vec![in_other_namespace(app), login, third]);
        cluster.services[0].set(&["metadata", "annotations", AUTH_NAMESPACES], consent);
        cluster.table().find("x.com", "/").ok().flatten().expect("a rule").check_server.get().is_some()
    };
    assert!(is_linked("login.x.com", "*", "y.com/"));
    assert!(!is_linked("login.x.com", "team", "y.com/"));
    assert!(!is_linked("login.x.com", "*", "login.x.com/"));
    assert!(!is_linked("service.namespace", "*", "y.com/"));
}

#[test]
fn an_auth_snippet_may_only_repeat_parts_of_the_request() {
    let check_with = |snippet| {
        let app = with(site("app", 1, "x.com/", "Prefix"), "auth-url", "http://b/check");
        crate::access_policy(&with(app, "auth-snippet", snippet))?.external
    };
    assert!(check_with("proxy_set_header X-A $host; deny all;").is_none());
    let snippet = "# for the outpost\nproxy_set_header X-Forwarded-Host $http_host;\r\nproxy_set_header X-Verb $request_method;\n";
    let (head, ()) = http::Request::put("/").header("host", "x.com:8").body(()).expect("valid").into_parts();
    let request = crate::RoutedRequest { head: &head, is_https: false, body_bytes: 0, random: 0 };
    let fields = check_with(snippet).expect("valid").question(&request).expect("valid").headers;
    assert_eq!([&fields["x-forwarded-host"], &fields["x-verb"]], ["x.com:8", "PUT"]);
}

#[test]
fn passthrough_bypasses_no_login_and_no_older_namespace() {
    let own = with(guarded("own", "x.com/", "Prefix"), "ssl-passthrough", "true");
    let passes = |other| TestCluster::new(vec![own.clone(), other]).table().passthrough("x.com").is_some();
    let sibling = site("sibling", 1, "x.com/a", "Prefix");
    assert_eq!(
        [sibling.clone(), in_other_namespace(sibling), guarded("admin", "x.com/a", "Prefix")].map(passes),
        [true, false, false]
    );
}

fn make_hosts_exclusive(cluster: &mut TestCluster) {
    let annotations = json!({"ingress.xebec.io/exclusive-hosts": "true"});
    cluster.services.push(object(
        json!({"metadata": {"namespace": "kube-system", "name": "ingress", "annotations": annotations}}),
    ));
}

#[test]
fn an_exclusive_host_belongs_to_the_oldest_namespace() {
    let younger = ["x.com/login", "a.y.com/login", "*.com/", "/"]
        .map(|rule| in_other_namespace(site("younger", 2, rule, "Prefix")));
    let mut cluster = TestCluster::new(
        ["x.com/shop", "*.y.com/"]
            .map(|rule| site("owner", 1, rule, "Prefix"))
            .into_iter()
            .chain(younger)
            .collect(),
    );
    let logins = |cluster: &TestCluster| {
        ["x.com", "a.y.com", "z.com"].map(|host| {
            cluster
                .table()
                .find(host, "/login")
                .ok()
                .flatten()
                .map_or("404".to_owned(), |it| it.ingress.clone())
        })
    };
    assert_eq!(logins(&cluster), ["younger"; 3]);
    make_hosts_exclusive(&mut cluster);
    assert_eq!(logins(&cluster), ["404", "owner", "younger"]);
    assert!(cluster.problems().contains("younger Conflict: host \"x.com\" belongs to namespace default"));
}

#[test]
fn a_wildcard_certificate_covers_no_exclusive_host_of_another_namespace() {
    let tls = json!({"tls": [{"hosts": ["*.x.com"], "secretName": "site"}]});
    let mut cluster = TestCluster::new(vec![
        in_other_namespace(site("older", 1, "foreign.x.com/", "Prefix")),
        ingress("wildcard", 2, tls),
        site("own", 3, "own.x.com/", "Prefix"),
    ]);
    let covered = |table: IngressTable| {
        ["foreign.x.com", "own.x.com", "new.x.com"].map(|host| table.find_certificate(host).is_some())
    };
    assert_eq!(covered(cluster.table()), [true; 3]);
    make_hosts_exclusive(&mut cluster);
    assert_eq!(covered(cluster.table()), [false, true, true]);
}

#[test]
fn the_built_in_class_may_adopt_others() {
    let classes = [
        object(
            json!({"metadata": {"name": "xebec", "annotations": {"ingress.xebec.io/also-serves": "nginx, traefik"}}}),
        ),
        object(json!({"metadata": {"name": "nginx"}, "spec": {"controller": "k8s.io/ingress-nginx"}})),
    ];
    for (class, expected) in [("nginx", true), ("traefik", true), ("nginx-internal", false)] {
        let forms = [
            json!({"spec": {"ingressClassName": class}}),
            json!({"metadata": {"annotations": {"kubernetes.io/ingress.class": class}}}),
        ];
        assert_eq!(forms.map(|it| is_served(&object(it), &classes)), [expected; 2], "{class}");
    }
}

#[test]
fn protected_patterns_keep_their_paths() {
    let pattern = |rule| with(guarded("pattern", rule, "Prefix"), "use-regex", "true");
    let open = |rule| site("open", 1, rule, "Prefix");
    for (ingresses, request, expected) in [
        ([open("x.com/"), pattern("x.com/(?!public).*")], "x.com/a", "403"),
        ([open("x.com/"), pattern("x.com/admin(/|$)(.*)")], "x.com/admin/x%2f..%2F..", "pattern"),
        ([open("x.com/admin"), pattern("x.com/admin")], "x.com/admin/x", "pattern"),
        ([guarded("plain", "x.com/api", "Prefix"), pattern("x.com/.*/admin")], "x.com/api/admin", "pattern"),
        (
            [guarded("plain", "x.com/c/", "Prefix"), with(open("x.com/(.*)"), "use-regex", "true")],
            "x.com/css",
            "open",
        ),
    ] {
        assert_eq!(answers(&ingresses, &[request]), [expected], "{request}");
    }
}

#[test]
fn client_certificates_hold_for_the_rules_of_a_host_but_not_for_a_solver() {
    let paths =
        json!([{"path": "/.well-known/acme-challenge/token", "backend": backend("cm-acme-http-solver-a")}]);
    let mut cluster = TestCluster::new(vec![
        in_other_namespace(site("older", 1, "*.x.com/older", "Prefix")),
        site("sibling", 1, "*.x.com/", "Prefix"),
        with(
            ingress("demander", 2, json!({"rules": [{"host": "*.x.com", "http": {"paths": paths}}]})),
            "auth-tls-secret",
            "ca",
        ),
        in_other_namespace(site("narrower", 3, "a.x.com/own", "Prefix")),
        site("whole", 3, "b.x.com/", "Prefix"),
    ]);
    let [solver, _] = web("cm-acme-http-solver-a", 4);
    cluster.services.push(solver);
    let table = cluster.table();
    let is_checked =
        |path| table.find("a.x.com", path).ok().flatten().expect("a rule").certificate_check().is_some();
    assert_eq!(
        ["/", "/.well-known/acme-challenge/other", "/.well-known/acme-challenge/token", "/older"]
            .map(is_checked),
        [true, true, false, false]
    );
    assert_eq!(["a.x.com", "b.x.com"].map(|name| table.asks_for_certificate(name)), [true, false]);
}
