//! Headless Services whose records multiply.

use std::assert_matches;

use expect_test::expect;

use super::*;

/// Adds a headless Service with this many ports and endpoints, which all have one address.
fn add_headless(zone: &mut ClusterZone, name: &str, ports: usize, endpoints: usize) {
    let ports = (1..=ports).map(|port| json!({"name": format!("p{port}"), "port": port})).collect();
    let endpoint = |number| json!({"addresses": ["10.42.0.1"], "hostname": format!("h{number}")});
    zone.set_service("default", name, service(&json!({"clusterIP": "None"})));
    zone.set_slice("default", name, slice(name, &ports, &(0..endpoints).map(endpoint).collect()));
}

#[test]
fn a_service_over_the_budget_has_no_records_until_it_fits() {
    let mut zone = zone();
    let questions = ["A large.default.svc.cluster.local", "A other.default.svc.cluster.local"];
    let mut answers = String::new();
    add_headless(&mut zone, "large", 249, 1000);
    add_headless(&mut zone, "huge", 10_000, 1000);
    for other_ports in [1, 2, 1] {
        add_headless(&mut zone, "other", other_ports, 1000);
        answers += &lookup_all(&zone.publish(0), &questions);
    }
    answers += &lookup_all(&zone.publish(0), &["A huge.default.svc.cluster.local"]);
    expect![[r#"
        A large.default.svc.cluster.local: [10.42.0.1]
        A other.default.svc.cluster.local: [10.42.0.1]
        A large.default.svc.cluster.local: no name in cluster.local.
        A other.default.svc.cluster.local: [10.42.0.1]
        A large.default.svc.cluster.local: [10.42.0.1]
        A other.default.svc.cluster.local: [10.42.0.1]
        A huge.default.svc.cluster.local: no name in cluster.local.
    "#]]
    .assert_eq(&answers);
}

#[test]
fn one_address_may_have_any_number_of_names() {
    let mut zone = zone();
    (0..30).for_each(|number| add_headless(&mut zone, &format!("s{number}"), 0, 1000));
    let table = zone.publish(0);
    let name = Name::parse("1.0.42.10.in-addr.arpa").expect("a name");
    let found = table.lookup(name.wire(), RecordType::Ptr);
    assert_matches!(found, LookupResult::Found(Records::Names(names)) if names.len() == 4096);
    zone.set_service("default", "s0", None);
    assert_eq!(zone.publish(0).pointers.len(), 29_000);
}
