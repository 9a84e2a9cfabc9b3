//! Decides whether a pod continues after its sandbox was lost, with its shim or with the whole host. The
//! restart policy applies to the lost containers as to any others.

use xebec_apimachinery::object::Object;
use xebec_model::{Container, RestartPolicy, container, container_status, pod};
use xebec_runtime::Sandbox;

use super::restart_policy::{effective_restart_policy, restarts_after};
use crate::container_run::{exit_code, newest_run};
use crate::pod::api_status::{find_status, is_reported_running, state_exit_code};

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
pub(crate) fn last_run(pod: &Object, lost: Option<&Sandbox>, container: &str) -> LastRun {
    if let Some((_, state)) = newest_run(lost, container) {
        return exit_code(state).map_or(LastRun::Unknown, LastRun::Exited);
    }
    let reported = find_status(pod, container).filter(|status| container_status::CONTAINER_ID.is_set(status));
    let Some(reported) = reported else { return LastRun::NeverStarted };
    if is_reported_running(reported) {
        return LastRun::Unknown;
    }
    let states = [container_status::STATE, container_status::LAST_STATE].map(|state| state.get(reported));
    states.into_iter().find_map(state_exit_code).map_or(LastRun::Unknown, LastRun::Exited)
}

/// Whether the pod gets a new sandbox. It does when a main container restarts, or when no main container has
/// started and no init container has failed permanently.
pub(crate) fn pod_continues(pod: &Object, lost: Option<&Sandbox>) -> bool {
    let last_run = |container: &Container| last_run(pod, lost, container::NAME.get(container));
    let runs_again = |container: &Container| {
        let policy = effective_restart_policy(container, pod::restart_policy(pod), false);
        match last_run(container) {
            LastRun::Exited(code) => restarts_after(container, policy, code),
            LastRun::NeverStarted | LastRun::Unknown => policy != RestartPolicy::Never,
        }
    };
    let has_failed_permanently = |container: &Container| {
        let has_failed = !matches!(last_run(container), LastRun::NeverStarted | LastRun::Exited(0));
        has_failed
            && effective_restart_policy(container, pod::restart_policy(pod), true) == RestartPolicy::Never
    };
    let mut init = pod::spec::INIT_CONTAINERS.get(pod).filter(|container| !container::is_sidecar(container));
    pod::spec::CONTAINERS.get(pod).any(runs_again)
        || pod::spec::CONTAINERS.get(pod).all(|container| last_run(container) == LastRun::NeverStarted)
            && !init.any(has_failed_permanently)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    /// A pod with an init container and a main container in these states.
    fn pod(policy: &str, init: &Value, main: &Value) -> Object {
        let reported = |name: &str, state: &Value| {
            let id = if *state == json!({"waiting": {}}) { Value::Null } else { "xebec://u/x.0".into() };
            json!({"name": name, "containerID": id, "state": state, "image": "x", "imageID": "", "ready": false,
                "restartCount": 0})
        };
        let pod = json!({
            "spec": {"restartPolicy": policy, "initContainers": [{"name": "init"}], "containers": [{"name": "main"}]},
            "status": {"initContainerStatuses": [reported("init", init)], "containerStatuses": [reported("main", main)]},
        });
        Object::from_typed(&pod)
    }

    #[test]
    fn container_policy_can_continue_the_pod() {
        let ended = json!({"terminated": {"exitCode": 1}});
        let mut pod = pod("Never", &json!({"terminated": {"exitCode": 0}}), &ended);
        assert!(!pod_continues(&pod, None));
        pod.set(&["spec", "containers"], json!([{"name": "main", "restartPolicy": "OnFailure"}]));
        assert!(pod_continues(&pod, None));
    }

    #[test]
    fn restart_policy_decides_whether_the_pod_continues() {
        let ended = |code: i32| json!({"terminated": {"exitCode": code}});
        let waits = json!({"waiting": {}});
        let runs = json!({"running": {}});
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
