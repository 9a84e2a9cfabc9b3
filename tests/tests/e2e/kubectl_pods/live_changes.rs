//! Changes to a running pod: `debug` and a resize. Static pods, which change with their files.

use std::fs;

use anyhow::ensure;
use xebec_json::json;
use xebec_tests::demo::Demo;
use xebec_tests::terminal::Terminal;
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

const BUSYBOX: &str = "xebec.local/busybox:1";
/// Prints a container's memory limit on either kind of cgroups.
const PRINT_MEMORY_LIMIT: &str =
    "cd /sys/fs/cgroup; cat memory.max 2>/dev/null || cat memory/memory.limit_in_bytes";

/// A system pod: its image has one program and no shell.
fn pod_without_shell(demo: &Demo) -> (String, String) {
    let pods =
        demo.kubectl().json(&["get", "pods", "-n", "kube-system", "--field-selector=status.phase=Running"]);
    let pod = &pods.expect("the get succeeds")["items"][0];
    let text = |name: &xebec_json::Value| name.as_str().expect("a name").to_owned();
    (text(&pod["metadata"]["name"]), text(&pod["spec"]["containers"][0]["name"]))
}

pub(crate) fn debug_opens_a_shell_in_a_pod_without_one(demo: &Demo) {
    let kubectl = demo.kubectl();
    let (pod, target) = pod_without_shell(demo);
    let error = kubectl.expect_failure(&["exec", "-n", "kube-system", &pod, "--", "sh"]);
    assert!(error.ends_with("exit code 127"), "{error}");
    let debug =
        ["debug", "-it", "-n", "kube-system", &pod, "-c", "shell", "--image", BUSYBOX, "--target", &target];
    let mut terminal = Terminal::run(&kubectl.command(&[&debug[..], &["--", "sh"]].concat()), 24, 200);
    terminal.wait_for_text("try pressing enter");
    terminal.type_text("echo first-is-$(cat /proc/1/comm)-\n");
    terminal.wait_for_text("first-is-xebec-");
    terminal.type_text("exit 3\n");
    terminal.wait_for_exit();
    eventually("the exit of the shell", TIMEOUT, || {
        let status = kubectl.json(&["get", "pod", "-n", "kube-system", &pod])?["status"].take();
        ensure!(status["ephemeralContainerStatuses"][0]["state"]["terminated"]["exitCode"] == 3, "{status}");
        Ok(())
    });
    let log = kubectl.run(&["logs", "-n", "kube-system", &pod, "-c", "shell"]).expect("the log exists");
    assert!(log.contains("first-is-xebec-"), "{log}");
}

pub(crate) fn xctl_debug_returns_output_and_exit_code(demo: &Demo) {
    let debug = |command: &[&str]| {
        let args =
            [&["debug", "box", "-i", "--image", BUSYBOX, "--target", "server", "--"], command].concat();
        let output = demo.xctl_output(&args).expect("xctl starts");
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        (stdout, stderr, output.status.code())
    };
    // The end of the input tells the container that xctl has attached.
    let (stdout, stderr, code) = debug(&["sh", "-c", "cat; cat /proc/1/comm; exit 4"]);
    assert_eq!((stdout.as_str(), code), ("httpd\n", Some(4)), "{stderr}");
    let (_, stderr, code) = debug(&["/nothere"]);
    assert!(
        code == Some(1) && stderr.contains("container debugger-2: cannot start \"/nothere\""),
        "{stderr}"
    );
}

pub(crate) fn resize_changes_the_limit_of_a_running_container(demo: &Demo) {
    let kubectl = demo.kubectl();
    let size = |cpu: &str, memory: &str| json!({"requests": {"cpu": cpu, "memory": memory}, "limits": {"cpu": cpu, "memory": memory}});
    let container = json!({"name": "a", "image": BUSYBOX, "command": ["sleep", "100000"], "resources": size("200m", "64Mi")});
    let spec = json!({"terminationGracePeriodSeconds": 1, "containers": [container]});
    demo.apply(
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "sized"}, "spec": spec}).to_string(),
    );
    kubectl.run(&["wait", "--for=condition=Ready", "pod/sized", "--timeout=60s"]).expect("the pod starts");
    for (resources, bytes) in [(size("400m", "128Mi"), 128 << 20), (size("100m", "32Mi"), 32 << 20)] {
        let patch = json!({"spec": {"containers": [{"name": "a", "resources": resources}]}}).to_string();
        kubectl
            .run(&["patch", "pod", "sized", "--subresource=resize", "-p", &patch])
            .expect("the patch succeeds");
        eventually("the new size in the status", TIMEOUT, || {
            let status = kubectl.json(&["get", "pod", "sized"])?["status"].take();
            let container = &status["containerStatuses"][0];
            ensure!(status["resources"] == resources && container["resources"] == resources, "{status}");
            ensure!(container["restartCount"] == 0, "{status}");
            Ok(())
        });
        let limit = kubectl.run(&["exec", "sized", "--", "sh", "-c", PRINT_MEMORY_LIMIT]);
        assert_eq!(limit.expect("the exec succeeds"), format!("{bytes}\n"));
    }
    kubectl.run(&["delete", "pod", "sized"]).expect("the delete succeeds");
}

pub(crate) fn static_pod_has_a_mirror_with_logs(demo: &Demo) {
    let kubectl = demo.kubectl();
    let folder = demo.dir().join("static");
    let config = demo.dir().join("static.toml");
    let container = json!({"name": "a", "image": BUSYBOX, "args": ["-c", "echo from a file; sleep 100000"]});
    let spec = json!({"terminationGracePeriodSeconds": 1, "containers": [container]});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "local"}, "spec": spec});
    fs::create_dir(&folder).expect("the demo's directory is writable");
    fs::write(folder.join("local.json"), pod.to_string()).expect("the file is written");
    let original = include_str!("../../../../cluster-configs/three-masters/n2.toml");
    fs::write(&config, format!("static_pods_dir = {folder:?}\n{original}")).expect("the file is written");
    demo.kill_component("n2");
    demo.start_node("n2", &config);
    eventually("the log of the static pod", TIMEOUT, || {
        let log = kubectl.run(&["logs", "local-n2"])?;
        ensure!(log == "from a file\n", "{log:?}");
        Ok(())
    });
    kubectl
        .run(&["wait", "--for=condition=Ready", "pod/local-n2", "--timeout=60s"])
        .expect("the mirror is ready");
    let error = kubectl.expect_failure(&["debug", "local-n2", "--image", BUSYBOX]);
    assert!(error.contains("static pods do not support ephemeral containers"), "{error}");
    fs::remove_dir_all(&folder).expect("the folder is removed");
    kubectl.run(&["wait", "--for=delete", "pod/local-n2", "--timeout=60s"]).expect("the mirror goes");
}
