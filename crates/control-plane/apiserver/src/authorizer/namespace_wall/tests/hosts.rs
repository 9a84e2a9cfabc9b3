//! Whose a host name is.

use xebec_json::{Value, json};

use super::super::host_claims::{HOST_USERS, HostClaims};
use super::super::route_hosts::PARENTS;
use super::{object, state_with};

type Stored = (&'static str, Value);

/// Later days make younger objects.
fn metadata(namespace: &str, day: u8) -> Value {
    let created = format!("2027-01-{day:02}T00:00:00Z");
    json!({"namespace": namespace, "name": format!("day-{day}"), "creationTimestamp": created})
}

fn ingress(namespace: &str, day: u8, spec: Value) -> Stored {
    (HOST_USERS[0], json!({"kind": "Ingress", "metadata": metadata(namespace, day), "spec": spec}))
}

fn rule(namespace: &str, day: u8, host: &str) -> Stored {
    ingress(namespace, day, json!({"rules": [{"host": host}]}))
}

fn route(namespace: &str, day: u8, spec: Value) -> Stored {
    (HOST_USERS[1], json!({"kind": "HTTPRoute", "metadata": metadata(namespace, day), "spec": spec}))
}

/// The allowances that an object needs beside the stored ones.
fn needs(stored: &[Stored], (_, new): Stored) -> String {
    let state = state_with(stored);
    let reaches = HostClaims::compile(&state, None).find_foreign_hosts(&state, &object(&new));
    Vec::from_iter(reaches.iter().map(|reach| reach.allowance.to_string())).join(",")
}

#[test]
fn a_host_belongs_to_the_namespace_that_had_it_first() {
    let stored = [
        rule("dev", 1, "old.a.io"),
        rule("prod", 2, "shop.a.io"),
        rule("dev", 3, "shop.a.io"),
        rule("prod", 4, "*.b.io"),
        rule("dev", 5, "granted.b.io"),
        route("prod", 6, json!({"hostnames": ["*.c.io"]})),
    ];
    for (namespace, host, expected) in [
        ("dev", "shop.a.io", "host=shop.a.io"),
        ("dev", "SHOP.a.io.", "host=shop.a.io"),
        ("prod", "shop.a.io", ""),
        ("dev", "new.a.io", ""),
        ("dev", "*.a.io", "host=*.a.io"),
        ("dev", "x.b.io", "host=x.b.io"),
        ("dev", "x.y.b.io", ""),
        ("dev", "granted.b.io", ""),
        ("prod", "granted.b.io", "host=granted.b.io"),
        ("prod", "*.b.io", ""),
        ("dev", "x.y.c.io", "host=x.y.c.io"),
        ("dev", "*.y.c.io", "host=*.y.c.io"),
        ("dev", "xc.io", ""),
        ("dev", "", "host=*"),
    ] {
        assert_eq!(needs(&stored, rule(namespace, 9, host)), expected, "{host} in {namespace}");
    }
    assert_eq!(needs(&stored, route("dev", 9, json!({"hostnames": ["*.io"]}))), "host=*.io");
    assert_eq!(needs(&stored, ingress("dev", 9, json!({"defaultBackend": {}}))), "host=*");
}

#[test]
fn certificates_and_aliases_name_hosts_too() {
    let with_certificate = |namespace: &str, day: u8, host: &str, certified: &str| {
        ingress(namespace, day, json!({"rules": [{"host": host}], "tls": [{"hosts": [certified]}]}))
    };
    let stored = [with_certificate("prod", 1, "shop.a.io", "*.a.io"), rule("dev", 2, "dev.a.io")];
    assert_eq!(needs(&stored, with_certificate("dev", 9, "new.a.io", "new.a.io")), "");
    assert_eq!(needs(&stored, with_certificate("dev", 9, "new.a.io", "shop.a.io")), "host=shop.a.io");
    assert_eq!(needs(&stored, with_certificate("dev", 9, "new.a.io", "*.a.io")), "host=*.a.io");
    assert_eq!(needs(&stored, with_certificate("prod", 9, "shop.a.io", "*.a.io")), "");
    assert_eq!(needs(&stored, rule("prod", 9, "*.a.io")), "host=*.a.io", "a certificate earns no rule");
    for (aliases, expected) in [("x.io, shop.a.io", "host=shop.a.io"), ("~^shop'; reboot", "host=*")] {
        let mut aliased = rule("dev", 9, "dev.a.io");
        aliased.1["metadata"]["annotations"] = json!({"nginx.ingress.kubernetes.io/server-alias": aliases});
        assert_eq!(needs(&stored, aliased), expected);
    }
}

#[test]
fn a_route_without_names_has_the_hosts_of_its_listeners() {
    let for_team =
        |team: &str| json!({"namespaces": {"from": "Selector", "selector": {"matchLabels": {"team": team}}}});
    let listeners = json!([
        {"name": "shop", "hostname": "shop.a.io", "allowedRoutes": {"namespaces": {"from": "All"}}},
        {"name": "dev", "hostname": "dev.a.io", "allowedRoutes": for_team("dev")},
        {"name": "any", "allowedRoutes": for_team("dev")},
    ]);
    let attached = |namespace: &str, day: u8, gateway: &str, listener: Option<&str>| {
        let parent = json!({"namespace": "edge", "name": gateway, "sectionName": listener});
        route(namespace, day, json!({"parentRefs": [parent]}))
    };
    let stored = [
        ("namespaces", json!({"metadata": {"name": "dev", "labels": {"team": "dev"}}})),
        (
            PARENTS[0],
            json!({"metadata": {"namespace": "edge", "name": "web"}, "spec": {"listeners": listeners}}),
        ),
        attached("prod", 1, "web", None),
    ];
    assert_eq!(needs(&stored, route("dev", 9, json!({"hostnames": ["shop.a.io"]}))), "host=shop.a.io");
    assert_eq!(needs(&stored, attached("dev", 9, "web", Some("dev"))), "");
    assert_eq!(needs(&stored, attached("dev", 9, "web", None)), "host=*,host=shop.a.io");
    assert_eq!(needs(&stored, attached("dev", 9, "later", None)), "host=*");
    assert_eq!(needs(&stored, attached("edge", 9, "later", None)), "");
}
