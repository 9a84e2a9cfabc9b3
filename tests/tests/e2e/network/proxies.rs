//! The proxy is replaced, or crashes.

use nix::sys::signal::{Signal, kill};

use super::*;

pub(crate) fn replace_proxies(demo: &Demo, command: &[&str]) {
    let before = ["n1", "n2"].map(|node| proxy_of(node).expect("a proxy"));
    demo.xctl(&[command, &["-n", "kube-system"]].concat()).expect("accepted");
    eventually("the old proxies to exit", TIMEOUT, || {
        ensure!(before.iter().all(|pid| kill(*pid, None).is_err()));
        Ok(())
    });
}

pub(crate) fn replaced_proxies_cut_and_refuse_nothing(demo: &Demo) {
    under_traffic(demo, || {
        replace_proxies(demo, &["delete", "pods", "-l", "k8s-app=kube-proxy"]);
        replace_proxies(demo, &["rollout", "restart", "daemonset/kube-proxy"]);
    });
    eventually("the new proxy's metrics", TIMEOUT, || {
        connect("old1", ([10, 99, 0, 21], 10249).into(), TIMEOUT)
    });
}

pub(crate) fn a_proxy_that_crashes_again_and_again_refuses_nobody(demo: &Demo) {
    let service = (addresses(demo, "service", "old2")[0], 7).into();
    // The usual back-off would reach 80 s.
    for _ in 0..5 {
        let proxy = proxy_of("n1").expect("a proxy");
        kill(proxy, Signal::SIGKILL).expect("killed");
        eventually("its end", TIMEOUT, || kill(proxy, None).err().context("it runs"));
        connect("old1", service, TIMEOUT).and_then(|stream| echo(&stream)).expect("the client only waits");
    }
}

pub(crate) fn traffic_stays_on_its_node_or_in_its_zone(demo: &Demo) {
    // A pod that reaches itself sees its node as the client.
    let client = addresses(demo, "pod", "old1")[0].to_string();
    let zone = "topology.kubernetes.io/zone";
    for (preference, other_zone, leaves_node) in
        [("PreferSameNode", "a", false), ("PreferSameZone", "a", true), ("PreferSameZone", "b", false)]
    {
        let spec = format!(
            "{{selector: {{role: server}}, ports: [{{port: 80}}], trafficDistribution: {preference}}}"
        );
        demo.apply(&format!("{{apiVersion: v1, kind: Service, metadata: {{name: near}}, spec: {spec}}}"));
        for (node, name) in [("n1", "a"), ("n2", other_zone)] {
            demo.xctl(&["label", "--overwrite", "node", node, &format!("{zone}={name}")]).expect("labeled");
        }
        eventually(preference, TIMEOUT, || {
            let seen = demo.xctl(
                &[&["exec", "old1", "--", "wget", "-qO-"][..], &["near/cgi-bin/client"; 30]].concat(),
            )?;
            ensure!(seen.contains(&client) == leaves_node, "{seen}");
            Ok(())
        });
    }
}
