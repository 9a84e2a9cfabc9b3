//! Workloads on a single-node cluster: the container lifecycle, rollouts, configuration, Secrets and
//! ServiceAccounts.

mod autoscaling;
mod configuration;
mod csi;
mod devices;
mod jobs;
mod lifecycle;
mod local_disks;
mod preemption;
mod rollouts;
mod secrets;
mod service_account;
mod sole_writers;
mod stateful_sets;
mod volumes;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use xebec_json::Value;
use xebec_model::{BuiltInKind, event};
use xebec_tests::demo::Demo;
use xebec_tests::objects::items;
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

/// Long enough for a debug binary on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            lifecycle::container_over_its_memory_limit_is_oom_killed,
            lifecycle::termination_message_falls_back_to_the_log,
            lifecycle::finished_pod_keeps_only_its_status_and_log,
            lifecycle::pod_fails_after_its_active_deadline,
            lifecycle::missing_command_is_a_start_error,
            lifecycle::crashing_container_backs_off,
            lifecycle::failed_pods_can_be_deleted,
            lifecycle::sidecar_starts_first_and_keeps_running,
            preemption::urgent_pod_takes_an_extended_resource,
            devices::pod_gets_a_device_as_an_extended_resource_until_it_is_tainted,
            jobs::indexed_job_completes_and_expires,
            jobs::scheduled_job_sees_the_exit_code_of_its_deleted_pod,
            rollouts::deployment_rolls_out_and_back,
            rollouts::stalled_rollout_exceeds_its_deadline_and_stays_available,
            rollouts::paused_deployment_scales_but_does_not_roll_out,
            sole_writers::one_pod_at_a_time_writes_the_claim_of_a_deployment,
            rollouts::daemon_set_keeps_its_revisions,
            autoscaling::deployment_follows_its_load,
            stateful_sets::pods_keep_their_dns_names_through_restart_undo_and_scaling,
            configuration::volumes_belong_to_the_fs_group_and_follow_the_api,
            configuration::immutable_config_map_cannot_be_changed,
            secrets::values_reach_pods_and_appear_nowhere_else,
            service_account::pod_calls_the_api_with_its_own_permissions,
            csi::driver_without_sidecars_provisions_attaches_expands_and_deletes,
            local_disks::raw_device_grows_under_its_pod_within_the_room_of_the_node,
            local_disks::volumes_of_earlier_and_later_pods_are_where_the_kubelet_has_them,
            local_disks::disk_ends_at_its_size_and_is_formatted_only_once,
            volumes::stateful_set_says_why_its_claim_is_pending,
            volumes::undo_brings_a_database_back_with_its_rows,
            volumes::database_keeps_its_data_until_its_claim_is_deleted
        ],
    )
}

fn boot() -> Option<Demo> {
    Demo::up_single().inspect(|demo| demo.apply(lifecycle::FAILING_PODS))
}

/// Waits until an object satisfies `predicate` and returns it.
fn wait_for_object(demo: &Demo, kind: BuiltInKind, name: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(&format!("{} {name}", kind.name), TIMEOUT, || {
        let found = demo.api().get(kind, "default", name)?;
        ensure!(predicate(&found), "{:#}", found["status"]);
        Ok(found)
    })
}

/// `REASON MESSAGE` of every event about an object.
fn events(demo: &Demo, name: &str) -> Result<Vec<String>> {
    let events = demo.api().list(event::KIND, "default")?;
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

/// Runs a shell command in a pod's container `main` and returns its stdout.
fn exec_shell(demo: &Demo, pod: &str, command: &str) -> Result<String> {
    demo.xctl(&["exec", pod, "-c", "main", "--", "/bin/sh", "-c", command])
}

fn xctl(demo: &Demo, line: &str) -> String {
    demo.xctl(&line.split(' ').collect::<Vec<_>>()).expect("the command succeeds")
}

/// Waits until `xctl why` says these words, wherever it breaks its lines.
fn wait_for_explanation(demo: &Demo, subject: &str, expected: &str) {
    eventually(expected, TIMEOUT, || {
        let why = String::from_utf8(demo.xctl_output(&["why", subject])?.stdout)?;
        ensure!(Vec::from_iter(why.split_whitespace()).join(" ").contains(expected), "{why}");
        Ok(())
    });
}
