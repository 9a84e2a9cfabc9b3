//! The one restart of a pod whose shim is outdated.

use super::*;

fn outdated(phase: ContainerPhase) -> Sandbox {
    Sandbox { has_outdated_shim: true, ..sandbox(&[(0, phase)]) }
}

fn lost(phase: ContainerPhase) -> Sandbox {
    Sandbox { alive: false, stopped: true, ..outdated(phase) }
}

/// Reviews the pod at this second, and returns the steps of its plan.
fn steps(history: &mut PodHistory, pod: &Object, sandbox: &Sandbox, second: i64) -> Vec<PodStep> {
    review(history, &PodFacts { now: at(second), ..facts(pod, Some(sandbox)) });
    plan_pod(Some(pod), Some(sandbox), history, at(second)).steps
}

#[test]
fn pod_stops_with_its_grace_and_starts_again_once() {
    let pod = pod("Always");
    let history = &mut PodHistory::default();
    let up = outdated(ContainerPhase::Running);
    let count_events = |history: &mut PodHistory| {
        review(history, &facts(&pod, Some(&up)))
            .iter()
            .filter(|line| line.starts_with("SandboxChanged: "))
            .count()
    };
    assert_eq!([count_events(history), count_events(history)], [1, 0]);
    assert_eq!(steps(history, &pod, &up, 200), [PodStep::Terminate { id: "web.0".into() }]);
    history.terminating_since = Some(at(200));
    history.sigterm_requested.insert("web.0".into());
    assert!(steps(history, &pod, &up, 229).is_empty());
    assert_eq!(steps(history, &pod, &up, 230), [PodStep::Kill { id: "web.0".into() }]);

    let down = outdated(exited(137, 230));
    assert!(steps(history, &pod, &down, 230).is_empty(), "the exit is reported first");
    assert_eq!(steps(history, &pod, &down, 231), [PodStep::StopShim]);
    assert_eq!(
        steps(history, &pod, &lost(exited(137, 230)), 231),
        [PodStep::RemoveSandbox, PodStep::RunSandbox]
    );
    assert_eq!(steps(history, &pod, &sandbox(&[]), 231), start(1));
    assert!(steps(history, &pod, &sandbox(&[(1, ContainerPhase::Running)]), 232).is_empty());
    assert_eq!((history.terminating_since, history.is_interrupted()), (None, false));
}

#[test]
fn pod_runs_on_while_it_could_not_start_again() {
    let pod = pod("Always");
    let up = outdated(ContainerPhase::Running);
    let drain_order = Some(DrainOrder { stage: DrainStage::Ordinary, window: None });
    for waiting in [
        PodFacts { lacks_lists: true, ..facts(&pod, Some(&up)) },
        PodFacts { has_permit: false, ..facts(&pod, Some(&up)) },
        PodFacts { drain_order, ..facts(&pod, Some(&up)) },
    ] {
        let mut history = PodHistory::default();
        assert_eq!(review(&mut history, &waiting), ["probe web.0"]);
        assert!(history.shim_stop.is_none());
    }
}

#[test]
fn interrupted_pod_that_does_not_restart_fails() {
    for (policy, code, fails) in [("Never", 143, true), ("OnFailure", 0, true), ("OnFailure", 143, false)] {
        let pod = pod(policy);
        let history = &mut PodHistory::default();
        steps(history, &pod, &outdated(ContainerPhase::Running), 200);
        steps(history, &pod, &outdated(exited(code, 201)), 201);
        let is_disrupted = history.failure.as_ref().is_some_and(|failure| failure.is_disruption);
        let continues = steps(history, &pod, &lost(exited(code, 201)), 202).contains(&PodStep::RunSandbox);
        assert_eq!((is_disrupted, continues), (fails, !fails), "{policy} {code}");
    }
}

#[test]
fn completed_container_does_not_run_again() {
    for policy in ["Never", "OnFailure"] {
        let pod = pod(policy);
        let history = &mut PodHistory::default();
        let down = outdated(exited(0, 150));
        assert!(steps(history, &pod, &down, 200).is_empty());
        assert_eq!(steps(history, &pod, &down, 201), [PodStep::StopShim]);
        assert!(steps(history, &pod, &lost(exited(0, 150)), 201).is_empty());
        assert_eq!(history.failure, None);
    }
}
