//! ClusterIPs from further ServiceCIDRs, outside the configured Service network.

use super::*;

#[test]
fn a_cluster_ip_outside_the_service_network_is_served_and_leaves_nothing() {
    let Some(net) = TestNetwork::new() else { return };
    let _pod = net.serve("pod1", "10.42.0.2:8080");
    let _host_service = net.serve("node", "0.0.0.0:81");
    let engine = net.engine();
    let routes = || net.ip_in("node", "route show table local");
    let further = [ServicePort { addresses: vec![address("10.50.0.5:80")], ..web(&ENDPOINTS[..1]) }];
    engine.apply(&further);
    for client in ["pod2", "node"] {
        assert!(net.request(client, "10.50.0.5:80").starts_with("10.42.0.2:8080"), "{client}");
        let other_port = net.connect(client, "10.50.0.5:81").expect_err("the host's port is not exposed");
        assert_eq!(other_port.kind(), ErrorKind::ConnectionRefused, "{client}");
    }
    engine.apply(&[]);
    assert!(!routes().contains("10.50.0.5"));
    engine.apply(&further);
    engine.stop();
    assert!(!routes().contains("10.50.0.5"));
}
