//! The rules of a node, and that they do not depend on the order of changes.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::IpAddr;
use std::sync::Arc;

use expect_test::expect;
use proptest::prelude::*;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use super::*;

fn address(host: u8) -> IpAddr {
    IpAddr::from([10, 0, 0, host])
}

fn pod_object(namespace: &str, name: &str, app: &str, host: u8) -> Object {
    Object::from_typed(&json!({"metadata": {"namespace": namespace, "name": name, "labels": {"app": app}},
        "spec": {"containers": [{"ports": [{"name": app, "containerPort": 80 + host}]}]},
        "status": {"podIP": address(host)}}))
}

fn pod(namespace: &str, name: &str, app: &str, host: u8) -> Arc<PodIdentity> {
    PodIdentity::from_object(&pod_object(namespace, name, app, host)).into()
}

fn namespace(name: &str, app: &str) -> Arc<NamespaceIdentity> {
    NamespaceIdentity::from_object(&Object::from_typed(
        &json!({"metadata": {"name": name, "labels": {"app": app}}}),
    ))
    .into()
}

fn policy(namespace: &str, name: &str, spec: &Value) -> Arc<NetworkPolicy> {
    let policy = json!({"metadata": {"namespace": namespace, "name": name}, "spec": spec});
    NetworkPolicy::from_object(&Object::from_typed(&policy)).into()
}

fn app(name: &str) -> Value {
    json!({"matchLabels": {"app": name}})
}

/// Without IDs, and with the last byte of each pod's address.
fn describe(rules: &NodeRules) -> String {
    let members = |group: &PodGroup| format!("{:?}", rules.groups[group].members).replace(":0", "");
    let mut text = String::new();
    for (name, namespace) in &rules.namespaces {
        writeln!(text, "{name} isolates {:?}", namespace.isolated).expect("a string");
        let by_name: BTreeMap<_, _> = namespace.policies.values().map(|it| (&it.name, it)).collect();
        for ((name, policy), direction) in
            by_name.iter().flat_map(|it| PolicyDirection::BOTH.map(|direction| (it, direction)))
        {
            for rule in policy.rules(direction).unwrap_or_default() {
                let peers = rule.peers.iter().map(|peer| match peer {
                    PeerMatch::Pods(group) => members(group),
                    other => format!("{other:?}"),
                });
                let ports = rule.ports.iter().map(|port| match port {
                    PortMatch::Named(_, group) => members(group),
                    other => format!("{other:?}"),
                });
                let peers = peers.collect::<Vec<_>>().join(" ");
                let ports = ports.collect::<Vec<_>>().join(" ");
                writeln!(
                    text,
                    "  {name} {direction:?} of {}: [{peers}] on [{ports}]",
                    members(&policy.subjects)
                )
                .expect("a string");
            }
        }
    }
    text.replace("10.0.0.", "")
}

/// The pods 1 and 3 are on this node.
fn cluster() -> PolicyCompiler {
    let mut compiler = PolicyCompiler::default();
    compiler.set_namespace(namespace("a", "db"));
    compiler.set_namespace(namespace("b", "web"));
    compiler.set_local_pods(
        [(address(1), pod("a", "db", "db", 1)), (address(3), pod("b", "db", "db", 3))].into(),
    );
    compiler.set_pod(pod("a", "web", "web", 2));
    compiler.set_pod(pod("b", "web", "web", 4));
    compiler
}

fn compile(specs: &[Value]) -> String {
    let mut compiler = cluster();
    specs
        .iter()
        .enumerate()
        .for_each(|(index, spec)| compiler.set_policy(policy("a", &format!("p{index}"), spec)));
    describe(&compiler.compile())
}

