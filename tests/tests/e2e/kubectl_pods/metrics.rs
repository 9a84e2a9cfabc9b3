//! The metrics of nodes and system pods, as Prometheus finds them.

use anyhow::ensure;
use xebec_tests::curl::curl;
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

fn kubectl(demo: &Demo, words: &str) -> String {
    demo.kubectl().run(&words.split(' ').collect::<Vec<_>>()).expect(words).trim().to_owned()
}

pub(crate) fn kubelet_port_verifies_after_an_approval(demo: &Demo) {
    kubectl(demo, "create serviceaccount scraper");
    kubectl(demo, "create clusterrole scraper --verb=get --resource=nodes/metrics");
    kubectl(demo, "create clusterrolebinding scraper --clusterrole=scraper --serviceaccount=default:scraper");
    let port = kubectl(demo, "get node n1 -o jsonpath={.status.daemonEndpoints.kubeletEndpoint.Port}");
    let url = format!("https://{}:{port}/metrics/resource", NODE_ADDRESSES[0]);
    let ca = demo.dir().join("n1/data/pki/ca.crt").display().to_string();
    let scrape = |token: &str| curl(&["--cacert", &ca, "--oauth2-bearer", token, &url]);
    let token = kubectl(demo, "create token scraper");
    let request = eventually("the node's request", TIMEOUT, || {
        scrape(&token).expect_err("the certificate is self-signed");
        let name = kubectl(demo, "get csr -o name");
        ensure!(!name.is_empty(), "there is none");
        Ok(name)
    });
    kubectl(demo, &format!("certificate approve {request}"));
    assert!(eventually("a scrape", TIMEOUT, || scrape(&token)).contains("\nnode_cpu_usage_seconds_total "));
    for (token, status) in [("wrong", "401"), (&kubectl(demo, "create token default"), "403")] {
        let error = scrape(token).expect_err("refused").to_string();
        assert!(error.contains(status), "{error}");
    }
}

pub(crate) fn node_proxy_shows_containers(demo: &Demo) {
    let node = kubectl(demo, "get pod box -o jsonpath={.spec.nodeName}");
    let page = kubectl(demo, &format!("get --raw /api/v1/nodes/{node}/proxy/metrics/cadvisor"));
    for name in ["cpu_usage_seconds_total", "memory_usage_bytes", "network_receive_bytes_total"] {
        let mut series = page.lines().filter(|line| line.contains(name) && line.contains("pod=\"box\""));
        assert!(series.any(|line| !line.ends_with(" 0.0")), "{name}: {page}");
    }
}

pub(crate) fn system_pods_have_named_ports(demo: &Demo) {
    for (service, name) in [
        ("kube-proxy-metrics", "kubeproxy_sync_proxy_rules_duration_seconds_count"),
        ("kube-dns", "coredns_dns_requests_total"),
        ("ingress-metrics", "nginx_ingress_controller_nginx_process_connections"),
    ] {
        let path = format!("/api/v1/namespaces/kube-system/services/{service}:metrics/proxy/metrics");
        let page = eventually(service, TIMEOUT, || demo.kubectl().run(&["get", "--raw", &path]));
        assert!(page.lines().any(|line| line.starts_with(name)), "{page}");
    }
}
