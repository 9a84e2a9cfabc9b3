//! Node-pressure eviction on the demo cluster. The tests do not exhaust the machine's memory: the node
//! `n2` gets an eviction threshold that is higher than any machine's capacity.

mod cut_off_master;
mod node_lock;
mod resources;
mod self_fencing;

use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use xebec_json::Value;
use xebec_model::{event, node, pod};
use xebec_tests::api_reader::CLUSTER_WIDE;
use xebec_tests::demo::Demo;
use xebec_tests::objects::{condition, is_ready, items};
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(30);
/// Covers several runs of the agent's eviction check, which are ten seconds apart.
const EVICTION_TIMEOUT: Duration = Duration::from_secs(90);

/// A Deployment whose pod requests no memory and uses 64 MiB.
const HOG: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: hog, namespace: default}
spec:
  selector: {matchLabels: {app: hog}}
  template:
    metadata: {labels: {app: hog}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: memory, emptyDir: {medium: Memory}}]
      containers:
        - name: hog
          image: xebec.local/busybox:1
          command: [/bin/sh, -c, "dd if=/dev/zero of=/memory/large bs=1M count=64 && exec /bin/busybox sleep 100000"]
          readinessProbe: {exec: {command: [/bin/sh, -c, "test -s /memory/large"]}, periodSeconds: 1}
          volumeMounts: [{name: memory, mountPath: /memory}]
"#;

const BEST_EFFORT_POD: &str = r#"
apiVersion: v1
kind: Pod
metadata: {name: late, namespace: default}
spec:
  nodeName: n2
  containers: [{name: late, image: "xebec.local/busybox:1", command: [/bin/busybox, sleep, "100000"]}]
"#;

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            pod_most_over_its_request_is_evicted,
            evicted_pod_is_replaced_on_another_node,
            tainted_node_rejects_best_effort_pods,
            system_pods_are_not_evicted,
            condition_and_taint_end_with_the_pressure,
            resources::pod_over_its_storage_limit_is_evicted,
            resources::node_pins_cpus_and_rotates_logs_as_configured,
            cut_off_master::agent_leaves_a_master_that_is_cut_off,
            node_lock::locked_node_stays_out_until_it_joins_with_a_new_key,
            // Last, because the agent of `n2` ends when this test closes its watchdog.
            self_fencing::pod_of_a_cut_off_node_ends_before_its_replacement_exists
        ],
    )
}

/// Boots the demo, starts [`HOG`] on `n2`, and puts that node under memory pressure.
fn boot() -> Option<Demo> {
    let demo = Demo::up()?;
    demo.xctl(&["cordon", "n1"]).expect("the patch succeeds");
    demo.apply(HOG);
    eventually("the hog on n2", TIMEOUT, || check_hog_ready_on(&demo, "n2"));
    demo.xctl(&["uncordon", "n1"]).expect("the patch succeeds");
    simulate_memory_pressure(&demo, "n2");
    Some(demo)
}

fn pod_most_over_its_request_is_evicted(demo: &Demo) {
    let pod = wait_for_evicted_hog(demo);
    let status = &pod["status"];
    let name = text(&pod["metadata"]["name"]);
    assert_eq!((text(&status["phase"]), text(&status["reason"])), ("Failed", "Evicted"), "{status:#}");
    let message = text(&status["message"]);
    for expected in ["Threshold quantity: 1000Gi, available: ", "Container hog was using ", "request is 0, "]
    {
        assert!(message.contains(expected), "no {expected:?} in {message:?}");
    }
    let target = condition(&pod, "DisruptionTarget");
    assert_eq!((text(&target["status"]), text(&target["reason"])), ("True", "TerminationByKubelet"));
    eventually("the event", TIMEOUT, || {
        let events = demo.api().list(event::KIND, "default")?;
        let mut pod_events = items(&events).filter(|event| event["involvedObject"]["name"] == name);
        ensure!(
            pod_events.any(|event| event["reason"] == "Evicted" && event["type"] == "Warning"),
            "{events:#}"
        );
        Ok(())
    });
}

fn evicted_pod_is_replaced_on_another_node(demo: &Demo) {
    wait_for_evicted_hog(demo);
    eventually("the hog on n1", EVICTION_TIMEOUT, || check_hog_ready_on(demo, "n1"));
}

