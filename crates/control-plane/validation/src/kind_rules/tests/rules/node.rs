//! Nodes.

use expect_test::expect;
use xebec_json::json;

use super::super::create_errors;

#[test]
fn nodes() {
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}, "spec": {"taints": [
        {"key": "a", "effect": "NoSchedule"}, {"key": "a", "effect": "NoSchedule", "value": "x"}, {"effect": "Maybe"}]}});
    expect![[r#"
        spec.taints[1]: Duplicate value: {"effect":"NoSchedule","key":"a","value":"x"}
        spec.taints[2].key: Required value
        spec.taints[2].effect: Unsupported value: "Maybe": supported values: "NoSchedule", "PreferNoSchedule", "NoExecute"
    "#]].assert_eq(&create_errors(&node));
}

#[test]
fn pod_ranges() {
    let ranges = [
        "10.42.1.0/24",
        "0.0.0.0/0",
        "fd00::/64",
        "10.42.1.7/24",
        "10.42.1.0/33",
        "10.42.1.0",
        "10.42.1.0/+1",
    ];
    let spec = json!({"podCIDRs": ranges});
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}, "spec": spec});
    expect![[r#"
        spec.podCIDRs[3]: Invalid value: "10.42.1.7/24": must not have bits set beyond the prefix length: write 10.42.1.0/24
        spec.podCIDRs[4]: Invalid value: "10.42.1.0/33": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)
        spec.podCIDRs[5]: Invalid value: "10.42.1.0": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)
        spec.podCIDRs[6]: Invalid value: "10.42.1.0/+1": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)
    "#]]
    .assert_eq(&create_errors(&node));
}
