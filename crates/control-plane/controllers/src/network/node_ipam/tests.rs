//! Tests that each pod CIDR is assigned only once.

use expect_test::expect;
use xebec_json::json;

use super::*;
use crate::tests::TestCluster;

fn assigned_cidrs(cluster: &TestCluster) -> String {
    let nodes = cluster.list(NODES, None);
    let line = |node: &Object| format!("{} {}\n", node.name(), node.text(&["spec", "podCIDR"]));
    nodes.iter().map(line).collect()
}

#[test]
fn each_node_gets_and_keeps_its_own_cidr() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put_node("n2");
    cluster.reconcile_until_stable(&[&NodeIpam]);
    cluster.delete(NODES, "", "n1", None);
    cluster.put_node("n0");
    cluster.put_node("n3");
    cluster.reconcile_until_stable(&[&NodeIpam]);
    expect![[r#"
        n0 10.42.0.0/24
        n2 10.42.1.0/24
        n3 10.42.2.0/24
    "#]]
    .assert_eq(&assigned_cidrs(&cluster));
}

#[test]
fn exhausted_network_is_reported() {
    let mut cluster = TestCluster::new();
    cluster.settings.pod_cidr = "10.42.0.0/24".parse().expect("a network");
    cluster.put_node("n1");
    cluster.put_node("n2");
    let key = ObjectKey::new(NODES, "", "*");
    cluster.reconcile(&NodeIpam, &key);
    expect![[r#"
        update Node n1
          Warning Node/n2: CIDRNotAvailable
        status Node n2
    "#]]
    .assert_eq(&cluster.take_log());
    let condition = |cluster: &TestCluster| {
        let node = cluster.get(NODES, "", "n2").expect("exists");
        xebec_model::condition::get(&node, NETWORK_UNAVAILABLE).json()["message"].to_string()
    };
    expect![[r#""the pod network 10.42.0.0/24 has no /24 left for this node: delete a Node that is gone; a larger cluster needs a larger cluster.node_cidr_mask_size, or a larger cluster.pod_cidr from its creation""#]].assert_eq(&condition(&cluster));

    let deleted = cluster.get(NODES, "", "n1").expect("exists");
    cluster.delete(NODES, "", "n1", None);
    assert_eq!(NodeIpam.keys(&cluster, NODES, &deleted), [key]);
    cluster.reconcile_until_stable(&[&NodeIpam]);
    assert_eq!([assigned_cidrs(&cluster), condition(&cluster)], ["n2 10.42.0.0/24\n", "null"]);
}

#[test]
fn host_bits_of_the_pod_network_are_ignored() {
    let mut cluster = TestCluster::new();
    cluster.settings.pod_cidr = "10.42.7.9/22".parse().expect("a network");
    for name in ["n1", "n2", "n3", "n4"] {
        cluster.put_node(name);
    }
    cluster.reconcile_until_stable(&[&NodeIpam]);
    expect![[r#"
        n1 10.42.4.0/24
        n2 10.42.5.0/24
        n3 10.42.6.0/24
        n4 10.42.7.0/24
    "#]]
    .assert_eq(&assigned_cidrs(&cluster));
}

#[test]
fn too_small_network_has_no_cidrs() {
    let mut cluster = TestCluster::new();
    cluster.settings.pod_cidr = "10.42.0.0/25".parse().expect("a network");
    cluster.put_node("n1");
    cluster.reconcile(&NodeIpam, &ObjectKey::new(NODES, "", "*"));
    assert_eq!(assigned_cidrs(&cluster), "n1 \n");
}

#[test]
fn assigned_cidrs_do_not_overlap_with_manual_ones() {
    let mut cluster = TestCluster::new();
    for (name, range) in [("n1", "10.42.0.0/23"), ("n2", "10.42.2.64/26"), ("n3", "nonsense"), ("n4", "")] {
        let ranges = if range.is_empty() { json!([]) } else { json!([range]) };
        cluster.put(json!({
            "apiVersion": "v1", "kind": "Node", "metadata": {"name": name},
            "spec": {"podCIDR": range, "podCIDRs": ranges},
        }));
    }
    cluster.reconcile_until_stable(&[&NodeIpam]);
    expect![[r#"
        n1 10.42.0.0/23
        n2 10.42.2.64/26
        n3 nonsense
        n4 10.42.3.0/24
    "#]]
    .assert_eq(&assigned_cidrs(&cluster));
}
