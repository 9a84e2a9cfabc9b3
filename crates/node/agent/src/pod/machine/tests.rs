//! Tests of single decisions of the pod state machine.

mod outdated_shims;

use std::collections::BTreeMap;

use xebec_json::json;
use xebec_runtime::{ContainerPhase, ContainerState};

use super::backoff::backoff;
use super::history::{FailedStart, PendingStop, PodFailure, PreStopState};
use super::plan::SideEffect;
use super::review::PodFacts;
use super::start_failure::StartFailure;
use super::*;
use crate::container_run::{is_outdated, run_id};
use crate::node::drain_order::{DrainOrder, DrainStage};
use crate::node::pressure::PressureKind;

fn pod(policy: &str) -> Object {
    Object::from_typed(&json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"},
        "spec": {"restartPolicy": policy, "containers": [{"name": "web", "image": "x"}]},
    }))
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).expect("a time")
}

fn sandbox(runs: &[(u32, ContainerPhase)]) -> Sandbox {
    let containers = runs.iter().map(|(attempt, phase)| ContainerState {
        id: run_id("web", *attempt),
        image: "x".into(),
        image_id: String::new(),
        pid: 1,
        started_at: at(100),
        phase: phase.clone(),
    });
    Sandbox {
        pod_uid: "u".into(),
        namespace: "default".into(),
        name: "a".into(),
        ips: vec![],
        pid: 1,
        alive: true,
        stopped: false,
        has_outdated_shim: false,
        selinux_level: None,
        containers: containers.collect(),
    }
}

fn exited(code: i32, second: i64) -> ContainerPhase {
    ContainerPhase::Exited { code, signal: None, finished_at: at(second), oom_killed: false }
}

fn start(attempt: u32) -> Vec<PodStep> {
    vec![PodStep::Start { container: "web".into(), attempt }]
}

#[test]
fn pod_starts_sandbox_then_container() {
    let history = PodHistory::default();
    assert_eq!(plan_pod(Some(&pod("Always")), None, &history, at(0)).steps, [PodStep::RunSandbox]);
    assert_eq!(plan_pod(Some(&pod("Always")), Some(&sandbox(&[])), &history, at(0)).steps, start(0));
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    assert_eq!(plan_pod(Some(&pod("Always")), Some(&up), &history, at(0)), PodPlan::default());
}

#[test]
fn later_containers_wait_for_post_start() {
    let hook = json!({"postStart": {"sleep": {"seconds": 9}}});
    let pod = Object::from_typed(&json!({"spec": {"restartPolicy": "Always", "containers": [
        {"name": "web", "image": "x", "lifecycle": hook}, {"name": "next", "image": "x"},
    ]}}));
    let steps =
        |sandbox: &Sandbox, history: &PodHistory| plan_pod(Some(&pod), Some(sandbox), history, at(110)).steps;
    let mut history = PodHistory::default();
    assert_eq!(steps(&sandbox(&[]), &history), start(0), "the second container waits");
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    history.post_start_pending.insert(run_id("web", 0));
    assert_eq!(steps(&up, &history), []);
    history.post_start_pending.clear();
    assert_eq!(steps(&up, &history), [PodStep::Start { container: "next".into(), attempt: 0 }]);
}

#[test]
fn restarts_follow_the_policy_and_the_backoff() {
    let steps = |policy, runs: &[_], now| {
        let sandbox = sandbox(runs);
        let mut history = PodHistory::default();
        history.count_exits(Some(&sandbox));
        plan_pod(Some(&pod(policy)), Some(&sandbox), &history, at(now))
    };
    assert_eq!(steps("Always", &[(0, exited(0, 110))], 110).steps, start(1));
    assert_eq!(steps("OnFailure", &[(0, exited(0, 110))], 110), PodPlan::default());
    assert_eq!(steps("Never", &[(0, exited(1, 110))], 110), PodPlan::default());
    let two = [(0, exited(1, 105)), (1, exited(1, 110))];
    let early = steps("Always", &two, 115);
    assert_eq!(early, PodPlan { steps: vec![], wake_at: Some(at(120)) });
    assert_eq!(steps("Always", &two, 120).steps, start(2));
    let long_run = [(2, exited(1, 110)), (3, exited(1, 800))];
    assert_eq!(steps("Always", &long_run, 800).steps, start(4), "it ran for ten minutes");
    assert_eq!((backoff(2).as_secs(), backoff(5).as_secs(), backoff(50).as_secs()), (20, 160, 300));
}