#[test]
fn selectors_and_ports() {
    let peers = json!([{"podSelector": {}}, {"namespaceSelector": app("web")},
        {"namespaceSelector": {}, "podSelector": app("web")}]);
    let ports = json!([{"port": "db"}, {"port": "db", "protocol": "UDP"}, {"port": 1, "endPort": 9}, {"protocol": "SCTP"}]);
    expect![[r#"
        a isolates {(Ingress, 1), (Egress, 1)}
          p0 Ingress of {1}: [{1, 2} {3, 4} {2, 4}] on [Any]
          p0 Egress of {1}: [Any] on [{1:81, 3:83} {} Numbers(6, 1..=9) Numbers(132, 0..=65535)]
    "#]]
    .assert_eq(&compile(&[
        json!({"podSelector": app("db"), "ingress": [{"from": peers}], "egress": [{"ports": ports}]}),
    ]));
    assert_eq!(compile(&[json!({"policyTypes": ["Egress"], "ingress": [{}]})]), "a isolates {(Egress, 1)}\n");
}

#[test]
fn what_cannot_be_read_allows_nothing() {
    let peers = json!([{}, {"ipBlock": {"cidr": "all"}},
        {"ipBlock": {"cidr": "0.0.0.0/0", "except": ["10.1.1.1"]}}]);
    let rule = json!({"from": peers, "ports": [{"port": 65616}, {"protocol": "QUIC"}]});
    assert_eq!(
        compile(&[json!({"ingress": [rule]})]),
        "a isolates {(Ingress, 1)}\n  p0 Ingress of {1, 2}: [] on []\n"
    );
}

#[test]
fn a_pod_of_another_node_is_judged_only_if_it_admits_addresses() {
    let admitting = |peer| json!({"podSelector": app("web"), "ingress": [{"from": [peer]}]});
    let policies =
        [admitting(json!({"podSelector": {}})), admitting(json!({"ipBlock": {"cidr": "10.0.0.9/29"}}))];
    assert_eq!(compile(&policies[..1]), "");
    expect![[r#"
        a isolates {(Ingress, 2)}
          p0 Ingress of {2}: [{1, 2}] on [Any]
          p1 Ingress of {2}: [Addresses(8..=15)] on [Any]
    "#]]
    .assert_eq(&compile(&policies));
}

#[test]
fn an_address_counts_for_the_pod_that_has_it_now() {
    let mut compiler = cluster();
    compiler.set_policy(policy("a", "p", &json!({"ingress": [{"from": [{"podSelector": app("web")}]}]})));
    for (app, host, field, value) in [
        ("web", 5, ["status", "phase"], json!("Succeeded")),
        ("web", 6, ["spec", "hostNetwork"], json!(true)),
        ("web", 1, ["metadata", "creationTimestamp"], json!("2026-01-01T00:00:00Z")),
        ("db", 2, ["metadata", "creationTimestamp"], json!("2026-01-01T00:00:00Z")),
    ] {
        let mut pod = pod_object("a", &host.to_string(), app, host);
        pod.set(&field, value);
        compiler.set_pod(PodIdentity::from_object(&pod).into());
    }
    assert_eq!(
        describe(&compiler.compile()),
        "a isolates {(Ingress, 1)}\n  p Ingress of {1, 2}: [{}] on [Any]\n"
    );
}

#[test]
fn a_namespace_past_its_limit_stays_isolated_and_others_keep_their_rules() {
    let mut compiler = cluster();
    let peers: Value = (0..5000).map(|number| json!({"podSelector": app(&number.to_string())})).collect();
    compiler.set_policy(policy("a", "large", &json!({"ingress": [{"from": peers}]})));
    compiler.set_policy(policy("b", "small", &json!({"ingress": [{}]})));
    let rules = compiler.compile();
    assert_eq!((rules.namespaces["a"].first_omitted.as_deref(), rules.groups.len()), (Some("large"), 1));
    expect![[r#"
        a isolates {(Ingress, 1)}
        b isolates {(Ingress, 3)}
          small Ingress of {3, 4}: [Any] on [Any]
    "#]]
    .assert_eq(&describe(&rules));
}

#[test]
fn a_new_pod_changes_only_its_groups() {
    let mut compiler = cluster();
    compiler.set_policy(policy(
        "a",
        "p",
        &json!({"ingress": [{"from": [{"namespaceSelector": app("web")}]}]}),
    ));
    let before = compiler.compile();
    compiler.set_pod(pod("b", "new", "web", 9));
    let after = compiler.compile();
    assert_eq!(before.namespaces, after.namespaces);
    let pairs = before.groups.values().zip(after.groups.values());
    assert!(pairs.map(|(old, new)| Arc::ptr_eq(&old.members, &new.members)).eq([true, false]));
}

/// The kind of an object, its namespace and name, and its label and address unless it is removed.
type Step = ((u8, &'static str, &'static str), Option<(&'static str, u8)>);

fn apply(compiler: &mut PolicyCompiler, ((kind, space, name), value): Step) {
    let (label, host) = value.unwrap_or_default();
    let peers = [
        json!({"podSelector": app(name)}),
        json!({"namespaceSelector": app(label)}),
        json!({"ipBlock": {"cidr": "0.0.0.0/0"}}),
    ];
    let rule = json!({"from": [peers[usize::from(host)]], "ports": [{"port": label}]});
    let policy = policy(space, name, &json!({"podSelector": app(label), "ingress": [rule]}));
    match (kind, value.is_some()) {
        (0, true) => compiler.set_policy(policy),
        (0, false) => compiler.remove_policy(&policy),
        (1, true) => compiler.set_pod(pod(space, name, label, host)),
        (1, false) => compiler.remove_pod(&pod(space, name, label, host)),
        (2, true) => compiler.set_namespace(namespace(space, label)),
        (2, false) => compiler.remove_namespace(&namespace(space, label)),
        _ => compiler
            .set_local_pods(value.iter().map(|_| (address(host), pod(space, name, label, host))).collect()),
    }
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let word = || prop::sample::select(&["a", "b"][..]);
    prop::collection::vec(((0..4_u8, word(), word()), prop::option::weighted(0.8, (word(), 0..3_u8))), 0..40)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn changes_lead_to_the_rules_of_the_last_state(steps in steps()) {
        let mut following = PolicyCompiler::default();
        let mut fresh = PolicyCompiler::default();
        for (index, step) in steps.iter().enumerate() {
            apply(&mut following, *step);
            following.compile();
            if steps[index + 1..].iter().all(|later| later.0 != step.0) {
                apply(&mut fresh, *step);
            }
        }
        prop_assert_eq!(describe(&following.compile()), describe(&fresh.compile()));
    }

    #[test]
    fn a_block_has_its_addresses_without_the_exceptions(networks in prop::collection::vec((any::<u8>(), 0..5_u8), 1..5)) {
        let networks: Vec<_> =
            networks.iter().map(|(first, bits)| ipnet::IpNet::new_assert([*first, 0, 0, 0].into(), *bits)).collect();
        let block = json!({"cidr": networks[0], "except": networks[1..]});
        let policy = policy("a", "p", &json!({"ingress": [{"from": [{"ipBlock": block}]}]}));
        let peers = &policy.rules(PolicyDirection::Ingress).expect("rules")[0].peers;
        for address in (0..=255).flat_map(|first| [[first, 0, 0, 0], [first, 255, 255, 255]]).map(IpAddr::from) {
            let matches = peers.iter().any(|peer| matches!(peer, PeerMatch::Addresses(it) if it.contains(&address)));
            prop_assert_eq!(matches, networks.iter().rposition(|it| it.contains(&address)) == Some(0));
        }
    }
}

#[test]
fn tiers_decide_in_their_order_and_unknown_peers_fail_closed() {
    let end = |name: &str, host: u8| ConnectionEnd {
        address: address(host),
        pod: Some(((*pod("a", name, name, host)).clone(), (*namespace("a", "a")).clone())),
        node: None,
    };
    let connection = Connection {
        client: end("web", 1),
        server: end("db", 2),
        protocol: xebec_service_routes::Protocol::Tcp,
        port: 82,
    };
    let all = json!({"namespaces": {}});
    let domain = json!({"domainNames": ["example.test"]});
    let of_cluster = |tier: &str, priority: u8, action: &str, peer: &Value| {
        let rule = json!({"action": action, "to": [peer], "protocols": [{"destinationNamedPort": "db"}]});
        let spec = json!({"tier": tier, "priority": priority, "subject": all, "egress": [rule]});
        NetworkPolicy::from_cluster_object(Object::from_typed(
            &json!({"metadata": {"name": "p"}, "spec": spec}),
        ))
    };
    let closed = (*policy("a", "closed", &json!({"policyTypes": ["Egress"]}))).clone();
    for (policies, expected) in [
        (vec![closed.clone(), of_cluster("Admin", 2, "Accept", &all)], "Allowed"),
        (vec![of_cluster("Admin", 2, "Accept", &all), of_cluster("Admin", 1, "Deny", &all)], "Denied"),
        (vec![of_cluster("Admin", 2, "Deny", &all), of_cluster("Admin", 1, "Pass", &all)], "Open"),
        (vec![closed, of_cluster("Baseline", 1, "Accept", &all)], "Isolated"),
        (vec![of_cluster("Admin", 1, "Accept", &domain)], "Open"),
        (vec![of_cluster("Baseline", 1, "Pass", &domain)], "Denied"),
    ] {
        let verdict = format!("{:?}", connection.judge(&policies, PolicyDirection::Egress));
        assert!(verdict.starts_with(expected), "{verdict}");
        let mut compiler = PolicyCompiler::default();
        compiler.set_namespace(namespace("a", "a"));
        compiler.set_local_pods(
            [("web", 1), ("db", 2)].map(|(app, host)| (address(host), pod("a", app, app, host))).into(),
        );
        let (own, of_cluster): (Vec<_>, Vec<_>) =
            policies.into_iter().map(Arc::new).partition(|it| it.tier == PolicyTier::Namespace);
        own.into_iter().for_each(|policy| compiler.set_policy(policy));
        compiler.set_cluster_policies(&of_cluster, &[]);
        let is_allowed = compiler.compile().allows(6, address(1), (address(2), 82).into());
        assert_eq!(is_allowed, matches!(expected, "Allowed" | "Open"), "{verdict}");
    }
}
