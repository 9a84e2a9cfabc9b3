//! Kubernetes' sample device plugin, which offers two devices.

use std::fs;
use std::process::Command;

use anyhow::ensure;
use xebec_json::{Value, json};
use xebec_model::{node, pod};
use xebec_tests::api_reader::CLUSTER_WIDE;
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::go::kubernetes_program;
use xebec_tests::programs;
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

const RESOURCE: &str = "example.com/resource";
const SOCKETS: &str = "/var/lib/kubelet/device-plugins";

pub(crate) fn pods_get_devices_of_their_own_or_wait(demo: &Demo) {
    push_plugin_image(demo);
    start_plugin(demo);
    start_user(demo, "first");
    assert_eq!(device_of(demo, "first"), "CDI-Dev-1 block special file 1:0\n");

    demo.xctl(&["delete", "pod", "plugin"]).expect("deleted");
    wait_for_allocatable(demo, "0");
    demo.kill_component("n2");
    demo.run_up_script();
    start_user(demo, "second");
    wait_for_message(
        demo,
        "second",
        "its device plugin is not registered: check the plugin's pod on this node",
    );
    start_plugin(demo);
    assert_eq!(device_of(demo, "second"), "CDI-Dev-2 block special file 1:1\n");

    start_user(demo, "third");
    wait_for_message(demo, "third", "the container asks for 1, and this node has 0 healthy and free");
    // The running plugin must find the new agent.
    demo.kill_component("n2");
    demo.run_up_script();
    demo.xctl(&["delete", "pod", "first"]).expect("deleted");
    assert_eq!(device_of(demo, "third"), "CDI-Dev-1 block special file 1:0\n");
    demo.xctl(&["delete", "pod", "second", "third", "plugin"]).expect("deleted");
    for file in ["/tmp/Dev-1", "/tmp/Dev-2"] {
        fs::remove_file(file).expect("the plugin has created it");
    }
}

fn push_plugin_image(demo: &Demo) {
    let root = demo.dir().join("plugin");
    let archive = demo.dir().join("plugin.tar");
    fs::create_dir(&root).expect("a folder");
    fs::copy(kubernetes_program("sample-device-plugin"), root.join("plugin")).expect("copied");
    let pack = ["image", "pack", "--name=xebec.local/plugin:1", "--cmd=/plugin", "--output"];
    expect_success(Command::new(programs::xebec()).args(pack).args([&archive, &root]));
    demo.xctl(&["image", "push", "-l", "kubernetes.io/hostname=n2", &archive.to_string_lossy()])
        .expect("pushed");
}

fn create_pod(demo: &Demo, name: &str, mut spec: Value) {
    spec["nodeName"] = "n2".into();
    spec["terminationGracePeriodSeconds"] = 1.into();
    demo.apply(
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}).to_string(),
    );
}

fn start_plugin(demo: &Demo) {
    let cdi = demo.dir().join("n2/data/cdi").display().to_string();
    let folders = [("sockets", SOCKETS, SOCKETS), ("cdi", &cdi, "/var/run/cdi"), ("files", "/tmp", "/tmp")];
    let volumes = folders.map(|(name, path, _)| json!({"name": name, "hostPath": {"path": path}}));
    let mounts = folders.map(|(name, _, path)| json!({"name": name, "mountPath": path}));
    let container = json!({"name": "main", "image": "xebec.local/plugin:1", "volumeMounts": mounts,
        "env": [{"name": "CDI_ENABLED", "value": "1"}]});
    create_pod(demo, "plugin", json!({"containers": [container], "volumes": volumes}));
    wait_for_allocatable(demo, "2");
}

fn start_user(demo: &Demo, name: &str) {
    let container = |name: &str, command: &str| {
        json!({"name": name, "image": "xebec.local/busybox:1", "args": ["-c", command],
            "resources": {"limits": {RESOURCE: "1"}}})
    };
    let init = container("init", "test -f /tmp/Dev-?");
    let main = container("main", "sleep 9999");
    create_pod(demo, name, json!({"initContainers": [init], "containers": [main]}));
}

fn device_of(demo: &Demo, pod: &str) -> String {
    let line = "echo $CDI_DEVICE $(stat -c '%F %t:%T' /tmp/CDI-*)";
    eventually("the pod to run", TIMEOUT, || demo.xctl(&["exec", pod, "-c", "main", "--", "sh", "-c", line]))
}

fn wait_for_allocatable(demo: &Demo, count: &str) {
    eventually("the node to count its devices", TIMEOUT, || {
        let allocatable = &demo.api().get(node::KIND, CLUSTER_WIDE, "n2")?["status"]["allocatable"];
        ensure!(allocatable[RESOURCE] == count, "{allocatable}");
        Ok(())
    });
}

fn wait_for_message(demo: &Demo, pod: &str, message: &str) {
    eventually("the pod to say why it waits", TIMEOUT, || {
        let state =
            &demo.api().get(pod::KIND, "default", pod)?["status"]["initContainerStatuses"][0]["state"];
        ensure!(state["waiting"]["message"] == format!("{RESOURCE}: {message}"), "{state}");
        Ok(())
    });
}
