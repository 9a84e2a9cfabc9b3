//! The container lifecycle: how each kind of termination is reported, and sidecars.

use anyhow::ensure;
use xebec_json::{Value, json};
use xebec_model::pod;
use xebec_tests::demo::Demo;
use xebec_tests::objects::is_ready;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, exec_shell, wait_for_event, wait_for_object};

/// Pods that fail, each in a different way. They are applied at boot, so that their delays overlap.
pub(crate) const FAILING_PODS: &str = r#"
apiVersion: v1
kind: Pod
metadata: {name: greedy}
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [/bin/sh, -c, "x=x; while true; do x=$x$x; done"]
      resources: {limits: {memory: 16Mi}}
---
apiVersion: v1
kind: Pod
metadata: {name: crash}
spec:
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [/bin/sh, -c, "echo no database > /dev/termination-log; exit 3"]
---
apiVersion: v1
kind: Pod
metadata: {name: talker}
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [/bin/sh, -c, "echo the last line; exit 4"]
      terminationMessagePolicy: FallbackToLogsOnError
---
apiVersion: v1
kind: Pod
metadata: {name: late}
spec:
  activeDeadlineSeconds: 2
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: "xebec.local/busybox:1", command: [/bin/busybox, sleep, "1000"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: lost}
spec:
  containers: [{name: main, image: "xebec.local/busybox:1", command: [/bin/no-such-thing]}]
"#;

fn container_status(pod: &Value) -> &Value {
    &pod["status"]["containerStatuses"][0]
}

pub(crate) fn container_over_its_memory_limit_is_oom_killed(demo: &Demo) {
    let greedy = wait_for_object(demo, pod::KIND, "greedy", |pod| pod["status"]["phase"] == "Failed");
    let terminated = &container_status(&greedy)["state"]["terminated"];
    assert_eq!((&terminated["reason"], &terminated["exitCode"]), (&json!("OOMKilled"), &json!(137)));
    assert!(demo.xctl(&["get", "pod", "greedy"]).expect("the get succeeds").contains(" OOMKilled "));
}

pub(crate) fn termination_message_falls_back_to_the_log(demo: &Demo) {
    let talker = wait_for_object(demo, pod::KIND, "talker", |pod| pod["status"]["phase"] == "Failed");
    let terminated = &container_status(&talker)["state"]["terminated"];
    assert_eq!(
        (&terminated["reason"], &terminated["exitCode"], &terminated["message"]),
        (&json!("Error"), &json!(4), &json!("the last line\n"))
    );
}

pub(crate) fn pod_fails_after_its_active_deadline(demo: &Demo) {
    let late = wait_for_object(demo, pod::KIND, "late", |pod| pod["status"]["phase"] == "Failed");
    assert_eq!(late["status"]["reason"], "DeadlineExceeded");
    wait_for_event(
        demo,
        "late",
        "DeadlineExceeded Pod was active on the node longer than the specified deadline",
    );
}

pub(crate) fn missing_command_is_a_start_error(demo: &Demo) {
    let lost = wait_for_object(demo, pod::KIND, "lost", |pod| {
        container_status(pod)["lastState"]["terminated"].is_object()
    });
    assert_eq!(container_status(&lost)["lastState"]["terminated"]["reason"], "StartError");
}

pub(crate) fn failed_pods_can_be_deleted(demo: &Demo) {
    demo.xctl(&["delete", "pod", "greedy", "talker", "late", "lost", "crash"]).expect("the delete succeeds");
}

