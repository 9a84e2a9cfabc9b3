//! Compares random tables with a slow model: a list of rules that is scanned from start to end.

use proptest::prelude::*;
use xebec_json::{Value, json};
use xebec_service_routes::ServiceCatalog;

use super::super::{IngressSources, IngressTable, build_ingress_table};
use super::{TestCluster, backend, ingress};

const SERVICES: [&str; 3] = ["a", "b", "c"];

/// One rule.
#[derive(Clone, Debug)]
struct Rule {
    host: String,
    path: String,
    exact: bool,
    service: &'static str,
}

fn rule() -> impl Strategy<Value = Rule> {
    let host = prop::sample::select(vec!["", "x.com", "a.x.com", "*.x.com", "*.com"]);
    let path = prop::collection::vec(prop::sample::select(vec!["a", "b", "ab"]), 0..4);
    let service = prop::sample::select(SERVICES.to_vec());
    (host, path, any::<bool>(), any::<bool>(), service).prop_map(|(host, path, slash, exact, service)| {
        let path = format!("/{}{}", path.join("/"), if slash && !path.is_empty() { "/" } else { "" });
        Rule { host: host.to_owned(), path, exact, service }
    })
}

fn spec(rules: &[Rule]) -> Value {
    let to_json = |rule: &Rule| {
        let kind = if rule.exact { "Exact" } else { "Prefix" };
        let path = json!({"path": rule.path, "pathType": kind, "backend": backend(rule.service)});
        let mut json = json!({"http": {"paths": [path]}});
        if !rule.host.is_empty() {
            json["host"] = json!(rule.host);
        }
        json
    };
    json!({"rules": rules.iter().map(to_json).collect::<Vec<_>>()})
}

fn elements(path: &str) -> Vec<&str> {
    path.split('/').filter(|element| !element.is_empty()).collect()
}

impl Rule {
    fn matches_host(&self, host: &str) -> bool {
        match self.host.strip_prefix("*.") {
            Some(rest) => host.split_once('.').is_some_and(|(_, tail)| tail == rest),
            None => self.host.is_empty() || self.host == host,
        }
    }

    fn matches_path(&self, path: &str) -> bool {
        if self.exact { self.path == path } else { elements(path).starts_with(&elements(&self.path)) }
    }

    /// The specificity of the rule.
    fn specificity(&self) -> (u8, bool, usize) {
        let host = if self.host.is_empty() { 0 } else { 1 + u8::from(!self.host.starts_with("*.")) };
        (host, self.exact, elements(&self.path).len())
    }
}

/// The expected backend: the first of the most specific rules.
fn expected<'a>(rules: &'a [Rule], host: &str, path: &str) -> Option<&'a str> {
    let mut best: Option<&Rule> = None;
    for rule in rules.iter().filter(|rule| rule.matches_host(host) && rule.matches_path(path)) {
        if best.is_none_or(|best| rule.specificity() > best.specificity()) {
            best = Some(rule);
        }
    }
    best.map(|rule| rule.service)
}

fn answer<'a>(table: &'a IngressTable, host: &str, path: &str) -> Option<&'a str> {
    table.find(host, path).expect("within the budget").map(|backend| backend.service.as_str())
}

fn arbitrary_json() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        "[a-z/*.:]{0,8}".prop_map(Value::from),
    ];
    leaf.prop_recursive(5, 40, 4, |inner| {
        let key = prop::sample::select(vec![
            "rules",
            "http",
            "paths",
            "path",
            "pathType",
            "backend",
            "service",
            "name",
            "port",
            "number",
            "host",
            "tls",
            "hosts",
            "secretName",
            "defaultBackend",
            "ports",
            "endpoints",
            "addresses",
            "conditions",
        ]);
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map(key.prop_map(str::to_owned), inner, 0..5)
                .prop_map(|map| Value::Object(map.into_iter().collect())),
        ]
    })
}

proptest! {
    #[test]
    fn the_most_specific_rule_wins(
        older in prop::collection::vec(rule(), 0..6),
        younger in prop::collection::vec(rule(), 0..6),
        host in prop::sample::select(vec!["x.com", "a.x.com", "b.x.com", "a.b.x.com", "y.com", ""]),
        path in "(/(a|b|ab)){0,5}/?",
    ) {
        let path = if path.is_empty() { "/".to_owned() } else { path };
        // The younger Ingress is listed first, as age decides and not the position.
        let cluster = TestCluster::new(vec![ingress("y", 2, spec(&younger)), ingress("o", 1, spec(&older))]);
        let all = [older, younger].concat();
        let table = cluster.table();
        prop_assert_eq!(answer(&table, host, &path), expected(&all, host, &path));
    }

    #[test]
    fn an_older_ingress_keeps_its_rules(
        older in prop::collection::vec(rule(), 1..6), younger in prop::collection::vec(rule(), 0..6)
    ) {
        let alone = TestCluster::new(vec![ingress("o", 1, spec(&older))]).table();
        let both = TestCluster::new(vec![ingress("o", 1, spec(&older)), ingress("y", 2, spec(&younger))]).table();
        for rule in older.iter().filter(|rule| rule.exact) {
            let host = rule.host.replace('*', "any");
            let host = if host.is_empty() { "nobody.org".to_owned() } else { host };
            let is_shadowed = younger.iter().any(|other| other.specificity() > rule.specificity() && other.matches_host(&host));
            prop_assert!(is_shadowed || answer(&both, &host, &rule.path) == answer(&alone, &host, &rule.path));
        }
    }

    #[test]
    fn invalid_ingresses_never_panic(spec in arbitrary_json(), other in arbitrary_json(), host in ".{0,12}", path in ".{0,12}") {
        let object = |spec: &Value| {
            let metadata = json!({"namespace": "default", "name": "a", "labels": {"kubernetes.io/service-name": "a"}});
            super::object(json!({"metadata": metadata, "spec": spec, "addressType": "IPv4",
                "ports": spec.get("ports"), "endpoints": spec.get("endpoints")}))
        };
        let mut ingresses = vec![object(&spec)];
        let others = vec![object(&other)];
        ingresses[0].set(&["metadata", "annotations", "kubernetes.io/ingress.class"], "xebec");
        let services = &ServiceCatalog::new(&others, &others);
        let sources = IngressSources { ingresses: &ingresses, classes: &others, services, secrets: &[], owners: &Default::default() };
        let table = build_ingress_table(&sources);
        let _ = (table.find(&host, &path), table.find_certificate(&host));
    }
}
