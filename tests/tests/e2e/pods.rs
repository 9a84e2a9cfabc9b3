//! A pod's volumes, name resolution files, environment and probes on the demo cluster, also across
//! restarts of the agent and of a container.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use xebec_json::Value;
use xebec_model::{event, pod};
use xebec_tests::demo::Demo;
use xebec_tests::objects::{condition, items};
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(30);

const MANIFEST: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: paint, namespace: default}
data: {color: red}
---
apiVersion: v1
kind: Pod
metadata: {name: box, namespace: default, labels: {app: box}}
spec:
  terminationGracePeriodSeconds: 1
  hostAliases: [{ip: 192.0.2.7, hostnames: [db.test]}]
  dnsPolicy: None
  dnsConfig: {nameservers: [192.0.2.53], searches: [a.test]}
  volumes:
    - {name: cache, emptyDir: {medium: Memory, sizeLimit: 64Ki}}
    - {name: paint, configMap: {name: paint}}
    - name: all
      projected:
        sources:
          - serviceAccountToken: {path: token, expirationSeconds: 600}
          - downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}
          - configMap: {name: paint, items: [{key: color, path: deep/color, mode: 0400}]}
  containers:
    - name: one
      image: xebec.local/busybox:1
      command: [/bin/busybox, sleep, "100000"]
      resources: {limits: {cpu: 500m, memory: 32Mi}}
      env: [{name: MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}]
      livenessProbe: {exec: {command: [/bin/sh, -c, "test ! -e /die"]}, periodSeconds: 1, timeoutSeconds: 10}
      volumeMounts:
        - {name: cache, mountPath: /cache}
        - {name: paint, mountPath: /paint}
        - {name: paint, mountPath: /fixed, subPath: color}
        - {name: all, mountPath: /all}
    - name: two
      image: xebec.local/busybox:1
      command: [/bin/busybox, sleep, "100000"]
      resources: {limits: {cpu: 500m, memory: 32Mi}}
      volumeMounts: [{name: cache, mountPath: /cache}]
"#;

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            pod_sees_its_hosts_resolver_environment_and_token,
            volume_contents_follow_the_api,
            memory_volume_is_shared_and_bounded,
            memory_volume_survives_agent_and_container_restarts,
            startup_is_recorded_in_events,
            pod_with_volumes_can_be_deleted
        ],
    )
}

fn boot() -> Option<Demo> {
    let demo = Demo::up()?;
    demo.apply(MANIFEST);
    eventually("the pod to be ready", TIMEOUT, || check_pod_ready(&demo));
    Some(demo)
}

fn pod_sees_its_hosts_resolver_environment_and_token(demo: &Demo) {
    assert!(
        exec_shell(demo, "one", "cat /etc/hosts")
            .expect("the command succeeds")
            .ends_with("192.0.2.7\tdb.test\n")
    );
    assert_eq!(
        exec_shell(demo, "one", "cat /etc/resolv.conf").expect("the command succeeds"),
        "search a.test\nnameserver 192.0.2.53\n"
    );
    assert_eq!(exec_shell(demo, "one", "echo $MEMORY").expect("the command succeeds"), "32\n");
    assert_eq!(exec_shell(demo, "one", "cat /all/deep/color").expect("the command succeeds"), "red");
    let token = exec_shell(demo, "one", "cat /all/token").expect("the command succeeds");
    assert_eq!(token.split('.').count(), 3, "a JSON web token: {token}");
}

fn volume_contents_follow_the_api(demo: &Demo) {
    change_color_to_blue(demo);
    demo.xctl(&["label", "pod", "box", "tier=test"]).expect("the command succeeds");
    eventually("the new label", TIMEOUT, || {
        let found = exec_shell(demo, "one", "cat /all/labels")?;
        ensure!(found == "app=\"box\"\ntier=\"test\"", "{found}");
        Ok(())
    });
    assert_eq!(
        exec_shell(demo, "one", "cat /fixed").expect("the command succeeds"),
        "red",
        "a subPath mount is not updated"
    );
    assert!(exec_shell(demo, "one", "echo x > /paint/color").is_err(), "a ConfigMap volume is read-only");
}