#[test]
fn exit_code_rules_restart_a_container() {
    let mut pod = pod("Never");
    let container = pod::spec::CONTAINERS.items_mut(&mut pod).next().expect("a container");
    container::RESTART_POLICY.set(container, RestartPolicy::Never);
    let rules = json!([{"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]);
    container::RESTART_POLICY_RULES.set(container, rules);
    let steps = |code| {
        plan_pod(Some(&pod), Some(&sandbox(&[(0, exited(code, 110))])), &PodHistory::default(), at(110)).steps
    };
    assert_eq!(steps(42), start(1));
    assert_eq!(steps(1), []);
}

#[test]
fn long_run_resets_the_backoff() {
    let mut history = PodHistory::default();
    let mut backoff_after = |attempt, end| {
        history.count_exits(Some(&sandbox(&[(attempt, exited(1, end))])));
        history.count_exits(Some(&sandbox(&[(attempt, exited(1, end))])));
        history.backoff_count("web")
    };
    // Each run starts at second 100: the fourth one lasts ten minutes.
    let ends = [110, 110, 110, 700, 110, 110, 110];
    let pauses: Vec<u32> = (0..).zip(ends).map(|(attempt, end)| backoff_after(attempt, end)).collect();
    assert_eq!(pauses, [0, 1, 2, 0, 1, 2, 3], "a long run resets the count");
    assert_eq!(history.backoff_count("other"), 0);
    history.replaced.insert(run_id("web", 7));
    history.count_exits(Some(&sandbox(&[(7, exited(143, 110)), (8, exited(1, 110))])));
    assert_eq!(history.backoff_count("web"), 0, "a new image resets the count");
}

#[test]
fn replaced_run_restarts_at_once_with_any_policy() {
    let down = sandbox(&[(0, exited(143, 110))]);
    for policy in ["Always", "OnFailure", "Never"] {
        let mut history = PodHistory { replaced: [run_id("web", 0)].into(), ..PodHistory::default() };
        history.count_exits(Some(&down));
        assert_eq!(plan_pod(Some(&pod(policy)), Some(&down), &history, at(110)).steps, start(1), "{policy}");
    }
}

#[test]
fn run_with_another_image_is_outdated() {
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    let mut web = Container::from(json!({"name": "web", "image": "x"}));
    assert!(!is_outdated(&web, &up.containers[0]));
    container::IMAGE.set(&mut web, "y");
    assert!(is_outdated(&web, &up.containers[0]));
    assert!(!is_outdated(&web, &sandbox(&[(0, exited(0, 110))]).containers[0]));
}

#[test]
fn deletion_sends_sigterm_first() {
    let mut deleted = pod("Always");
    deleted.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:00Z");
    deleted.set(&["metadata", "deletionGracePeriodSeconds"], 20);
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    let mut history = PodHistory::default();
    let id = run_id("web", 0);
    let first = plan_pod(Some(&deleted), Some(&up), &history, at(200));
    assert_eq!(first, PodPlan { steps: vec![PodStep::Terminate { id: id.clone() }], wake_at: Some(at(220)) });
    history.terminating_since = Some(at(200));
    history.sigterm_requested.insert(id.clone());
    assert_eq!(plan_pod(Some(&deleted), Some(&up), &history, at(210)).steps, []);
    assert_eq!(plan_pod(Some(&deleted), Some(&up), &history, at(220)).steps, [PodStep::Kill { id }]);
    let down = sandbox(&[(0, exited(0, 205))]);
    assert_eq!(
        plan_pod(Some(&deleted), Some(&down), &history, at(206)).steps,
        [PodStep::RemoveSandbox, PodStep::Forget]
    );
    assert_eq!(plan_pod(None, None, &history, at(0)).steps, [PodStep::Forget]);
}

#[test]
fn run_gets_sigterm_after_pre_stop_used_up_the_grace_period() {
    let id = run_id("web", 0);
    let mut deleted = pod("Always");
    deleted.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:00Z");
    deleted.set(&["metadata", "deletionGracePeriodSeconds"], 20);
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    let steps = |pod: Option<&Object>, pre_stop, now| {
        let pre_stops = BTreeMap::from([(id.clone(), pre_stop)]);
        let history = PodHistory {
            terminating_since: Some(at(200)),
            sigterm_requested: [id.clone()].into(),
            pre_stops,
            ..PodHistory::default()
        };
        plan_pod(pod, Some(&up), &history, at(now)).steps
    };
    let skip_pre_stop = PodStep::SkipPreStop { id: id.clone() };
    let kill = PodStep::Kill { id: id.clone() };
    assert_eq!(steps(Some(&deleted), PreStopState::Running, 219), []);
    assert_eq!(steps(Some(&deleted), PreStopState::Running, 220), [skip_pre_stop]);
    assert_eq!(steps(Some(&deleted), PreStopState::SigtermSent(at(220)), 221), []);
    assert_eq!(steps(Some(&deleted), PreStopState::SigtermSent(at(220)), 222), std::slice::from_ref(&kill));
    assert_eq!(steps(Some(&deleted), PreStopState::SigtermSent(at(210)), 220), std::slice::from_ref(&kill));
    assert_eq!(steps(None, PreStopState::Running, 220), [kill], "forced deletion");
}

#[test]
fn failed_start_is_retried_after_a_pause() {
    let failed = |cause, failure_count| {
        let message = String::new();
        let start = FailedStart { attempt: 0, at: at(100), cause, message, failure_count };
        PodHistory { failed_starts: BTreeMap::from([("web".into(), start)]), ..PodHistory::default() }
    };
    let steps = |policy, history: &PodHistory, now| {
        plan_pod(Some(&pod(policy)), Some(&sandbox(&[])), history, at(now))
    };
    let wait = |second| PodPlan { steps: vec![], wake_at: Some(at(second)) };
    let absent = failed(StartFailure::InvalidConfig, 7);
    assert_eq!(steps("Never", &absent, 104), wait(105));
    assert_eq!(steps("Never", &absent, 105).steps, start(0), "it is the same run");
    let broken = failed(StartFailure::CannotExecute { exit_code: 127 }, 2);
    assert_eq!(steps("Always", &broken, 119), wait(120));
    assert_eq!(steps("OnFailure", &broken, 120).steps, start(1), "it counts as a run");
    assert_eq!(steps("Never", &broken, 999), PodPlan::default());
}

#[test]
fn failed_run_gets_sigterm_first() {
    let id = run_id("web", 0);
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    let steps = |grace_seconds, stop_request: Option<i64>, now| {
        let pending_stop = PendingStop { grace_seconds, requested_at: stop_request.map(at) };
        let history = PodHistory {
            pending_stops: BTreeMap::from([(id.clone(), pending_stop)]),
            ..PodHistory::default()
        };
        plan_pod(Some(&pod("Always")), Some(&up), &history, at(now))
    };
    assert_eq!(steps(None, None, 200).steps, [PodStep::Terminate { id: id.clone() }]);
    assert_eq!(steps(None, Some(200), 229).wake_at, Some(at(230)), "the pod's own grace");
    assert_eq!(steps(Some(5), Some(200), 205).steps, [PodStep::Kill { id: id.clone() }]);
    assert_eq!(steps(Some(0), None, 200).steps, [PodStep::Kill { id: id.clone() }]);
}

#[test]
fn nothing_starts_in_a_final_phase() {
    let mut done = pod("Always");
    done.set(&["status"], json!({"phase": "Failed"}));
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    let id = run_id("web", 0);
    let history = PodHistory::default();
    assert_eq!(plan_pod(Some(&done), None, &history, at(0)), PodPlan::default());
    assert_eq!(plan_pod(Some(&done), Some(&up), &history, at(0)).steps, [PodStep::Terminate { id }]);
}

#[test]
fn sandbox_stops_after_the_final_status_is_stored() {
    let steps =
        |pod: &Object, sandbox: &Sandbox| plan_pod(Some(pod), Some(sandbox), &PodHistory::default(), at(9));
    let stop = PodPlan { steps: vec![PodStep::StopSandbox], wake_at: None };
    let mut down = sandbox(&[(0, exited(1, 5))]);
    let mut done = pod("Never");
    assert_eq!(
        steps(&done, &down),
        PodPlan::default(),
        "the final status is not stored: a restarted agent would run the pod again"
    );
    let mut with_status = |status: xebec_json::Value| {
        let status = json!({"phase": "Failed", "containerStatuses": [status]});
        done.set(&["status"], status);
        done.clone()
    };
    let reported = |state| json!({"name": "web", "restartCount": 0, "image": "x", "imageID": "", "ready": false, "state": state});
    let running = with_status(reported(json!({"running": {"startedAt": "1970-01-01T00:01:40Z"}})));
    assert_eq!(steps(&running, &down), PodPlan::default(), "the exit code is not stored yet");
    let ended = with_status(reported(json!({"terminated": {"exitCode": 1}})));
    assert_eq!(steps(&ended, &down), stop);
    down.alive = false;
    assert_eq!(steps(&ended, &down), stop, "a lost sandbox is stopped too");
    down.stopped = true;
    assert_eq!(steps(&ended, &down), PodPlan::default());
    let mut deleted = ended;
    deleted.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:00Z");
    assert_eq!(steps(&deleted, &down).steps, [PodStep::RemoveSandbox, PodStep::Forget]);
}

#[test]
fn pod_that_the_node_failed_only_stops() {
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    let mut history = PodHistory { failure: Some(evicted()), ..PodHistory::default() };
    let id = run_id("web", 0);
    let stop_request = plan_pod(Some(&pod("Always")), Some(&up), &history, at(100));
    assert_eq!(
        stop_request,
        PodPlan { steps: vec![PodStep::Terminate { id: id.clone() }], wake_at: Some(at(101)) }
    );
    history.terminating_since = Some(at(100));
    history.sigterm_requested.insert(id.clone());
    assert_eq!(plan_pod(Some(&pod("Always")), Some(&up), &history, at(101)).steps, [PodStep::Kill { id }]);
    let down = sandbox(&[(0, exited(143, 101))]);
    assert_eq!(plan_pod(Some(&pod("Always")), Some(&down), &history, at(101)), PodPlan::default());
    assert_eq!(
        plan_pod(Some(&pod("Always")), None, &history, at(101)),
        PodPlan::default(),
        "a failed pod gets no sandbox"
    );
}

fn evicted() -> PodFailure {
    PodFailure { reason: "Evicted", message: String::new(), grace_seconds: Some(1), is_disruption: true }
}

#[test]
fn eviction_shortens_the_grace_period_of_a_deletion() {
    let mut deleted = pod("Always");
    deleted.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:00Z");
    deleted.set(&["metadata", "deletionGracePeriodSeconds"], 300);
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    let id = run_id("web", 0);
    let mut history = PodHistory {
        terminating_since: Some(at(200)),
        sigterm_requested: [id.clone()].into(),
        ..PodHistory::default()
    };
    let waits = plan_pod(Some(&deleted), Some(&up), &history, at(210));
    assert_eq!(waits, PodPlan { steps: vec![], wake_at: Some(at(500)) });
    history.failure = Some(evicted());
    assert_eq!(
        plan_pod(Some(&deleted), Some(&up), &history, at(210)).steps,
        [PodStep::Kill { id: id.clone() }]
    );
    deleted.set(&["metadata", "deletionGracePeriodSeconds"], 0);
    history = PodHistory { failure: Some(evicted()), ..PodHistory::default() };
    assert_eq!(
        plan_pod(Some(&deleted), Some(&up), &history, at(210)).steps,
        [PodStep::Kill { id }],
        "an eviction never extends the grace period"
    );
}

#[test]
fn plan_wakes_up_at_the_active_deadline() {
    let mut limited = pod("Always");
    limited.set(&["spec", "activeDeadlineSeconds"], 60);
    limited.set(&["status"], json!({"startTime": "1970-01-01T00:01:40Z"}));
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    assert_eq!(plan_pod(Some(&limited), Some(&up), &PodHistory::default(), at(110)).wake_at, Some(at(160)));
    assert_eq!(active_deadline(&limited), Some(at(160)));
}

#[test]
fn new_sandbox_continues_the_restart_count() {
    let mut reported = pod("Always");
    let status = json!({"containerStatuses": [{"name": "web", "restartCount": 4, "containerID": "xebec://u/web.4",
        "image": "x", "imageID": "", "ready": true}]});
    reported.set(&["status"], status);
    assert_eq!(plan_pod(Some(&reported), Some(&sandbox(&[])), &PodHistory::default(), at(0)).steps, start(5));
}

fn facts<'a>(pod: &'a Object, sandbox: Option<&'a Sandbox>) -> PodFacts<'a> {
    PodFacts {
        pod: Some(pod),
        stored: None,
        sandbox,
        now: at(200),
        node_address: [192, 0, 2, 1].into(),
        pressure: Default::default(),
        lacks_lists: false,
        drain_order: None,
        has_permit: true,
        expects_successor: false,
    }
}

/// The effects of both halves of a review, one a line.
fn review(history: &mut PodHistory, facts: &PodFacts<'_>) -> Vec<String> {
    let effects = history.review_runs(facts).into_iter().chain(history.review_pod(facts));
    let describe = |effect| match effect {
        SideEffect::Normal(_, reason, message) | SideEffect::Warning(_, reason, message) => {
            format!("{reason}: {message}")
        }
        SideEffect::StartProbes { run, .. } => format!("probe {run}"),
        SideEffect::ReadMessage(run) => format!("read {}", run.id),
        SideEffect::RemoveVolumes => "remove volumes".to_owned(),
    };
    effects.map(describe).collect()
}

fn pod_with_new_image(policy: &str) -> Object {
    let mut pod = pod(policy);
    pod.set(&["spec", "containers"], json!([{"name": "web", "image": "new"}]));
    pod
}

#[test]
fn run_is_replaced_for_its_first_cause() {
    let mut pod = pod_with_new_image("Always");
    pod.set(&["spec", "hostNetwork"], json!(true));
    pod.set(&["status"], json!({"podIP": "192.0.2.2"}));
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    assert_eq!(
        review(&mut PodHistory::default(), &facts(&pod, Some(&up))),
        ["Killing: Container web uses the node's previous address, will be restarted", "probe web.0"]
    );
}

#[test]
fn last_exit_of_a_canceled_drain_fails_the_pod() {
    let pod = pod("OnFailure");
    let mut history = PodHistory::default();
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    let down = sandbox(&[(0, exited(0, 110))]);
    let drain_order = Some(DrainOrder { stage: DrainStage::Ordinary, window: None });
    review(&mut history, &PodFacts { drain_order, ..facts(&pod, Some(&up)) });
    assert_eq!(history.failure, None);
    assert_eq!(review(&mut history, &facts(&pod, Some(&down))), ["read web.0"]);
    assert_eq!(history.failure.map(|failure| failure.reason), Some("Terminated"));
    assert!(history.drain.is_none());
}

#[test]
fn interruption_comes_before_replacements_and_the_deadline() {
    let mut pod = pod_with_new_image("Never");
    pod.set(&["spec", "activeDeadlineSeconds"], json!(60));
    pod.set(&["status"], json!({"startTime": at(100)}));
    let up = sandbox(&[(0, ContainerPhase::Running)]);
    let mut history = PodHistory::default();
    history.record_drain(
        Some(DrainOrder { stage: DrainStage::Ordinary, window: None }),
        DrainStage::Ordinary,
        Some(&up),
    );
    assert_eq!(review(&mut history, &facts(&pod, Some(&up))), ["probe web.0"]);
    assert_eq!(history.failure.map(|failure| failure.reason), Some("Terminated"));
}

#[test]
fn deadline_cancels_pulls_in_the_same_review() {
    let mut pod = pod("Always");
    let mut history = PodHistory::default();
    pod.set(&["spec", "activeDeadlineSeconds"], json!(60));
    pod.set(&["status"], json!({"startTime": at(100)}));
    history.record_pull_start("web", "x");
    review(&mut history, &PodFacts { now: at(159), ..facts(&pod, None) });
    assert!(history.is_pulling("web"));
    assert_eq!(
        review(&mut history, &PodFacts { now: at(160), ..facts(&pod, None) }),
        ["DeadlineExceeded: Pod was active on the node longer than the specified deadline"]
    );
    assert!(!history.is_pulling("web"));
}

#[test]
fn pressure_rejects_a_pod_only_in_its_first_review() {
    let pod = pod("Always");
    let pressed = PodFacts { pressure: [PressureKind::Disk].into_iter().collect(), ..facts(&pod, None) };
    assert_eq!(
        review(&mut PodHistory::default(), &pressed),
        ["Evicted: The node had condition: [DiskPressure]. "]
    );
    let mut history = PodHistory::default();
    review(&mut history, &facts(&pod, None));
    review(&mut history, &pressed);
    assert_eq!(history.failure, None);
}
