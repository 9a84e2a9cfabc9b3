//! What the conformance suite does not ask: precedence, failing closed, limits, and living beside others.

mod updates;

use std::sync::Arc;

use expect_test::expect;
use http::Request;
use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_json::{Value, json};
use xebec_model::well_known::GATEWAY_GROUP;

use super::*;
use crate::tests::{TestCluster, backend, ingress, object};
use crate::{IngressTable, RouteDecision, RoutedRequest};

/// Has the Secret `site` and the bundle `ca`.
struct KnownReferences;

impl ReferenceLookup for KnownReferences {
    fn certificate_problem(&self, (_, name): &NamespacedName) -> Option<String> {
        (name != "site").then(|| "missing".to_owned())
    }
    fn ca_bundle(&self, (_, name): &NamespacedName) -> Option<Arc<str>> {
        (name == "ca").then(|| "PEM".into())
    }
    fn namespace(&self, _name: &str) -> Option<Object> {
        None
    }
}

/// The name, which may begin with a namespace, is also the uid and decides the age.
fn resource(kind: &str, full_name: &str, spec: Value) -> Object {
    let (namespace, name) = full_name.split_once('/').unwrap_or(("default", full_name));
    object(
        json!({"kind": kind, "metadata": {"namespace": namespace, "name": name, "uid": full_name, "generation": 1}, "spec": spec}),
    )
}

fn gateway(name: &str, mut spec: Value) -> Object {
    spec["gatewayClassName"] = json!("xebec");
    for (index, listener) in spec["listeners"].as_array_mut().expect("a list").iter_mut().enumerate() {
        listener["name"] = json!(format!("l{index}"));
        listener["allowedRoutes"] = json!({"namespaces": {"from": "All"}});
    }
    resource("Gateway", name, spec)
}

fn plain_gateway() -> Object {
    gateway("g", json!({"listeners": [{"port": 80, "protocol": "HTTP"}]}))
}

fn route(kind: &str, name: &str, hostnames: &[&str], rules: Value) -> Object {
    let parent = json!({"group": GATEWAY_GROUP, "kind": "Gateway", "namespace": "default", "name": "g"});
    resource(kind, name, json!({"parentRefs": [parent], "hostnames": hostnames, "rules": rules}))
}

fn service(name: &str, weight: u32) -> Value {
    json!({"kind": "Service", "namespace": "default", "name": name, "port": 80, "weight": weight})
}

fn rule(kind: &str, path: &str, name: &str) -> Value {
    json!({"matches": [{"path": {"type": kind, "value": path}}], "backendRefs": [service(name, 1)]})
}

fn filtered(path: &str, filter: Value) -> Value {
    let mut rule = rule("PathPrefix", path, "b");
    rule["filters"] = json!([filter]);
    rule
}

struct Outcome {
    table: IngressTable,
    ports: PodPorts,
    statuses: Vec<(String, GatewayStatus)>,
}

fn compile(objects: &[Object]) -> Outcome {
    compile_beside(Vec::new(), &PodPorts::default(), objects)
}

/// The Gateway `g` shares the ports of the Ingresses, if there are any.
fn compile_beside(ingresses: Vec<Object>, held: &PodPorts, objects: &[Object]) -> Outcome {
    let shared = (!ingresses.is_empty()).then_some("default/g");
    let cluster = TestCluster::new(ingresses);
    let class = resource("GatewayClass", "xebec", json!({"controllerName": GATEWAY_CONTROLLER}));
    let resources = Vec::from_iter(
        objects.iter().chain([&class]).map(|it| GatewayResource::from_object(it).expect("valid")),
    );
    // The ingress saves them for a start without masters.
    assert_eq!(xebec_json::from_value::<Vec<GatewayResource>>(&json!(resources)).expect("valid"), resources);
    let services = cluster.catalog();
    let compiled = GatewayObjects::new(&resources).compile(&services, &KnownReferences);
    let ports = compiled.assign_ports(held, shared);
    let mut table = cluster.table();
    let mut statuses = compiled.statuses(|_, name| GatewayExposure {
        addresses: Vec::new(),
        ports: ports.of_gateway(name).iter().map(|it| (it.port, None)).collect(),
    });
    let statuses =
        objects.iter().filter_map(|it| Some((it.uid().to_owned(), statuses.remove(it.uid())?))).collect();
    compiled.into_routes(&ports).add_to(&mut table);
    Outcome { table, ports, statuses }
}

