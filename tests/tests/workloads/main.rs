//! Workloads as people know them, on a real node: how containers end and what is said of
//! it, rollouts forth and back, configuration in running pods, and secrets that stay so.

mod configuration;
mod lifecycle;
mod rollouts;
mod secrets;
mod service_account;

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use xebec_tests::demo::Demo;
use xebec_tests::objects::items;
use xebec_tests::waiting::eventually;

/// What a debug binary on a busy machine may take.
const TIMEOUT: Duration = Duration::from_secs(60);

#[test]
fn workloads_are_as_people_know_them() {
    let Some(demo) = Demo::up_single() else { return };
    lifecycle::containers_say_how_they_ended(&demo);
    lifecycle::sidecar_starts_first_and_keeps_running(&demo);
    rollouts::deployment_rolls_out_and_back(&demo);
    rollouts::paused_deployment_scales_but_does_not_roll_out(&demo);
    rollouts::daemon_set_keeps_its_revisions(&demo);
    configuration::volumes_belong_to_the_fs_group_and_follow_the_api(&demo);
    configuration::immutable_config_map_cannot_be_changed(&demo);
    secrets::values_reach_pods_and_appear_nowhere_else(&demo);
    service_account::pod_calls_the_api_with_its_own_permissions(&demo);
    demo.down();
}

/// Waits for an object to be as the test wants it.
fn wait_for_object(demo: &Demo, kind: &str, name: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(&format!("{kind} {name}"), TIMEOUT, || {
        let found = demo.xctl_json(&["get", kind, name])?;
        ensure!(predicate(&found), "{:#}", found["status"]);
        Ok(found)
    })
}

/// `REASON MESSAGE` of every event about an object.
fn events(demo: &Demo, name: &str) -> Result<Vec<String>> {
    let events = demo.xctl_json(&["get", "events"])?;
    let all = items(&events);
    let matching = all.filter(|event| event["involvedObject"]["name"] == name);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    Ok(matching.map(|event| format!("{} {}", text(&event["reason"]), text(&event["message"]))).collect())
}

fn wait_for_event(demo: &Demo, name: &str, expected: &str) {
    eventually(expected, TIMEOUT, || {
        let events = events(demo, name)?;
        ensure!(events.iter().any(|event| event == expected), "{events:#?}");
        Ok(())
    });
}

/// A shell's output in a pod's container `main`; an error where it fails.
fn exec_shell(demo: &Demo, pod: &str, command: &str) -> Result<String> {
    demo.xctl(&["exec", pod, "-c", "main", "--", "/bin/sh", "-c", command])
}
