//! Decides whether a pod continues after its sandbox was lost, with its shim or with the whole host. The
//! restart policy applies to the lost containers as to any others.

use k8s_openapi::api::core::v1::{Container, Pod};
use xebec_runtime::Sandbox;

use super::restart_policy::{effective_restart_policy, restarts_after};
use crate::pod::api_status::{container_statuses, is_reported_running};
use crate::pod::container_run::{exit_code, newest_run};
use crate::pod::model::{is_sidecar, pod_restart_policy};

/// How a container's last run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LastRun {
    /// The container has never run.
    NeverStarted,
    /// It exited with this code.
    Exited(i32),
    /// It ran, and its exit code is unknown.
    Unknown,
}

/// Reads the last run from the lost sandbox, or else from the status in the API.
pub(crate) fn last_run(pod: &Pod, lost: Option<&Sandbox>, container: &str) -> LastRun {
    if let Some((_, state)) = newest_run(lost, container) {
        return exit_code(state).map_or(LastRun::Unknown, LastRun::Exited);
    }
    let reported =
        container_statuses(pod).find(|status| status.name == container && status.container_id.is_some());
    let Some(reported) = reported else { return LastRun::NeverStarted };
    if is_reported_running(reported) {
        return LastRun::Unknown;
    }
    let ended = [&reported.state, &reported.last_state]
        .into_iter()
        .flatten()
        .find_map(|state| state.terminated.as_ref());
    ended.map_or(LastRun::Unknown, |ended| LastRun::Exited(ended.exit_code))
}

/// Whether the pod gets a new sandbox. It does when a main container restarts, or when no main container has
/// started and no init container has failed permanently.
pub(crate) fn pod_continues(pod: &Pod, lost: Option<&Sandbox>) -> bool {
    let Some(spec) = &pod.spec else { return true };
    let last_run = |container: &Container| last_run(pod, lost, &container.name);
    let runs_again = |container: &Container| {
        let policy = effective_restart_policy(container, pod_restart_policy(pod), false);
        match last_run(container) {
            LastRun::Exited(code) => restarts_after(container, policy, code),
            LastRun::NeverStarted | LastRun::Unknown => policy != "Never",
        }
    };
    let has_failed_permanently = |container: &Container| {
        let has_failed = !matches!(last_run(container), LastRun::NeverStarted | LastRun::Exited(0));
        has_failed && effective_restart_policy(container, pod_restart_policy(pod), true) == "Never"
    };
    let mut init = spec.init_containers.iter().flatten().filter(|container| !is_sidecar(container));
    spec.containers.iter().any(runs_again)
        || spec.containers.iter().all(|container| last_run(container) == LastRun::NeverStarted)
            && !init.any(has_failed_permanently)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::{Value, json};

    use super::*;

    /// A pod with an init container and a main container in these states.
    fn pod(policy: &str, init: &Value, main: &Value) -> Pod {
        let reported = |name: &str, state: &Value| {
            let id = if *state == json!({"waiting": {}}) { Value::Null } else { "xebec://u/x.0".into() };
            json!({"name": name, "containerID": id, "state": state, "image": "x", "imageID": "", "ready": false,
                "restartCount": 0})
        };
        let pod = json!({
            "spec": {"restartPolicy": policy, "initContainers": [{"name": "init"}], "containers": [{"name": "main"}]},
            "status": {"initContainerStatuses": [reported("init", init)], "containerStatuses": [reported("main", main)]},
        });
        serde_json::from_value(pod).expect("a pod")
    }

    #[test]
    fn container_policy_can_continue_the_pod() {
        let ended = json!({"terminated": {"exitCode": 1}});
        let mut pod = pod("Never", &json!({"terminated": {"exitCode": 0}}), &ended);
        assert!(!pod_continues(&pod, None));
        pod.spec.as_mut().expect("a spec").containers[0].restart_policy = Some("OnFailure".into());
        assert!(pod_continues(&pod, None));
    }

    #[test]
    fn restart_policy_decides_whether_the_pod_continues() {
        let ended = |code: i32| json!({"terminated": {"exitCode": code}});
        let (waits, runs) = (json!({"waiting": {}}), json!({"running": {}}));
        let cases = [
            ("nothing has started", &waits, &waits),
            ("init runs", &runs, &waits),
            ("init failed", &ended(1), &waits),
            ("init succeeded", &ended(0), &waits),
            ("main runs", &ended(0), &runs),
            ("main failed", &ended(0), &ended(1)),
            ("main succeeded", &ended(0), &ended(0)),
        ];
        let mut reported = String::new();
        for (case, init, main) in cases {
            let continues = |policy| pod_continues(&pod(policy, init, main), None);
            let all = ["Always", "OnFailure", "Never"].map(continues);
            reported.push_str(&format!("{case}: {all:?}\n"));
        }
        expect![[r#"
            nothing has started: [true, true, true]
            init runs: [true, true, false]
            init failed: [true, true, false]
            init succeeded: [true, true, true]
            main runs: [true, true, false]
            main failed: [true, true, false]
            main succeeded: [true, false, false]
        "#]]
        .assert_eq(&reported);
    }
}
