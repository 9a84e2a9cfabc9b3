//! The defaults and annotations that come with an adopted class.

use expect_test::expect;
use http::Request;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_service_routes::trimming::trim_service;

use super::restrictions::{site, with};
use super::{TestCluster, object};
use crate::gateway::{Arrival, HTTP_POD_PORT, HTTPS_POD_PORT};
use crate::{RouteDecision, RoutedRequest, trim_ingress};

/// `annotations` are such as `a=1 b=2`, without the prefix.
fn for_traefik(mut object: Object, annotations: &str) -> Object {
    for (name, value) in annotations.split(' ').filter_map(|pair| pair.split_once('=')) {
        object.set(&["metadata", "annotations", &format!("traefik.ingress.kubernetes.io/{name}")], value);
    }
    object
}

fn cluster(class: &str, ingresses: &[Object]) -> TestCluster {
    let mut cluster = TestCluster::new(ingresses.iter().cloned().map(trim_ingress).collect());
    cluster.ingresses.iter_mut().for_each(|it| it.set(&["spec", "ingressClassName"], class));
    let adoption = json!({"ingress.xebec.io/also-serves": "nginx, traefik, public"});
    cluster.classes = vec![
        object(
            json!({"metadata": {"name": "xebec", "annotations": adoption}, "spec": {"controller": super::CONTROLLER}}),
        ),
        object(json!({"metadata": {"name": "public"}, "spec": {"controller": "k8s.io/ingress-nginx"}})),
    ];
    cluster
}

/// The status or the Ingress, over HTTP and over HTTPS.
fn answers(cluster: &TestCluster, path: &str) -> [String; 2] {
    let table = cluster.table();
    [HTTP_POD_PORT, HTTPS_POD_PORT].map(|pod_port| {
        let request = Request::get(path).header("host", "x.com").body(()).expect("a request");
        let arrival = Arrival { pod_port, server_name: None, validation: None };
        let rule = table.route(&arrival, "x.com", &request, 0);
        let (head, ()) = request.into_parts();
        let request =
            RoutedRequest { head: &head, is_https: pod_port == HTTPS_POD_PORT, body_bytes: 0, random: 0 };
        match rule.and_then(|rule| rule.decide(&request, &table)) {
            Ok(RouteDecision::Forward(plan)) => {
                let cookie = plan.new_session_cookie(plan.backend.endpoints[0]).map(|it| format!(" {it:?}"));
                let tls = if plan.protocol.has_tls { " by TLS" } else { "" };
                format!("{}{tls}{}", plan.backend.ingress, cookie.unwrap_or_default())
            }
            Ok(RouteDecision::Redirect(status, _)) => status.as_str().to_owned(),
            Ok(RouteDecision::Preflight(_)) => unreachable!("the method is GET"),
            Err(error) => error.status.as_str().to_owned(),
        }
    })
}

#[test]
fn entry_points_count_only_for_traefiks_class() {
    for (annotations, expected) in [
        ("router.entrypoints=websecure", ["404", "site"]),
        ("router.entryPoints=web", ["site", "404"]),
        ("router.entrypoints=web,websecure router.tls=false", ["site", "site"]),
        ("router.tls=true", ["404", "site"]),
    ] {
        let ingresses = [for_traefik(site("site", 1, "x.com/", "Prefix"), annotations)];
        assert_eq!(answers(&cluster("traefik", &ingresses), "/"), expected, "{annotations}");
        assert_eq!(answers(&cluster("xebec", &ingresses), "/"), ["site", "site"], "{annotations}");
    }
}

#[test]
fn a_restriction_closes_the_other_port_unless_that_has_its_own_ingress() {
    let secure = |name, rule| for_traefik(site(name, 1, rule, "Prefix"), "router.entrypoints=websecure");
    let redirect =
        for_traefik(site("redirect", 1, "x.com/", "Prefix"), "router.entrypoints=web router.middlewares=a");
    assert_eq!(answers(&cluster("traefik", &[redirect, secure("site", "x.com/")]), "/"), ["403", "site"]);
    let admin = with(secure("admin", "x.com/admin"), "allowlist-source-range", "10.0.0.0/8");
    let both = cluster("traefik", &[admin, site("site", 1, "x.com/", "Prefix")]);
    assert_eq!(answers(&both, "/admin"), ["403", "admin"]);
}

