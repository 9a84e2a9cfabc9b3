//! Preemption for an extended resource that is patched into a node's status.

use xebec_json::json;
use xebec_model::{node, pod};
use xebec_tests::api_reader::CLUSTER_WIDE;
use xebec_tests::demo::Demo;
use xebec_tests::objects::is_ready;

use super::{wait_for_event, wait_for_object};

pub(crate) fn urgent_pod_takes_an_extended_resource(demo: &Demo) {
    let nodes = demo.api().list(node::KIND, CLUSTER_WIDE).expect("the nodes");
    let node = nodes["items"][0]["metadata"]["name"].as_str().expect("a name");
    let dongle = json!({"example.com/dongle": "1"});
    let patch = json!({"status": {"capacity": dongle, "allocatable": dongle}}).to_string();
    demo.xctl(&["patch", "node", node, "--subresource", "status", "-p", &patch]).expect("patched");
    demo.xctl(&["create", "priorityclass", "urgent", "--value", "1000"]).expect("created");
    let run = |name: &str, class: &str| {
        let container = json!({"name": "main", "image": "xebec.local/busybox:1",
            "command": ["/bin/sh", "-c", "sleep 3600"], "resources": {"limits": dongle}});
        let spec = json!({"priorityClassName": class, "terminationGracePeriodSeconds": 1, "containers": [container]});
        demo.apply(
            &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}).to_string(),
        );
        wait_for_object(demo, pod::KIND, name, is_ready)
    };
    run("victim", "");
    let preemptor = run("preemptor", "urgent");
    let uid = preemptor["metadata"]["uid"].as_str().expect("a uid");
    wait_for_event(demo, "victim", &format!("Preempted Preempted by pod {uid} on node {node}"));
    demo.xctl(&["delete", "pod", "preemptor"]).expect("deleted");
}
