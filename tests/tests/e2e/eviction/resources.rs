//! Storage limits, exclusive CPUs and log rotation, with real containers on the node `n1`.

use std::fs;
use std::path::Path;

use anyhow::ensure;
use xebec_json::{Value, json};
use xebec_model::pod;
use xebec_tests::demo::Demo;
use xebec_tests::objects::is_ready;
use xebec_tests::waiting::eventually;

use super::EVICTION_TIMEOUT as TIMEOUT;

const NODE_SETTINGS: &str = r#"
cpu_manager_policy = "static"
system_reserved.cpu = "100m"
container_logs = { max_size_mib = 1, max_files = 5 }
"#;

/// Starts a pod that runs a script and then stays.
fn start_pod(demo: &Demo, name: &str, limits: Value, script: &str) {
    let command = ["/bin/sh", "-c", &format!("{script} && exec /bin/busybox sleep 100000")];
    let container = json!({"name": "main", "image": "xebec.local/busybox:1", "command": command, "resources": {"limits": limits}});
    let spec = json!({"nodeName": "n1", "terminationGracePeriodSeconds": 1, "containers": [container]});
    demo.apply(
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}).to_string(),
    );
}

fn wait_for_pod(demo: &Demo, name: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(name, TIMEOUT, || {
        let pod = demo.api().get(pod::KIND, "default", name)?;
        ensure!(predicate(&pod), "{:#}", pod["status"]);
        Ok(pod)
    })
}

pub(super) fn pod_over_its_storage_limit_is_evicted(demo: &Demo) {
    // The image is larger than the limit, and does not count.
    let limits = json!({"ephemeral-storage": "512Ki"});
    start_pod(demo, "reader", limits.clone(), "true");
    wait_for_pod(demo, "reader", is_ready);
    start_pod(demo, "writer", limits, "dd if=/dev/urandom of=/large bs=1M count=2");
    let pod = wait_for_pod(demo, "writer", |pod| pod["status"]["phase"] == "Failed");
    let message = "Pod ephemeral local storage usage exceeds the total limit of containers 512Ki. ";
    assert_eq!((&pod["status"]["reason"], &pod["status"]["message"]), (&json!("Evicted"), &json!(message)));
    assert!(is_ready(&demo.api().get(pod::KIND, "default", "reader").expect("the get succeeds")));
    demo.xctl(&["delete", "pod", "reader", "writer"]).expect("the delete succeeds");
}

pub(super) fn node_pins_cpus_and_rotates_logs_as_configured(demo: &Demo) {
    let original = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster-configs/three-masters/n1.toml");
    let original = fs::read_to_string(original).expect("the file is readable");
    let config = demo.dir().join("pinning.toml");
    fs::write(&config, format!("{NODE_SETTINGS}{original}")).expect("the demo's directory is writable");
    demo.kill_component("n1");
    demo.start_node("n1", &config);

    // With the header of each record, these are three to four files.
    start_pod(demo, "shared", json!({}), "/bin/busybox seq 80000");
    let expected: String = (1..=80000).map(|number| format!("{number}\n")).collect();
    eventually("the whole log", TIMEOUT, || {
        let log = demo.xctl(&["logs", "shared"])?;
        ensure!(log == expected, "{} bytes from line {:?}", log.len(), log.lines().next());
        Ok(())
    });
    let tail = demo.xctl(&["logs", "shared", "--tail", "50000"]).expect("the log is readable");
    assert_eq!((tail.lines().next(), tail.lines().count()), (Some("30001"), 50000));

    wait_for_pod(demo, "shared", is_ready);
    let all = allowed_cpus(demo, "shared");
    start_pod(demo, "pinned", json!({"cpu": "1", "memory": "64Mi"}), "true");
    wait_for_pod(demo, "pinned", is_ready);
    let own = allowed_cpus(demo, "pinned");
    assert_eq!(own.len(), 1, "{own:?}");
    let rest: Vec<u32> = all.iter().copied().filter(|cpu| !own.contains(cpu)).collect();
    assert_eq!(allowed_cpus(demo, "shared"), rest);
    demo.xctl(&["delete", "pod", "pinned"]).expect("the delete succeeds");
    eventually("all CPUs to be shared", TIMEOUT, || {
        ensure!(allowed_cpus(demo, "shared") == all);
        Ok(())
    });

    demo.xctl(&["delete", "pod", "shared"]).expect("the delete succeeds");
    demo.kill_component("n1");
    demo.run_up_script();
}

/// The CPUs on which the kernel runs a pod's main process.
fn allowed_cpus(demo: &Demo, pod: &str) -> Vec<u32> {
    let status = demo.xctl(&["exec", pod, "--", "/bin/busybox", "cat", "/proc/1/status"]).expect("cat runs");
    let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:")).expect("a list");
    let number = |text: &str| text.parse::<u32>().expect("a number");
    let ranges = list.trim().split(',').map(|part| part.split_once('-').unwrap_or((part, part)));
    ranges.flat_map(|(first, last)| number(first)..=number(last)).collect()
}
