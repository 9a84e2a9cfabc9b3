//! NetworkPolicies.

use expect_test::expect;
use xebec_json::json;

use super::super::create_errors;
use super::manifest;

#[test]
fn network_policies() {
    let policy = manifest(
        "networking.k8s.io/v1",
        "NetworkPolicy",
        json!({"spec": {"podSelector": {}, "policyTypes": ["Sideways"],
        "ingress": [{"from": [{}, {"ipBlock": {"cidr": ""}, "podSelector": {}}], "ports": [{"port": 90, "endPort": 80}]}]}}),
    );
    expect![[r#"
        spec.policyTypes[0]: Unsupported value: "Sideways": supported values: "Egress", "Ingress"
        spec.ingress[0].ports[0].endPort: Invalid value: 80: must be greater than or equal to `port`
        spec.ingress[0].from[0]: Required value: must specify a peer
        spec.ingress[0].from[1]: Forbidden: may not specify both ipBlock and another peer
        spec.ingress[0].from[1].ipBlock.cidr: Required value
    "#]]
    .assert_eq(&create_errors(&policy));
}

#[test]
fn ip_blocks() {
    let except = ["10.1.0.0/16", "10.0.0.0/8", "::/64", "10.1.1.1"];
    let to =
        json!([{"ipBlock": {"cidr": "10.0.0.0/33"}}, {"ipBlock": {"cidr": "10.0.0.0/8", "except": except}}]);
    let policy = manifest("networking.k8s.io/v1", "NetworkPolicy", json!({"spec": {"egress": [{"to": to}]}}));
    expect![[r#"
        spec.egress[0].to[0].ipBlock.cidr: Invalid value: "10.0.0.0/33": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)
        spec.egress[0].to[1].ipBlock.except[1]: Invalid value: "10.0.0.0/8": must be a strict subset of `cidr`
        spec.egress[0].to[1].ipBlock.except[2]: Invalid value: "::/64": must be a strict subset of `cidr`
        spec.egress[0].to[1].ipBlock.except[3]: Invalid value: "10.1.1.1": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)
    "#]].assert_eq(&create_errors(&policy));
}