impl Outcome {
    fn get(&self, url: &str) -> String {
        self.answer(Arrival::default(), url, 0)
    }

    /// A status with its location, or the Service with a changed target.
    fn answer(&self, arrival: Arrival, url: &str, random: u64) -> String {
        let (host, target) = url.split_at(url.find('/').expect("a path"));
        let request = Request::get(target).header("host", host).body(()).expect("a request");
        let rule = self.table.route(
            &Arrival { pod_port: self.ports.of_gateway("g")[0].pod_port, ..arrival },
            host,
            &request,
            random,
        );
        let request =
            RoutedRequest { head: &request.into_parts().0, is_https: false, body_bytes: 0, random: 0 };
        match rule.and_then(|rule| rule.decide(&request, &self.table)) {
            Ok(RouteDecision::Forward(plan)) => {
                [plan.backend.service.as_str(), plan.target.as_ref().map_or("", |it| it.as_str())].concat()
            }
            Ok(RouteDecision::Redirect(status, url)) => {
                format!("{} {}", status.as_str(), url.to_str().expect("text"))
            }
            Ok(RouteDecision::Preflight(_)) => "204".to_owned(),
            Err(error) => error.status.as_str().to_owned(),
        }
    }

    fn problems(&self) -> String {
        let line = |(name, status): &(String, GatewayStatus)| {
            status.first_problem().map(|(reason, message)| format!("{name} {reason}: {message}\n"))
        };
        self.statuses.iter().filter_map(line).collect()
    }
}

#[test]
fn the_narrowest_host_and_the_longest_path_win() {
    let outcome = compile(&[
        plain_gateway(),
        route(
            "HTTPRoute",
            "1",
            &[],
            json!([rule("PathPrefix", "/", "a"), rule("PathPrefix", "/api/v2/", "a")]),
        ),
        route(
            "HTTPRoute",
            "2",
            &[],
            json!([
                rule("PathPrefix", "/", "c"),
                rule("RegularExpression", "/api/v[0-9]+", "b"),
                rule("Exact", "/api/v3", "c")
            ]),
        ),
        route("HTTPRoute", "3", &["*.x.com"], json!([rule("PathPrefix", "/api", "c")])),
    ]);
    for (url, expected) in [
        ("x.com/", "a"),
        ("x.com/api/v1", "b"),
        ("x.com//y/../%61pi/v1", "b"),
        ("x.com/api/v1/more", "a"),
        ("x.com/API/v1", "a"),
        ("x.com/api/v2", "a"),
        ("x.com/api/v3", "c"),
        ("x.com/api/v3/", "a"),
        ("A.b.X.com.:80/api/v1", "c"),
        ("a.x.com/apis", "a"),
    ] {
        assert_eq!(outcome.get(url), expected, "{url}");
    }
}

#[test]
fn grpc_matches_a_service_a_method_or_both() {
    let call = |method, name| json!({"matches": [{"method": method}], "backendRefs": [service(name, 1)]});
    let rules = json!([
        call(json!({"method": "Get"}), "a"),
        call(json!({"service": "x.Shop"}), "b"),
        call(json!({"service": "x.Shop", "method": "Put"}), "gone")
    ]);
    let outcome = compile(&[plain_gateway(), route("GRPCRoute", "r", &[], rules)]);
    assert_eq!(
        ["h/y/Get", "h/y/Gets", "h/x.Shop/Get", "h/x.Shop/Put"].map(|url| outcome.get(url)),
        ["a", "404", "b", "503"]
    );
}

