//! The table depends only on the current objects, not on the order of changes.

use proptest::prelude::*;

use super::*;

/// A slice's Service and its endpoints: address, whether it has a hostname, whether it is ready.
type SliceContents = (u8, Vec<(u8, bool, bool)>);

#[derive(Clone, Debug)]
enum ZoneOperation {
    Service(u8, Option<Value>),
    Slice(u8, Option<SliceContents>),
    Publish,
}

fn spec() -> impl Strategy<Value = Value> {
    prop_oneof![
        (0_u8..3)
            .prop_map(|n| json!({"clusterIP": format!("10.43.0.{n}"), "ports": [{"name": "a", "port": 1}]})),
        any::<bool>().prop_map(|all| json!({"clusterIP": "None", "publishNotReadyAddresses": all})),
        (0_u8..3).prop_map(
            |n| json!({"type": "ExternalName", "externalName": format!("s{n}.default.svc.cluster.local")})
        ),
    ]
}

fn step() -> impl Strategy<Value = ZoneOperation> {
    let endpoint = (0_u8..4, any::<bool>(), any::<bool>());
    let contents = (0_u8..3, prop::collection::vec(endpoint, 0..4));
    prop_oneof![
        (0_u8..3, prop::option::of(spec())).prop_map(|(name, spec)| ZoneOperation::Service(name, spec)),
        (0_u8..4, prop::option::of(contents))
            .prop_map(|(name, contents)| ZoneOperation::Slice(name, contents)),
        Just(ZoneOperation::Publish),
    ]
}

fn make_slice((service, endpoints): &SliceContents) -> Option<Arc<DnsSlice>> {
    let endpoint = |(address, named, ready): &(u8, bool, bool)| {
        let hostname = if *named { format!("h{address}") } else { String::new() };
        json!({"addresses": [format!("10.42.0.{address}")], "hostname": hostname, "conditions": {"ready": ready}})
    };
    let endpoints: Vec<Value> = endpoints.iter().map(endpoint).collect();
    slice(&format!("s{service}"), &json!([{"name": "a", "port": 1}]), &json!(endpoints))
}

/// The results of all queries that such a cluster can answer.
fn every_name(table: &DnsTable) -> String {
    let services = (0..3).map(|n| format!("A s{n}.default.svc.cluster.local"));
    let ports = (0..3).map(|n| format!("SRV _a._tcp.s{n}.default.svc.cluster.local"));
    let hosts = (0..3).flat_map(|n| (0..4).map(move |h| format!("A h{h}.s{n}.default.svc.cluster.local")));
    let pods = (0..4).map(|n| format!("PTR {n}.0.42.10.in-addr.arpa"));
    let addresses = (0..3).map(|n| format!("PTR {n}.0.43.10.in-addr.arpa"));
    let questions: Vec<String> = services.chain(ports).chain(hosts).chain(pods).chain(addresses).collect();
    lookup_all(table, &questions.iter().map(String::as_str).collect::<Vec<_>>())
}

proptest! {
    #[test]
    fn the_table_depends_only_on_the_current_objects(steps in prop::collection::vec(step(), 0..40)) {
        let mut incremental = zone();
        let mut services = [None, None, None];
        let mut slices = [None, None, None, None];
        for step in &steps {
            match step {
                ZoneOperation::Service(name, spec) => {
                    services[usize::from(*name)] = spec.as_ref();
                    incremental.set_service("default", &format!("s{name}"), spec.as_ref().and_then(service));
                }
                ZoneOperation::Slice(name, contents) => {
                    slices[usize::from(*name)] = contents.as_ref();
                    incremental.set_slice("default", &format!("x{name}"), contents.as_ref().and_then(make_slice));
                }
                ZoneOperation::Publish => drop(incremental.publish(1)),
            }
        }
        let mut fresh = zone();
        for (name, spec) in services.iter().enumerate() {
            fresh.set_service("default", &format!("s{name}"), spec.and_then(service));
        }
        for (name, contents) in slices.iter().enumerate() {
            fresh.set_slice("default", &format!("x{name}"), contents.and_then(make_slice));
        }
        let incremental = incremental.publish(2);
        let fresh = fresh.publish(2);
        prop_assert_eq!(every_name(&incremental), every_name(&fresh));
        prop_assert_eq!(incremental.pointers.len(), fresh.pointers.len());
        prop_assert_eq!(incremental.services.len(), fresh.services.len());
    }
}

#[test]
fn a_published_table_never_changes() {
    let mut zone = zone();
    zone.set_service("default", "web", service(&json!({"clusterIP": "10.43.0.5"})));
    let before = zone.publish(1);
    zone.set_service("default", "web", None);
    zone.set_namespace("default", false);
    let after = zone.publish(2);
    let question =
        ["A web.default.svc.cluster.local", "PTR 5.0.43.10.in-addr.arpa", "A default.svc.cluster.local"];
    assert!(lookup_all(&before, &question).contains("[10.43.0.5]"));
    assert_eq!(lookup_all(&after, &question).matches("no name").count(), 3);
}
