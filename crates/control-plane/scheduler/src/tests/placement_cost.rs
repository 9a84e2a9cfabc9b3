//! Placing a pod costs the same in a small and in a large cluster. The cost is the number of nodes and
//! pods that the scheduler looks at.

use xebec_json::{Value, json};

use super::{TestScheduler, VISITS, node, pod, with};

/// The cost of the second pod of a kind, where every node already runs a pod with the same label and owner.
fn visits(nodes: usize, constraints: &Value) -> usize {
    let replica = |name: &str| {
        let owned =
            with(pod(name, "10m"), "metadata.ownerReferences", json!([{"uid": "rs", "controller": true}]));
        with(owned, "metadata.labels.app", "web")
    };
    let mut scheduler = TestScheduler::default();
    for index in 0..nodes {
        let name = format!("n{index:04}");
        scheduler.put("nodes", node(&name, ["a", "b"][index % 2]));
        scheduler.put("pods", with(replica(&name), "spec.nodeName", name.as_str()));
    }
    for name in ["first", "second"] {
        scheduler.put("pods", with(replica(name), "spec.topologySpreadConstraints", constraints.clone()));
        VISITS.set(0);
        assert!(scheduler.pass().starts_with(&format!("{name} -> ")));
    }
    VISITS.get()
}

fn spread(key: &str, when_unsatisfiable: &str) -> Value {
    json!({"maxSkew": 2, "topologyKey": key, "whenUnsatisfiable": when_unsatisfiable,
        "labelSelector": {"matchLabels": {"app": "web"}}})
}

#[test]
fn replica_with_default_spreading_costs_one_sample() {
    assert_eq!([100, 5000].map(|nodes| visits(nodes, &json!([]))), [100, 100]);
}

#[test]
fn required_spreading_costs_one_sample_and_one_visit_for_each_constraint() {
    let constraints = json!(["host", "topology.kubernetes.io/zone"].map(|key| spread(key, "DoNotSchedule")));
    assert_eq!([100, 1000].map(|nodes| visits(nodes, &constraints)), [102, 102]);
}

#[test]
fn preferred_spreading_visits_only_its_share_of_the_nodes() {
    assert_eq!(visits(1000, &json!([spread("host", "ScheduleAnyway")])), 420 + 1);
}