#[test]
fn each_backend_gets_exactly_its_share() {
    let rules =
        json!([{"backendRefs": [service("a", 3), service("b", 0), service("gone", 1), service("c", 1)]}]);
    let outcome = compile(&[plain_gateway(), route("HTTPRoute", "r", &[], rules)]);
    assert_eq!(
        [0, 1, 2, 3, 4, 5].map(|random| outcome.answer(Arrival::default(), "h/", random)),
        ["a", "a", "a", "500", "c", "a"]
    );
}

#[test]
fn a_new_prefix_keeps_the_rest_and_cannot_be_left() {
    let rewrite = |old, new| filtered(old, json!({"urlRewrite": {"path": {"replacePrefixMatch": new}}}));
    let redirects = [
        ("/tls", json!({"scheme": "https", "statusCode": 301})),
        ("/moved", json!({"hostname": "y.com", "statusCode": 302})),
    ];
    let [tls, moved] = redirects.map(|(path, to)| filtered(path, json!({"requestRedirect": to})));
    let outcome = compile(&[
        plain_gateway(),
        route("HTTPRoute", "r", &[], json!([rewrite("/old/", "/new/"), rewrite("/strip", ""), tls, moved])),
    ]);
    for (url, expected) in [
        ("h/old", "b/new"),
        ("h/old/", "b/new/"),
        ("h/old/a%2Fb//c?d", "b/new/a%2Fb//c?d"),
        ("h//%6Fld/a", "b/new/a"),
        ("h/strip?a", "b/?a"),
        ("h/old/../old/a", "400"),
        ("h/old/..%2Fsecret", "400"),
        ("h:81/tls?a", "301 https://h/tls?a"),
        ("h:81/moved", "302 http://y.com:81/moved"),
    ] {
        assert_eq!(outcome.get(url), expected, "{url}");
    }
}

