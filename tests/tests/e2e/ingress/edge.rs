//! The ports of the nodes: 80 and 443, host ports and load balancers, and the client addresses that
//! pods see.

use anyhow::{Result, ensure};
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::waiting::eventually;

use super::peer_echo::{NetworkNamespace, tcp_peer, udp_peer};
use super::{TIMEOUT, curl_any_status, ingress_manifest, wait_for_page};

/// The address of this process on the demo's bridge.
const OUTSIDE: &str = "10.99.0.1";
const SHOP: &str = "Host: www.mywebshop.com";
const WEBSITE: &str = "A website served by busybox";
pub(crate) const SERVER_PORT: u16 = 7000;
const ADDRESSES: &str = "-o=jsonpath={.status.loadBalancer.ingress[*].ip}";
const TCP_NODE_PORT: &str = r#"-o=jsonpath={.spec.ports[?(@.protocol=="TCP")].nodePort}"#;
const PORTS: &str = "-o=jsonpath={.status.loadBalancer.ingress[*].ports[*].port}";

pub(crate) fn ports_80_and_443_reach_the_ingress(demo: &Demo) {
    for (name, address) in ["n1", "n2"].into_iter().zip(NODE_ADDRESSES) {
        for scheme in ["http", "https"] {
            let get = |host: &str| curl_any_status(&["-k", "-H", SHOP, &format!("{scheme}://{host}/")]);
            wait_for_fragment(WEBSITE, || get(address));
            for host in ["localhost", address] {
                wait_for_fragment(WEBSITE, || NetworkNamespace::for_node(name).run(|| get(host)));
            }
        }
    }
    wait_for_text("80 443 80 443", || demo.xctl(&["get", "ingress", "webshop", PORTS]));
}

pub(crate) fn a_server_of_the_host_keeps_port_80(_demo: &Demo) {
    let get = || curl_any_status(&["-H", SHOP, "http://10.99.0.21/"]);
    wait_for_fragment(WEBSITE, get);
    NetworkNamespace::for_node("n1").serve_during(80, || {
        wait_for_text(OUTSIDE, || tcp_peer("10.99.0.21:80"));
        wait_for_page(NODE_ADDRESSES[0], "www.mywebshop.com", "/", WEBSITE);
    });
    wait_for_fragment(WEBSITE, get);
}

pub(crate) fn pods_keep_their_address_across_nodes(demo: &Demo) {
    let server = start_server_pod(demo);
    let client = NetworkNamespace::for_pod(b"/bin/sleep\x007002\0");
    let address = wait_for_fragment("10.42.", || {
        demo.xctl(&["get", "pod", "edge-client", "-o=jsonpath={.status.podIP}"])
    });
    server.serve_during(SERVER_PORT, || {
        for peer in [tcp_peer, udp_peer] {
            wait_for_text(address.trim(), || client.run(|| peer("10.43.0.77:7200")));
            eventually("the pod reaches itself", TIMEOUT, || server.run(|| peer("10.43.0.77:7200")));
        }
    });
}