fn memory_volume_is_shared_and_bounded(demo: &Demo) {
    exec_shell(demo, "one", "echo kept > /cache/file").expect("the command succeeds");
    assert_eq!(exec_shell(demo, "two", "cat /cache/file").expect("the command succeeds"), "kept\n");
    exec_shell(demo, "two", "dd if=/dev/zero of=/cache/large bs=1k count=128")
        .expect_err("the volume is limited to 64 KiB");
    exec_shell(demo, "two", "rm /cache/large").expect("the command succeeds");
}

fn memory_volume_survives_agent_and_container_restarts(demo: &Demo) {
    change_color_to_blue(demo);
    exec_shell(demo, "one", "echo kept > /cache/file").expect("the command succeeds");
    let pod = demo.api().get(pod::KIND, "default", "box").expect("the get succeeds");
    demo.kill_component(pod["spec"]["nodeName"].as_str().expect("the pod is scheduled"));
    demo.run_up_script();
    assert_eq!(
        restart_counts(&demo.api().get(pod::KIND, "default", "box").expect("the get succeeds")),
        [0, 0]
    );
    eventually("an exec through the new agent", TIMEOUT, || exec_shell(demo, "one", "touch /die"));
    eventually("a restart by the liveness probe", TIMEOUT, || {
        let found = restart_counts(&demo.api().get(pod::KIND, "default", "box")?);
        ensure!(found == [1, 0], "{found:?}");
        check_pod_ready(demo)
    });
    assert_eq!(
        exec_shell(demo, "one", "cat /cache/file /fixed").expect("the command succeeds"),
        "kept\nblue"
    );
    wait_for_events(demo, &["Unhealthy", "Killing"]);
}

fn startup_is_recorded_in_events(demo: &Demo) {
    wait_for_events(demo, &["Scheduled", "Pulled", "Created", "Started"]);
}

fn pod_with_volumes_can_be_deleted(demo: &Demo) {
    demo.xctl(&["delete", "pod", "box"]).expect("the delete succeeds");
}

fn wait_for_events(demo: &Demo, expected_reasons: &[&str]) {
    eventually("the events", TIMEOUT, || {
        let events = demo.api().list(event::KIND, "default")?;
        let reasons: Vec<&str> = items(&events)
            .filter(|event| event["involvedObject"]["name"] == "box")
            .filter_map(|event| event["reason"].as_str())
            .collect();
        for expected in expected_reasons {
            ensure!(reasons.contains(expected), "no {expected} in {reasons:?}");
        }
        Ok(())
    });
}

/// Sets the ConfigMap's color to blue and waits until the pod's volumes show it.
fn change_color_to_blue(demo: &Demo) {
    demo.apply(&MANIFEST.split("---").next().expect("the ConfigMap comes first").replace("red", "blue"));
    eventually("the new color", TIMEOUT, || {
        let found = exec_shell(demo, "one", "cat /paint/color /all/deep/color")?;
        ensure!(found == "blueblue", "{found}");
        Ok(())
    });
}

/// Runs a shell command in a container of the pod and returns its stdout.
fn exec_shell(demo: &Demo, container: &str, command: &str) -> Result<String> {
    demo.xctl(&["exec", "box", "-c", container, "--", "/bin/sh", "-c", command])
}

fn check_pod_ready(demo: &Demo) -> Result<()> {
    let pod = demo.api().get(pod::KIND, "default", "box")?;
    ensure!(condition(&pod, "Ready")["status"] == "True", "{:#}", pod["status"]);
    Ok(())
}

fn restart_counts(pod: &Value) -> Vec<u64> {
    let statuses = pod["status"]["containerStatuses"].as_array().into_iter().flatten();
    statuses.filter_map(|status| status["restartCount"].as_u64()).collect()
}
