//! Services of each type.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::{admitted, create_errors, object, row, update_errors};
use super::manifest;
use crate::validation_of;

#[test]
fn services() {
    let bad = manifest(
        "v1",
        "Service",
        json!({"spec": {"clusterIP": "nowhere", "selector": {"a b": "c"},
        "externalTrafficPolicy": "Local",
        "ports": [{"port": 80, "nodePort": 30000}, {"port": 80, "name": "A"}, {"port": 0, "name": "x", "targetPort": "Web!"}]}}),
    );
    expect![[r#"
        spec.clusterIP: Invalid value: "nowhere": must be empty, 'None', or a valid IP address
        spec.ports[0].name: Required value
        spec.ports[0].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'
        spec.ports[1].name: Invalid value: "A": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')
        spec.ports[1]: Duplicate value: {"port":80,"protocol":"TCP"}
        spec.ports[2].port: Invalid value: 0: must be between 1 and 65535, inclusive
        spec.ports[2].targetPort: Invalid value: "Web!": must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)
        spec.selector: Invalid value: "a b": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')
        spec.externalTrafficPolicy: Invalid value: "Local": may only be set for externally-accessible services
    "#]].assert_eq(&create_errors(&bad));
    let ports = json!([{"port": 80, "name": "a", "nodePort": 80000}, {"port": 81, "name": "b", "nodePort": 30000}, {"port": 82, "name": "c", "nodePort": 30000}]);
    let node_port =
        manifest("v1", "Service", json!({"spec": {"type": "NodePort", "clusterIP": "None", "ports": ports}}));
    expect![[r#"
        spec.clusterIP: Invalid value: "None": may not be set to 'None' for NodePort services
        spec.ports[0].nodePort: Invalid value: 80000: must be between 1 and 65535, inclusive
        spec.ports[2].nodePort: Duplicate value: 30000
    "#]]
    .assert_eq(&create_errors(&node_port));
    let external = manifest("v1", "Service", json!({"spec": {"type": "ExternalName"}}));
    expect![[r#"
        spec.externalName: Required value
    "#]]
    .assert_eq(&create_errors(&external));
    assert_eq!(create_errors(&manifest("v1", "Service", json!({"spec": {"clusterIP": "None"}}))), "");
}

#[test]
fn an_external_name_may_end_in_a_dot() {
    let service = |host: &str| {
        create_errors(&manifest(
            "v1",
            "Service",
            json!({"spec": {"type": "ExternalName", "externalName": host}}),
        ))
    };
    assert_eq!([service("db.example.com."), service("db.example.com")], ["", ""]);
    assert!(service(".").contains("spec.externalName: Invalid value"), "{}", service("."));
}

#[test]
fn external_addresses_have_a_traffic_policy() {
    let service = |addresses: Value, policy: &str| {
        let spec =
            json!({"externalIPs": addresses, "externalTrafficPolicy": policy, "ports": [{"port": 80}]});
        manifest("v1", "Service", json!({"spec": spec}))
    };
    let reached = service(json!(["192.0.2.1"]), "Local");
    assert_eq!(create_errors(&reached), "");
    let path = ["spec", "externalTrafficPolicy"];
    assert_eq!(admitted(&service(json!(["192.0.2.1"]), "")).text(&path), "Cluster");
    assert_eq!(admitted(&service(json!([]), "")).text(&path), "");
    expect![[r#"
        spec.externalTrafficPolicy: Invalid value: "Local": may only be set for externally-accessible services
    "#]]
    .assert_eq(&create_errors(&service(json!([]), "Local")));
    // Removing the addresses also removes the policy that was defaulted with them.
    let old = admitted(&reached);
    let mut new = object(&service(json!([]), "Local"));
    let strategy = &row(&new).strategy;
    strategy.prepare_update(&mut new, &old);
    strategy.default_fields(&mut new);
    assert_eq!(new.get(&path), None);
    assert_eq!(validation_of(row(&new)).validate(&new), []);
}

#[test]
fn the_address_of_a_service_cannot_change() {
    let service = |address: &str| {
        let ports = json!([{"port": 80, "name": "x", "nodePort": 30_080}, {"port": 443, "name": "y"}]);
        manifest("v1", "Service", json!({"spec": {"type": "NodePort", "clusterIP": address, "ports": ports}}))
    };
    expect![[r#"
        spec.clusterIPs[0]: Invalid value: ["10.43.0.10"]: may not change once set
    "#]]
    .assert_eq(&update_errors(&service("10.43.0.10"), &service("10.43.0.9")));
}