#[test]
fn an_exact_path_on_the_other_port_does_not_open_a_restricted_prefix() {
    let admin = for_traefik(site("admin", 1, "x.com/admin", "Prefix"), "router.entrypoints=websecure");
    let ingresses = [
        with(admin, "allowlist-source-range", "10.0.0.0/8"),
        for_traefik(site("redirect", 1, "x.com/admin", "Exact"), "router.entrypoints=web"),
        site("site", 1, "x.com/", "Prefix"),
    ];
    assert_eq!(answers(&cluster("traefik", &ingresses), "/admin/users"), ["403", "admin"]);
}

#[test]
fn a_prefix_ends_where_its_controller_ends_it() {
    let matches = |path: &str, kind| {
        let ingresses = [site("api", 1, &format!("x.com{path}"), kind)];
        ["xebec", "nginx", "traefik"]
            .map(|class| answers(&cluster(class, &ingresses), "/apis") == ["api", "api"])
    };
    assert_eq!(matches("/api", "ImplementationSpecific"), [false, true, true]);
    assert_eq!(matches("/api", "Prefix"), [false, false, true]);
    assert_eq!(matches("/api/", "ImplementationSpecific"), [false; 3]);
    assert_eq!(matches("/api", "Exact"), [false; 3]);
}

#[test]
fn tls_turns_on_the_redirect_and_for_nginx_hsts() {
    let plain = site("site", 1, "x.com/", "Prefix");
    let mut secure = plain.clone();
    secure.set(&["spec", "tls"], json!([{"hosts": ["x.com"], "secretName": "not-issued-yet"}]));
    let with_tls = |entry| {
        let mut ingress = plain.clone();
        ingress.set(&["spec", "tls"], json!([entry]));
        ingress
    };
    for (class, ingress, over_http, has_hsts) in [
        ("nginx", secure.clone(), "308", true),
        ("public", secure.clone(), "308", true),
        ("nginx", with(secure.clone(), "ssl-redirect", "false"), "site", true),
        ("nginx", plain.clone(), "site", false),
        ("xebec", secure.clone(), "308", false),
        ("xebec", with(secure.clone(), "ssl-redirect", "false"), "site", false),
        ("xebec", with_tls(json!({"secretName": "not-issued-yet"})), "308", false),
        ("xebec", with_tls(json!({"hosts": ["other.com"]})), "site", false),
        ("xebec", plain.clone(), "site", false),
        ("traefik", secure, "site", false),
    ] {
        let cluster = cluster(class, &[ingress]);
        assert_eq!(answers(&cluster, "/"), [over_http, "site"], "{class}");
        let table = cluster.table();
        assert_eq!(table.backends[0].hsts("X.com:443", &table).is_some(), has_hsts, "{class}");
    }
}

#[test]
fn the_annotations_of_a_service_count_or_are_reported() {
    let annotations = "service.serversscheme=https service.sticky.cookie=true service.sticky.cookie.name=id \
                       service.sticky.cookie.maxAge=soon service.passhostheader=false";
    let reports = ["traefik", "xebec"].map(|class| {
        let mut cluster = cluster(class, &[site("site", 1, "x.com/", "Prefix")]);
        cluster.services[0] = for_traefik(cluster.services[0].clone(), annotations);
        let problems = cluster.problems();
        cluster.services[0] = trim_service(cluster.services[0].clone());
        format!("{class}: {}\n{problems}", answers(&cluster, "/")[1])
    });
    expect![[r#"
        traefik: site by TLS "id=44323b69aac4e4a9; Path=/"
        site AnnotationIgnored: service "a": annotation traefik.ingress.kubernetes.io/service.passhostheader has no effect: it is for another ingress controller
        site AnnotationIgnored: service "a": traefik.ingress.kubernetes.io/service.sticky.cookie.maxAge: "soon" is not a number of seconds; it is ignored
        xebec: site
        site AnnotationIgnored: service "a": annotation traefik.ingress.kubernetes.io/service.passhostheader has no effect: it is for another ingress controller
        site AnnotationIgnored: service "a": annotation traefik.ingress.kubernetes.io/service.serversscheme has no effect: it counts only for an Ingress of the class traefik
        site AnnotationIgnored: service "a": annotation traefik.ingress.kubernetes.io/service.sticky.cookie has no effect: it counts only for an Ingress of the class traefik
        site AnnotationIgnored: service "a": annotation traefik.ingress.kubernetes.io/service.sticky.cookie.maxAge has no effect: it counts only for an Ingress of the class traefik
        site AnnotationIgnored: service "a": annotation traefik.ingress.kubernetes.io/service.sticky.cookie.name has no effect: it counts only for an Ingress of the class traefik
        site AnnotationIgnored: service "a": traefik.ingress.kubernetes.io/service.sticky.cookie.maxAge: "soon" is not a number of seconds; it is ignored
    "#]].assert_eq(&reports.concat());
}