/// The pod's shim, address and volumes are released.
pub(crate) fn finished_pod_keeps_only_its_status_and_log(demo: &Demo) {
    let pod = wait_for_object(demo, pod::KIND, "talker", |pod| pod["status"]["phase"] == "Failed");
    let uid = pod["metadata"]["uid"].as_str().expect("the object has a UID");
    let data = demo.dir().join("single/data/node");
    eventually("the pod's resources to be released", TIMEOUT, || {
        let entries = std::fs::read_dir(data.join("run").join(uid))?.flatten();
        let mut remaining: Vec<_> = entries.map(|entry| entry.file_name()).collect();
        remaining.sort();
        ensure!(remaining == ["config.json", "ready", "state.json"], "{remaining:?}");
        let addresses = std::fs::read_to_string(data.join("addresses.json"))?;
        ensure!(!addresses.contains(uid), "{addresses}");
        ensure!(!data.join("volumes").join(uid).exists(), "the volumes still exist");
        Ok(())
    });
    assert_eq!(demo.xctl(&["logs", "talker"]).expect("the log is still readable"), "the last line\n");
    let status = wait_for_object(demo, pod::KIND, "talker", |_| true)["status"].clone();
    assert_eq!((&status["phase"], &status["podIP"]), (&json!("Failed"), &pod["status"]["podIP"]));
}

pub(crate) fn crashing_container_backs_off(demo: &Demo) {
    let crash = wait_for_object(demo, pod::KIND, "crash", |pod| {
        container_status(pod)["state"]["waiting"]["reason"] == "CrashLoopBackOff"
    });
    let status = container_status(&crash);
    let name = format!("crash_default({})", crash["metadata"]["uid"].as_str().expect("the object has a UID"));
    let message = status["state"]["waiting"]["message"].as_str().expect("the state has a message");
    assert!(
        message.starts_with("back-off ")
            && message.ends_with(&format!("s restarting failed container=main pod={}", name)),
        "{message}"
    );
    let last = &status["lastState"]["terminated"];
    assert_eq!(
        (&last["reason"], &last["exitCode"], &last["message"]),
        (&json!("Error"), &json!(3), &json!("no database\n"))
    );
    assert_eq!(crash["status"]["phase"], "Running");
    assert!(demo.xctl(&["get", "pod", "crash"]).expect("the get succeeds").contains(" CrashLoopBackOff "));
    wait_for_event(
        demo,
        "crash",
        &format!("BackOff Back-off restarting failed container main in pod {name}"),
    );
}

const SIDECARS: &str = r#"
apiVersion: v1
kind: Pod
metadata: {name: served}
spec:
  terminationGracePeriodSeconds: 2
  volumes: [{name: shared, emptyDir: {}}]
  initContainers:
    - name: helper
      image: xebec.local/busybox:1
      restartPolicy: Always
      command: [/bin/sh, -c, "echo helper >> /shared/order; sleep 0.2; touch /shared/up; exec sleep 1000"]
      startupProbe: {exec: {command: [/bin/sh, -c, "test -e /shared/up"]}, periodSeconds: 1, failureThreshold: 60, timeoutSeconds: 10}
      volumeMounts: [{name: shared, mountPath: /shared}]
    - name: once
      image: xebec.local/busybox:1
      command: [/bin/sh, -c, "test -e /shared/up && echo once >> /shared/order"]
      volumeMounts: [{name: shared, mountPath: /shared}]
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [/bin/sh, -c, "echo main >> /shared/order; exec sleep 1000"]
      volumeMounts: [{name: shared, mountPath: /shared}]
"#;

pub(crate) fn sidecar_starts_first_and_keeps_running(demo: &Demo) {
    demo.apply(SIDECARS);
    let pod = wait_for_object(demo, pod::KIND, "served", is_ready);
    let init = &pod["status"]["initContainerStatuses"];
    assert_eq!((&init[0]["started"], &init[0]["ready"]), (&json!(true), &json!(true)));
    assert_eq!(init[1]["state"]["terminated"]["reason"], "Completed");
    assert_eq!(
        exec_shell(demo, "served", "cat /shared/order").expect("the command succeeds"),
        "helper\nonce\nmain\n"
    );
    assert!(demo.xctl(&["get", "pod", "served"]).expect("the get succeeds").contains(" 2/2 "));
    demo.xctl(&["delete", "pod", "served"]).expect("the delete succeeds");
    eventually("the pod to be deleted", TIMEOUT, || {
        ensure!(!demo.xctl(&["get", "pods"])?.contains("served"), "the pod still exists");
        Ok(())
    });
}