pub(crate) fn load_balancers_answer_on_the_nodes(demo: &Demo) {
    let patch = |spec: &str| {
        demo.xctl(&["patch", "service", "edge", "-p", &format!(r#"{{"spec": {spec}}}"#)])
            .expect("the patch is valid")
    };
    start_server_pod(demo).serve_during(SERVER_PORT, || {
        wait_for_text("10.99.0.21 10.99.0.22", || demo.xctl(&["get", "service", "edge", ADDRESSES]));
        for peer in [tcp_peer, udp_peer] {
            wait_for_text(OUTSIDE, || peer("10.99.0.21:7200"));
            eventually("the node without a pod", TIMEOUT, || peer("10.99.0.22:7200"));
        }
        let node_port = demo.xctl(&["get", "service", "edge", TCP_NODE_PORT]).expect("it exists");
        let node_port = format!("10.99.0.21:{}", node_port.trim());
        wait_for_text(OUTSIDE, || tcp_peer(&node_port));
        patch(r#"{"loadBalancerSourceRanges": ["192.0.2.0/24"]}"#);
        wait_until_closed("10.99.0.21:7200");
        wait_until_closed(&node_port);
        patch(r#"{"loadBalancerSourceRanges": ["10.99.0.1/32"], "externalTrafficPolicy": "Local"}"#);
        wait_for_text("10.99.0.21", || demo.xctl(&["get", "service", "edge", ADDRESSES]));
        wait_for_text(OUTSIDE, || tcp_peer("10.99.0.21:7200"));
        wait_until_closed("10.99.0.22:7200");
    });
}

pub(crate) fn host_ports_are_open_while_their_pod_exists(demo: &Demo) {
    start_server_pod(demo).serve_during(SERVER_PORT, || {
        for peer in [tcp_peer, udp_peer] {
            wait_for_text(OUTSIDE, || peer("10.99.0.21:7100"));
        }
        eventually("the port on its hostIP", TIMEOUT, || {
            NetworkNamespace::for_node("n1").run(|| tcp_peer("127.0.0.1:7101"))
        });
        tcp_peer("10.99.0.21:7101").expect_err("the port is open on its hostIP only");
        tcp_peer("10.99.0.22:7100").expect_err("the port is open on the pod's node only");
    });
    demo.xctl(&["delete", "pod", "edge-server"]).expect("the pod is deleted");
    wait_for_fragment("refused", || Ok(format!("{:?}", tcp_peer("10.99.0.21:7100"))));
}

pub(crate) fn only_configured_load_balancers_are_believed(demo: &Demo) {
    let annotate = |change: &str| {
        let annotation = format!("ingress.xebec.io/trusted-proxies{change}");
        demo.xctl(&["annotate", "--overwrite", "-n", "kube-system", "service", "ingress", &annotation])
    };
    let wait_on_every_node = |fragment: &str, scheme: &str, args: &[&str]| {
        for node in NODE_ADDRESSES {
            let url = format!("{scheme}://{node}/api/headers");
            wait_for_fragment(fragment, || {
                curl_any_status(
                    &[&["-k", "-H", SHOP, "-H", "X-Forwarded-For: 192.0.2.7", &url], args].concat(),
                )
            });
        }
    };
    let error = annotate("=10.99.0.0/33").expect_err("the network is invalid").to_string();
    assert!(error.contains("\"10.99.0.0/33\" is not an address or a network"), "{error}");
    annotate("=10.99.0.1").expect("the address is valid");
    wait_for_text("2", || {
        demo.xctl(&[
            "get",
            "-n",
            "kube-system",
            "daemonset",
            "ingress-per-node",
            "-o=jsonpath={.status.numberReady}",
        ])
    });
    for scheme in ["http", "https"] {
        wait_on_every_node(r#""x-real-ip":"192.0.2.7""#, scheme, &[]);
        wait_on_every_node(r#""x-real-ip":"192.0.2.7""#, scheme, &["--haproxy-protocol"]);
    }
    annotate("=10.99.0.21,10.99.0.22").expect("the addresses are valid");
    wait_on_every_node(r#""x-real-ip":"10.99.0.1""#, "http", &[]);
    wait_on_every_node("400 Bad Request", "http", &["--haproxy-protocol"]);
    annotate("-").expect("the annotation is removed");
    wait_for_text("kube-proxy", || {
        demo.xctl(&["get", "-n", "kube-system", "daemonsets", "-o=jsonpath={.items[*].metadata.name}"])
    });
}

/// Deletes the demo's Ingresses, so it runs last.
pub(crate) fn port_80_goes_to_whoever_needs_it_first(demo: &Demo) {
    let expose = "expose deployment website --name front --port 80 --target-port http --type LoadBalancer";
    demo.xctl(&expose.split(' ').collect::<Vec<_>>()).expect("the Service is created");
    for command in ["describe", "why"] {
        wait_for_fragment("port 80/TCP belongs to the ingress", || {
            Ok(String::from_utf8(demo.xctl_output(&[command, "service/front"])?.stdout)?)
        });
    }
    demo.xctl(&["delete", "ingress", "--all"]).expect("the Ingresses are deleted");
    wait_for_fragment(WEBSITE, || NetworkNamespace::for_node("n1").run(|| curl_any_status(&["localhost"])));
    demo.apply(&ingress_manifest("late", "webshop"));
    wait_for_text("30880 443 30880 443", || demo.xctl(&["get", "ingress", "late", PORTS]));
    wait_for_fragment("port 80/TCP belongs to Service default/front", || demo.xctl(&["why", "ingress/late"]));
    let get = || curl_any_status(&["-H", "Host: late.test", "http://10.99.0.22/"]);
    wait_for_fragment(WEBSITE, get);
    demo.xctl(&["delete", "service", "front"]).expect("the Service is deleted");
    wait_for_fragment("<h1>Webshop</h1>", get);
}

pub(crate) fn start_server_pod(demo: &Demo) -> NetworkNamespace {
    demo.apply(include_str!("edge.yaml"));
    NetworkNamespace::for_pod(b"/bin/sleep\x007001\0")
}

pub(crate) fn wait_for_text(expected: &str, attempt: impl Fn() -> Result<String>) {
    eventually(expected, TIMEOUT, || {
        let text = attempt()?;
        ensure!(text.trim() == expected, "{text}");
        Ok(())
    });
}

pub(crate) fn wait_for_fragment(fragment: &str, attempt: impl Fn() -> Result<String>) -> String {
    eventually(fragment, TIMEOUT, || {
        let text = attempt()?;
        ensure!(text.contains(fragment), "{text}");
        Ok(text)
    })
}

pub(crate) fn wait_until_closed(address: &str) {
    eventually(&format!("no answer at {address}"), TIMEOUT, || {
        ensure!(tcp_peer(address).is_err(), "it answers");
        Ok(())
    });
}