#[test]
fn what_cannot_be_enforced_stays_closed_and_is_reported() {
    let one = |name, rule| route("HTTPRoute", name, &[], json!([rule]));
    let validation = json!({"hostname": "c", "caCertificateRefs": [{"kind": "ConfigMap", "name": "gone"}]});
    let outcome = compile(&[
        plain_gateway(),
        route(
            "HTTPRoute",
            "login",
            &[],
            json!([rule("PathPrefix", "/", "a"), filtered("/login", json!({"type": "ExternalAuth"}))]),
        ),
        one(
            "length",
            filtered(
                "/length",
                json!({"requestHeaderModifier": {"set": [{"name": "Content-Length", "value": "0"}]}}),
            ),
        ),
        one("pattern", rule("RegularExpression", "/admin/(?!public).*", "b")),
        one("loop", rule("Exact", "/loop", "xebec-gateway-g")),
        one("tenant/foreign", rule("Exact", "/foreign", "b")),
        one("tls", rule("Exact", "/tls", "c")),
        resource(
            "BackendTLSPolicy",
            "policy",
            json!({"targetRefs": [{"kind": "Service", "name": "c"}], "validation": validation}),
        ),
    ]);
    for path in ["login;x/a", "x/..;/login", r"login\a", "login/../x", "LOGIN/a", "/x/login"] {
        assert_eq!(outcome.get(&format!("h/{path}")), "500", "{path}");
    }
    for path in ["login", "length", "login%2Fa", "admin/a", "loop", "foreign", "tls"] {
        assert_eq!(outcome.get(&format!("h/{path}")), "500", "{path}");
    }
    expect![[r#"
        login UnsupportedValue: Gateway g: Dropped Rule spec.rules[1]: the filter ExternalAuth is not supported: remove it
        length UnsupportedValue: Gateway g: spec.rules[0]: the header "Content-Length" cannot be changed: remove it
        pattern UnsupportedValue: Gateway g: spec.rules[0]: "/admin/(?!public).*": look-around is not supported: write it in the syntax of RE2, and split it if it is large
        loop InvalidKind: Gateway g: Service "xebec-gateway-g" leads to a Gateway, so requests could loop: name the application's Service
        tenant/foreign RefNotPermitted: Gateway g: Service "b" is in namespace default: create a ReferenceGrant there for each HTTPRoute of tenant
        policy InvalidCACertificateRef: Gateway g: ConfigMap "gone" is missing or unusable: store certificates in PEM under its key ca.crt, at most 256 KiB, and 1 MiB in a namespace
    "#]].assert_eq(&outcome.problems());
}

#[test]
fn a_closed_rule_holds_however_its_own_path_is_spelled() {
    let [prefix, mut exact] =
        ["/Admin", "/login/"].map(|path| filtered(path, json!({"type": "ExternalAuth"})));
    exact["matches"][0]["path"]["type"] = "Exact".into();
    let rules = json!([rule("PathPrefix", "/", "a"), prefix, exact]);
    let outcome = compile(&[plain_gateway(), route("HTTPRoute", "site", &[], rules)]);
    assert_eq!(["h/admin/users", "h/ADMIN", "h/login", "h/Login/"].map(|url| outcome.get(url)), ["500"; 4]);
    for url in ["h/admins", "h/login/a"] {
        assert_ne!(outcome.get(url), "500", "{url}");
    }
}

#[test]
fn a_connection_reaches_only_the_listener_that_checked_it() {
    let listener = |host, secret| json!({"port": 443, "protocol": "HTTPS", "hostname": host, "tls": {"certificateRefs": [{"kind": "Secret", "name": secret}]}});
    let tls = json!({"frontend": {"default": {"validation": {"caCertificateRefs": [{"kind": "ConfigMap", "name": "ca"}]}}}});
    let outcome = compile(&[
        gateway(
            "g",
            json!({"tls": tls, "listeners": [listener("", "site"), listener("x.com", "site"), listener("broken.com", "gone")]}),
        ),
        route("HTTPRoute", "r", &[], json!([rule("PathPrefix", "/", "a")])),
    ]);
    for (name, bundle, url, expected) in [
        ("x.com", Some("PEM"), "x.com/", "a"),
        ("x.com", None, "x.com/", "421"),
        ("x.com", Some("earlier"), "x.com/", "421"),
        ("y.com", Some("PEM"), "x.com/", "421"),
        ("y.com", Some("PEM"), "broken.com/", "421"),
    ] {
        let arrival = Arrival {
            pod_port: 0,
            server_name: Some(name.to_owned()),
            validation: bundle.map(|it| ClientValidation::Required([it.into()].into())),
        };
        assert_eq!(outcome.answer(arrival, url, 0), expected, "{name} {bundle:?} {url}");
    }
    assert_eq!(outcome.get("x.com/"), "421");
}

#[test]
fn on_a_shared_port_each_host_belongs_to_one_side() {
    let rules = ["old.com", "moved.com"].map(|host| json!({"host": host, "http": {"paths": [{"path": "/i", "pathType": "Prefix", "backend": backend("a")}]}}));
    let outcome = compile_beside(
        vec![ingress("i", 1, json!({"rules": rules}))],
        &PodPorts::default(),
        &[
            plain_gateway(),
            route("HTTPRoute", "moved", &["moved.com"], json!([rule("PathPrefix", "/r", "b")])),
            route("HTTPRoute", "any", &[], json!([rule("PathPrefix", "/r", "c")])),
        ],
    );
    assert_eq!(
        ["old.com/i", "old.com/r", "moved.com/i", "moved.com/r", "new.com/r"].map(|url| outcome.get(url)),
        ["a", "404", "404", "b", "c"]
    );
}

fn wide_gateway(name: &str) -> Object {
    gateway(
        name,
        json!({"listeners": Vec::from_iter((1..=64).map(|port| json!({"port": port, "protocol": "HTTP"})))}),
    )
}

#[test]
fn ports_stay_with_their_gateway_and_run_out_by_namespace() {
    let gateways = ["a", "b", "c", "d", "e", "other/f"].map(wide_gateway);
    let before = compile(&gateways[1..5]).ports;
    let after = compile_beside(Vec::new(), &before, &gateways);
    assert_eq!(after.ports.of_gateway("e"), before.of_gateway("e"));
    assert_eq!(after.table.gateway_ports.len(), 5 * 64);
    assert!(after.problems().starts_with("a NoResources"), "{}", after.problems());
}

#[test]
fn ports_are_stored_as_pairs() {
    let stored = json!({"g": [[{"number": 80, "protocol": "Tcp"}, 11_000]]});
    let ports: PodPorts = xebec_json::from_value(&stored).expect("valid");
    assert_eq!(ports.of_gateway("g")[0].pod_port, 11_000);
    assert_eq!(json!(ports), stored);
}

#[test]
fn a_route_that_multiplies_costs_only_itself() {
    let hosts = Vec::from_iter((0..16).map(|index| format!("h{index}")));
    let rules = (0..128).map(|index| rule("Exact", &format!("/{index}"), "b")).collect();
    let outcome = compile(&[
        wide_gateway("g"),
        route("HTTPRoute", "large", &Vec::from_iter(hosts.iter().map(String::as_str)), rules),
        route("HTTPRoute", "small", &[], json!([rule("PathPrefix", "/", "a")])),
    ]);
    assert_eq!(outcome.get("h/"), "a");
    expect![[r#"
        large TooManyRoutes: Gateway g: matches times hostnames times listeners exceed 100000 in this namespace: remove routes, or name one listener in sectionName
    "#]].assert_eq(&outcome.problems());
}

#[test]
fn a_status_is_written_once_and_keeps_the_entries_of_others() {
    let mut stored = route("HTTPRoute", "r", &[], json!([rule("PathPrefix", "/", "a")]));
    let (_, status) = compile(&[plain_gateway(), stored.clone()]).statuses.pop().expect("a status");
    let foreign = json!({"controllerName": "example.com/other", "parentRef": {"group": "", "kind": "Service", "name": "a"}});
    stored.set(&["status", "parents"], json!([{"controllerName": GATEWAY_CONTROLLER}, foreign]));
    let written = status.clone().apply(&stored, "first").expect("a change");
    assert_eq!(written.as_map()["status"]["parents"][1], foreign);
    assert_eq!(status.apply(&written, "later"), None);
    let withdrawn = GatewayStatus::default().apply(&written, "later").expect("a change");
    assert_eq!(withdrawn.as_map()["status"], json!({"parents": [foreign]}));
}

#[test]
fn only_the_listener_that_waits_for_its_certificate_stays_as_it_was() {
    let listener = |host, secret| {
        let tls = json!({"certificateRefs": [{"kind": "Secret", "name": secret}]});
        json!({"port": 443, "protocol": "HTTPS", "hostname": host, "tls": tls})
    };
    let [old, mut new] = [("site", "a"), ("coming", "b")].map(|(secret, service)| {
        compile(&[
            gateway("g", json!({"listeners": [listener("x.com", secret), listener("y.com", "site")]})),
            route("HTTPRoute", "r", &[], json!([rule("PathPrefix", "/", service)])),
        ])
    });
    new.table.keep_certificates_of(&old.table, |_| true);
    let answers = ["x.com", "y.com"].map(|host| {
        let arrival = Arrival { server_name: Some(host.to_owned()), ..Arrival::default() };
        new.answer(arrival, &format!("{host}/"), 0)
    });
    assert_eq!(answers, ["a", "b"]);
}

#[test]
fn a_listener_set_loses_its_status_with_its_gateway() {
    let mut set = resource("ListenerSet", "s", json!({"parentRef": {"name": "g"}}));
    set.set(&["status"], json!({"listeners": [{"name": "l"}]}));
    assert_eq!(orphaned_set_status(&set, |_, _| Some(plain_gateway())), None, "another controller's");
    for parent in [None, abandoned_status().apply(&plain_gateway(), "now")] {
        let status = orphaned_set_status(&set, |_, _| parent).expect("an orphan");
        assert_eq!(status.first_problem().map(|(reason, _)| reason), Some("ParentNotAccepted"));
        let withdrawn = status.apply(&set, "now").expect("a change");
        assert_eq!(orphaned_set_status(&withdrawn, |_, _| None), None, "it is written once");
    }
}
