//! Gateways with the published CRDs, on a cluster without a pool of addresses. The conformance suite runs with one.

use anyhow::Result;
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::go::kubernetes_program;

use super::curl_any_status;
use super::edge::{SERVER_PORT, start_server_pod, wait_for_fragment, wait_for_text, wait_until_closed};
use super::peer_echo::{tcp_peer, udp_peer};

const MANUAL: &str = include_str!("../../../../docs/network/gateways.md");

pub(crate) fn run(demo: &Demo, line: &str) -> Result<String> {
    demo.xctl(&Vec::from_iter(line.split(' ')))
}

pub(crate) fn why(demo: &Demo, object: &str) -> Result<String> {
    Ok(String::from_utf8(demo.xctl_output(&["why", object])?.stdout)?)
}

pub(crate) fn install_definitions(demo: &Demo) {
    let folder = kubernetes_program("gateway-api").join("config/crd/standard");
    demo.xctl(&["apply", "--server-side", "-f", &folder.to_string_lossy()]).expect("the CRDs are valid");
    wait_for_fragment("True", || run(demo, "get gatewayclass xebec"));
}

pub(crate) fn the_manuals_gateway_shares_port_80(demo: &Demo) {
    install_definitions(demo);
    let example = MANUAL.split("```").find_map(|block| block.strip_prefix("yaml")).expect("an example");
    demo.apply(example);
    wait_for_fragment("service \"shop\" does not exist", || why(demo, "httproute/shop"));
    for (deployment, service) in [("website", "shop"), ("webshop", "shop-next")] {
        run(demo, &format!("expose deployment {deployment} --name {service} --port 80 --target-port http"))
            .expect("created");
    }
    let share = "annotate -n kube-system service ingress ingress.xebec.io/gateway=default/web";
    wait_for_fragment(share, || why(demo, "gateway/web"));
    run(demo, share).expect("annotated");
    wait_for_text(&NODE_ADDRESSES.join(" "), || {
        run(demo, "get gateway web -o=jsonpath={.status.addresses[*].value}")
    });
    for node in NODE_ADDRESSES {
        for (host, page) in [
            ("shop.example.com", "A website"),
            ("shop.example.com", "<h1>Webshop"),
            ("guestbook.mywebshop.com", "Welcome"),
        ] {
            wait_for_fragment(page, || {
                curl_any_status(&["-H", &format!("Host: {host}"), &format!("http://{node}/?[1-10]")])
            });
        }
    }
    run(demo, "annotate -n kube-system service ingress ingress.xebec.io/gateway-").expect("annotated");
    run(demo, "delete gateway web").expect("deleted");
    wait_for_fragment("no controller has taken it", || why(demo, "httproute/shop"));
}

pub(crate) fn tcp_and_udp_pass_through_a_service_that_follows_its_gateway(demo: &Demo) {
    install_definitions(demo);
    let patch = |spec: &str| {
        run(demo, &format!(r#"patch gateway relay --type=merge -p {{"spec":{spec}}}"#)).expect("patched")
    };
    start_server_pod(demo).serve_during(SERVER_PORT, || {
        demo.apply(include_str!("gateways.yaml"));
        let address = "10.99.0.22:7300";
        for peer in [tcp_peer, udp_peer] { wait_for_fragment("10.42.", || peer(address)); }
        patch(r#"{"infrastructure":{"annotations":{"service.beta.kubernetes.io/load-balancer-source-ranges":"192.0.2.0/24"}}}"#);
        wait_until_closed(address);
        patch(r#"{"infrastructure":null}"#);
        wait_for_fragment("10.42.", || tcp_peer(address));
        patch(r#"{"addresses":[{"value":"192.0.2.1"}]}"#);
        wait_until_closed(address);
    });
    patch(r#"{"gatewayClassName":"other"}"#);
    wait_for_fragment("check spec.gatewayClassName", || why(demo, "gateway/relay"));
    wait_for_text("", || run(demo, "get service -l gateway.networking.k8s.io/gateway-name -o name"));
}