/// The pod names its node, so it bypasses the scheduler and the agent has to reject it.
fn tainted_node_rejects_best_effort_pods(demo: &Demo) {
    wait_for_pressure(demo);
    demo.apply(BEST_EFFORT_POD);
    let status = eventually("the refusal", TIMEOUT, || {
        let pod = demo.api().get(pod::KIND, "default", "late")?;
        ensure!(pod["status"]["phase"] == "Failed", "{:#}", pod["status"]);
        Ok(pod["status"].clone())
    });
    let expected = "Pod was rejected: The node had condition: [MemoryPressure]. ";
    assert_eq!((text(&status["reason"]), text(&status["message"])), ("Evicted", expected));
    demo.xctl(&["delete", "pod", "late"]).expect("the delete succeeds");
}

fn system_pods_are_not_evicted(demo: &Demo) {
    wait_for_pressure(demo);
    let pods = demo.api().list(pod::KIND, "kube-system").expect("the get succeeds");
    let on_node = items(&pods).filter(|pod| pod["spec"]["nodeName"] == "n2");
    let phases: Vec<(&str, &str)> =
        on_node.map(|pod| (text(&pod["metadata"]["name"]), text(&pod["status"]["phase"]))).collect();
    assert!(phases.iter().any(|(name, _)| name.starts_with("kube-proxy")), "{phases:?}");
    assert!(phases.iter().all(|(_, phase)| *phase == "Running"), "{phases:?}");
}

fn condition_and_taint_end_with_the_pressure(demo: &Demo) {
    wait_for_pressure(demo);
    demo.kill_component("n2");
    demo.run_up_script();
    eventually("the pressure to end", TIMEOUT, || check_pressure(demo, "False", false));
    demo.xctl(&["delete", "deployment", "hog"]).expect("the delete succeeds");
}

/// Restarts a node's agent with a memory threshold that no machine can meet.
fn simulate_memory_pressure(demo: &Demo, node: &str) {
    let configs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster-configs/three-masters");
    let original = fs::read_to_string(configs.join(format!("{node}.toml"))).expect("the file is readable");
    let starved = format!("{original}\"memory.available\" = \"1000Gi\"\n");
    assert!(original.contains("[eviction.hard]"), "the threshold must land in [eviction.hard]: {starved}");
    let config = demo.dir().join("starved.toml");
    fs::write(&config, starved).expect("the demo's directory is writable");
    demo.kill_component(node);
    demo.start_node(node, &config);
}

fn wait_for_evicted_hog(demo: &Demo) -> Value {
    eventually("the eviction", EVICTION_TIMEOUT, || {
        let found = hogs(demo)?.into_iter().find(|pod| {
            text(&pod["status"]["message"]).starts_with("The node was low on resource: memory. ")
        });
        found.context("no hog is evicted")
    })
}

fn wait_for_pressure(demo: &Demo) {
    wait_for_evicted_hog(demo);
    eventually("the pressure condition and taint", TIMEOUT, || check_pressure(demo, "True", true));
}

fn check_pressure(demo: &Demo, status: &str, is_tainted: bool) -> Result<()> {
    let node = demo.api().get(node::KIND, CLUSTER_WIDE, "n2")?;
    ensure!(condition(&node, "MemoryPressure")["status"] == status, "{:#}", node["status"]["conditions"]);
    let mut taints = node["spec"]["taints"].as_array().into_iter().flatten();
    let expected = ("node.kubernetes.io/memory-pressure", "NoSchedule");
    let found = taints.any(|taint| (text(&taint["key"]), text(&taint["effect"])) == expected);
    ensure!(found == is_tainted, "{:#}", node["spec"]);
    Ok(())
}

fn hogs(demo: &Demo) -> Result<Vec<Value>> {
    let pods = demo.api().list_labeled(pod::KIND, "default", "app=hog")?;
    Ok(items(&pods).cloned().collect())
}

fn check_hog_ready_on(demo: &Demo, node: &str) -> Result<()> {
    let hogs = hogs(demo)?;
    let found = hogs.iter().any(|pod| pod["spec"]["nodeName"] == node && is_ready(pod));
    ensure!(found, "{hogs:#?}");
    Ok(())
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
