//! Tests of idle timeouts and of the bound on flows.

use proptest::prelude::*;

use super::*;

fn key(client: u16) -> FlowKey {
    let address = |text: &str, port| SocketAddr::new(text.parse().expect("an address"), port);
    FlowKey { client: address("10.42.0.3", client), destination: address("10.43.0.10", 53) }
}

/// A table in which a single tenant gets this many flows.
fn table(share: usize) -> FlowTable<u16> {
    FlowTable::new((share * 4).div_ceil(3))
}

fn find(flows: &mut FlowTable<u16>, client: u16, now_ms: u64) -> bool {
    flows.find_by_client(key(client), now_ms).is_some()
}

#[test]
fn short_flows_expire_before_long_lived_ones() {
    let mut flows = table(8);
    let short = flows.add(key(1), "a".into(), 1, 0);
    let long_lived = flows.add(key(2), "a".into(), 2, 0);
    for number in [short, long_lived] {
        flows.find_by_endpoint(number, 10);
    }
    assert_eq!(flows.find_by_client(key(2), 20), Some((long_lived, &2)));
    flows.expire(SHORT_IDLE_MS + 9);
    assert_eq!(flows.get(short), Some(&1), "the reply restarted the idle timeout");
    flows.expire(SHORT_IDLE_MS + 10);
    assert_eq!((flows.get(short), flows.get(long_lived)), (None, Some(&2)));
    flows.expire(LONG_LIVED_IDLE_MS + 20);
    assert!(flows.is_empty());
}

#[test]
fn the_longest_idle_flow_is_evicted() {
    let mut flows = table(2);
    flows.add(key(1), "a".into(), 1, 0);
    flows.add(key(2), "a".into(), 2, 1);
    assert!(find(&mut flows, 1, 2));
    flows.add(key(3), "a".into(), 3, 3);
    assert!(find(&mut flows, 1, 4) && find(&mut flows, 3, 4) && !find(&mut flows, 2, 4));
}

#[test]
fn each_kind_of_flow_keeps_half_of_the_table() {
    let mut flows = table(8);
    let add_long_lived = |flows: &mut FlowTable<u16>, client| {
        let number = flows.add(key(client), "a".into(), client, 0);
        flows.find_by_endpoint(number, 0);
        assert!(find(flows, client, 0));
        number
    };
    let first = add_long_lived(&mut flows, 1);
    for client in 2..100 {
        flows.add(key(client), "a".into(), client, 1);
    }
    assert_eq!(flows.get(first), Some(&1), "short flows do not evict a long-lived one");
    for client in 100..200 {
        add_long_lived(&mut flows, client);
    }
    assert_eq!((flows.tenants["a"].short.len(), flows.tenants["a"].long_lived.len()), (4, 4));
    assert!(find(&mut flows, 99, 2) && find(&mut flows, 199, 2) && !find(&mut flows, 1, 2));
}

#[test]
fn floods_evict_no_flow_of_a_modest_tenant() {
    let mut flows = FlowTable::new(100);
    flows.add(key(0), "modest".into(), 0, 0);
    for client in 1..2000 {
        flows.add(key(client), (client / 200).to_string().into(), client, 1);
        assert!(find(&mut flows, client, 1) && flows.entries.len() <= 100);
    }
    assert!(find(&mut flows, 0, 2));
}

#[test]
fn rejected_flows_are_removed() {
    let mut flows = table(8);
    let numbers: Vec<usize> = (0..4).map(|client| flows.add(key(client), "a".into(), client, 0)).collect();
    flows.retain(|_, flow| flow % 2 == 0);
    flows.remove(numbers[0]);
    flows.remove(numbers[0]);
    let remaining: Vec<bool> = (0..4).map(|client| find(&mut flows, client, 1)).collect();
    assert_eq!(remaining, [false, false, true, false]);
}

#[derive(Clone, Debug)]
enum FlowOperation {
    Request(u16),
    Reply(usize),
    Remove(usize),
    Expire,
}

fn step() -> impl Strategy<Value = (FlowOperation, u64)> {
    let step = prop_oneof![
        (0..12_u16).prop_map(FlowOperation::Request),
        (0..12_usize).prop_map(FlowOperation::Reply),
        (0..12_usize).prop_map(FlowOperation::Remove),
        Just(FlowOperation::Expire),
    ];
    (step, 0..40_000_u64)
}

proptest! {
    /// Lookup by key and lookup by number always agree, and the bound holds.
    #[test]
    fn lookups_by_key_and_number_agree(steps in prop::collection::vec(step(), 0..100)) {
        let mut flows = table(5);
        let mut now = 0;
        for (step, elapsed_ms) in steps {
            now += elapsed_ms;
            match step {
                FlowOperation::Request(client) if !find(&mut flows, client, now) => drop(flows.add(key(client), "a".into(), client, now)),
                FlowOperation::Request(_) => {}
                FlowOperation::Reply(number) => drop(flows.find_by_endpoint(number, now)),
                FlowOperation::Remove(number) => flows.remove(number),
                FlowOperation::Expire => flows.expire(now),
            }
            let keys = flows.tenants.values().map(TenantFlows::count).sum::<usize>();
            prop_assert!(flows.entries.len() <= 5 && flows.entries.len() == keys);
            prop_assert_eq!([flows.numbers.len(), flows.limit.held()], [keys; 2]);
            for (key, number) in &flows.numbers {
                let entry = &flows.entries[*number];
                let long_lived = flows.tenants["a"].long_lived.contains(number);
                prop_assert_eq!((entry.key, entry.long_lived), (*key, long_lived));
            }
        }
    }
}
