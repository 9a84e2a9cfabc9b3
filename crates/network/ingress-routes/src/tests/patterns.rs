//! Which rule serves a path, when some are regular expressions.

use expect_test::expect;
use xebec_apimachinery::object::Object;

use super::TestCluster;
use super::policies::get;
use super::restrictions::{answers, in_other_namespace, protected, site, with};

fn pattern(name: &str, minute: u8, path: &str) -> Object {
    with(site(name, minute, &format!("x.com{path}"), "ImplementationSpecific"), "use-regex", "true")
}

#[test]
fn the_longest_rule_of_a_namespace_wins() {
    let ingresses = [
        site("root", 1, "x.com/", "Prefix"),
        site("bar", 1, "x.com/foo/bar", "Prefix"),
        site("exact", 1, "x.com/foo/bar/e", "Exact"),
        pattern("below", 2, "/foo/bar/.+"),
        pattern("api", 2, "/api"),
        pattern("slash", 2, "/api/"),
        pattern("umlaut", 2, "/ä+$"),
    ];
    let requests = [
        "x.com/foo/bar",
        "x.com/FOO/bar/1",
        "x.com/foo/bar/e",
        "x.com/apis",
        "x.com/api/",
        "x.com/%C3%A4",
        "x.com/x/api",
    ];
    assert_eq!(answers(&ingresses, &requests), ["bar", "below", "exact", "api", "slash", "umlaut", "root"]);
}

#[test]
fn padding_takes_no_path_from_another_namespace() {
    for path in
        ["/.*.*.*.*", "/shop.*", "/shop/?", "/aaaaaaaa[(]|/", "/aaaaaaaa\\(|/", "/aaaaaaaa)?(", "/......"]
    {
        let ingresses =
            [site("owner", 1, "x.com/shop", "Prefix"), in_other_namespace(pattern("other", 2, path))];
        assert_eq!(answers(&ingresses, &["x.com/shop/cart"]), ["owner"], "{path}");
    }
}

#[test]
fn no_pattern_serves_a_refused_path() {
    let ingresses = [
        pattern("open", 1, "/app/(.*)(.*)(.*)"),
        pattern("public", 1, "/public/images/.*"),
        protected(site("admin", 2, "x.com/app/admin", "Prefix")),
    ];
    for path in [
        "/app/admin",
        "/APP/admin/x",
        "/app%2Fadmin",
        "/app/admin/%zz",
        "/app/admin/x%2F..%2F..%2F..%2Fpublic/images/",
    ] {
        assert_eq!(answers(&ingresses, &[&format!("x.com{path}")]), ["403"], "{path}");
    }
    assert_eq!(answers(&ingresses, &["x.com/app/a%20b", "x.com/app/%zz%00"]), ["open"; 2]);

    let copies = [pattern("open", 1, "/v1.0/(.*)"), protected(pattern("copy", 2, "/v1.0/(.*)"))];
    assert_eq!(answers(&copies, &["x.com/v1.0/a", "x.com/v1x0/a"]), ["403"; 2]);
    assert!(TestCluster::new(copies.into()).problems().contains("open RestrictedByOtherIngress"));
}

#[test]
fn a_pattern_below_a_refused_rule_stays_open() {
    let ingresses = [protected(site("all", 1, "x.com/", "Prefix")), pattern("open", 2, "/public/(.*)")];
    assert_eq!(answers(&ingresses, &["x.com/public/a%20b", "x.com/public/../a"]), ["open", "403"]);
    assert!(!TestCluster::new(ingresses.into()).problems().contains("RestrictedByOtherIngress"));
}

#[test]
fn no_encoding_hides_a_refused_path_among_patterns() {
    let mut ingresses =
        vec![site("root", 1, "x.com/", "Prefix"), protected(site("api", 1, "x.com/api", "Prefix"))];
    ingresses.extend(["/api/public/.*", "/.*/a$", "/.*/b$", "/.*/c$"].map(|path| pattern("open", 2, path)));
    assert_eq!(get(&ingresses, "/api/users/x%2F..%2F..%2Fpublic/x"), "403");
    assert_eq!(get(&ingresses, &format!("/api%2F{}", "%FF".repeat(2000))), "414");
}

#[test]
fn a_dot_does_not_weaken_a_pattern() {
    let ingresses = [
        pattern("older", 1, "/v1.0/api"),
        in_other_namespace(site("younger", 2, "x.com/v1.0/api", "Prefix")),
    ];
    assert_eq!(answers(&ingresses, &["x.com/v1.0/api/x"]), ["older"]);
}

#[test]
fn an_unusable_pattern_answers_503() {
    let ingresses = [
        site("root", 1, "x.com/", "Prefix"),
        pattern("ahead", 2, "/app/(?!api)"),
        pattern("huge", 2, "/b/a{9999}"),
    ];
    assert_eq!(["/app/x", "/b/a", "/apple"].map(|path| get(&ingresses, path)), ["503", "503", "a /apple"]);
    expect![[r#"
        ahead InvalidPattern: host "x.com" path "/app/(?!api)" (ImplementationSpecific) answers 503: look-around is not supported: write it in the syntax of RE2, and split it if it is large
        huge InvalidPattern: host "x.com" path "/b/a{9999}" (ImplementationSpecific) answers 503: compiled regex exceeded size limit: write it in the syntax of RE2, and split it if it is large
    "#]].assert_eq(&TestCluster::new(ingresses.into()).problems());
}

#[test]
fn many_patterns_cost_only_their_own_namespace() {
    let mut ingresses: Vec<_> =
        (0..1030).map(|it| pattern(&format!("p{it}"), 2, &format!("/.x{it}"))).collect();
    assert_eq!(TestCluster::new(ingresses.clone()).problems().matches("too many patterns").count(), 6);
    let long = "/a".repeat(4000);
    assert_eq!(get(&ingresses, &long), "414");
    ingresses.push(in_other_namespace(site("older", 1, "x.com/", "Prefix")));
    assert_eq!(answers(&ingresses, &[&format!("x.com{long}")]), ["older"]);
}

#[test]
fn each_unusable_pattern_closes_its_own_start() {
    let mut ingresses = vec![site("root", 1, "x.com/", "Prefix")];
    ingresses.extend(["/v1.0/(?!a)", "/v1.1/(?!a)"].map(|path| pattern("broken", 2, path)));
    assert_eq!(["/v1.0/b", "/v1.1/b"].map(|path| get(&ingresses, path)), ["503", "503"]);
    assert_eq!(answers(&ingresses, &["x.com/v1.2/b"]), ["root"]);
}
