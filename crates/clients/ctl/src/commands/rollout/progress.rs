//! Computes the progress of a rollout from the object's status. The messages are kubectl's.

use xebec_apimachinery::object::Object;
use xebec_model::ordinals::{desired_ordinals, updated_ordinals};
use xebec_model::workload::{spec, status};
use xebec_model::{StatefulSetUpdateType, condition, daemon_set, stateful_set};

/// The progress of a rollout, with its message.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum RolloutProgress {
    Waiting(String),
    Done(String),
    Failed(String),
}

use RolloutProgress::{Done, Failed, Waiting};

/// Computes the progress of a Deployment, a DaemonSet or a StatefulSet.
pub(super) fn rollout_progress(object: &Object) -> RolloutProgress {
    if status::OBSERVED_GENERATION.get(object) < object.generation() {
        return Waiting(format!("Waiting for {} spec update to be observed...", noun(object)));
    }
    match object.kind() {
        "DaemonSet" => daemon_set(object),
        "StatefulSet" => stateful_set(object),
        _ => deployment(object),
    }
}

fn noun(object: &Object) -> &'static str {
    match object.kind() {
        "DaemonSet" => "daemon set",
        "StatefulSet" => "statefulset",
        _ => "deployment",
    }
}

fn waiting(object: &Object, detail: &str) -> RolloutProgress {
    Waiting(format!("Waiting for {} {:?} rollout to finish: {detail}...", noun(object), object.name()))
}

fn deployment(object: &Object) -> RolloutProgress {
    if condition::REASON.get(condition::get(object, "Progressing")) == "ProgressDeadlineExceeded" {
        return Failed(format!("deployment {:?} exceeded its progress deadline", object.name()));
    }
    let desired = spec::REPLICAS.find(object).unwrap_or(1);
    let [all, updated, available] = [status::REPLICAS, status::UPDATED_REPLICAS, status::AVAILABLE_REPLICAS]
        .map(|field| field.get(object));
    if updated < desired {
        waiting(object, &format!("{updated} out of {desired} new replicas have been updated"))
    } else if all > updated {
        waiting(object, &format!("{} old replicas are pending termination", all - updated))
    } else if available < updated {
        waiting(object, &format!("{available} of {updated} updated replicas are available"))
    } else {
        Done(format!("deployment {:?} successfully rolled out", object.name()))
    }
}

fn daemon_set(object: &Object) -> RolloutProgress {
    let desired = daemon_set::status::DESIRED_NUMBER_SCHEDULED.get(object);
    let updated = daemon_set::status::UPDATED_NUMBER_SCHEDULED.get(object);
    let available = daemon_set::status::NUMBER_AVAILABLE.get(object);
    if updated < desired {
        waiting(object, &format!("{updated} out of {desired} new pods have been updated"))
    } else if available < desired {
        waiting(object, &format!("{available} of {desired} updated pods are available"))
    } else {
        Done(format!("daemon set {:?} successfully rolled out", object.name()))
    }
}

fn stateful_set(object: &Object) -> RolloutProgress {
    let [desired, to_update] =
        [desired_ordinals(object), updated_ordinals(object)].map(|range| range.end - range.start);
    let [all, ready, updated] =
        [status::REPLICAS, status::READY_REPLICAS, status::UPDATED_REPLICAS].map(|field| field.get(object));
    let is_on_delete = stateful_set::spec::update_strategy::TYPE.is(object, StatefulSetUpdateType::OnDelete);
    if ready < desired {
        Waiting(format!("Waiting for {} pods to be ready...", desired - ready))
    } else if all > desired {
        waiting(object, &format!("{} old pods are pending termination", all - desired))
    } else if updated < to_update && is_on_delete {
        Failed(format!("statefulset {:?} updates a pod only when you delete it (OnDelete)", object.name()))
    } else if updated < to_update {
        waiting(object, &format!("{updated} out of {to_update} new pods have been updated"))
    } else if updated < desired {
        Done(format!("partitioned roll out complete: {updated} new pods have been updated..."))
    } else {
        Done(format!("statefulset {:?} successfully rolled out", object.name()))
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use xebec_json::{Value, json};

    use super::*;

    fn object(kind: &str, status: &Value) -> Object {
        let value = json!({"kind": kind, "metadata": {"name": "web", "generation": 2},
            "spec": {"replicas": 3}, "status": status});
        Object::from_json(value.to_string().as_bytes()).expect("valid object")
    }

    #[test]
    fn reports_each_step_of_a_deployment() {
        let progress = |status: Value| rollout_progress(&object("Deployment", &status));
        let waiting =
            |detail: &str| Waiting(format!("Waiting for deployment \"web\" rollout to finish: {detail}..."));
        assert_eq!(
            progress(json!({"observedGeneration": 1})),
            Waiting("Waiting for deployment spec update to be observed...".into())
        );
        assert_eq!(
            progress(json!({"observedGeneration": 2, "updatedReplicas": 1})),
            waiting("1 out of 3 new replicas have been updated")
        );
        assert_eq!(
            progress(json!({"observedGeneration": 2, "updatedReplicas": 3, "replicas": 4})),
            waiting("1 old replicas are pending termination")
        );
        assert_eq!(
            progress(
                json!({"observedGeneration": 2, "updatedReplicas": 3, "replicas": 3, "availableReplicas": 2})
            ),
            waiting("2 of 3 updated replicas are available")
        );
        assert_eq!(
            progress(
                json!({"observedGeneration": 2, "updatedReplicas": 3, "replicas": 3, "availableReplicas": 3})
            ),
            Done("deployment \"web\" successfully rolled out".into())
        );
        let late = json!([{"type": "Progressing", "reason": "ProgressDeadlineExceeded"}]);
        assert_eq!(
            progress(json!({"observedGeneration": 2, "conditions": late})),
            Failed("deployment \"web\" exceeded its progress deadline".into())
        );
    }

    #[test]
    fn a_stateful_set_is_done_at_its_partition() {
        let status =
            json!({"observedGeneration": 2, "replicas": 3, "readyReplicas": 3, "updatedReplicas": 1});
        let mut set = object("StatefulSet", &status);
        assert_eq!(rollout_progress(&set), waiting(&set, "1 out of 3 new pods have been updated"));
        set.set(&["spec", "updateStrategy"], json!({"type": "OnDelete"}));
        assert_matches!(rollout_progress(&set), Failed(_));
        set.set(&["spec", "updateStrategy"], json!({"rollingUpdate": {"partition": 2}}));
        assert_eq!(
            rollout_progress(&set),
            Done("partitioned roll out complete: 1 new pods have been updated...".into())
        );
        set.set(&["spec", "replicas"], 1);
        assert_eq!(rollout_progress(&set), waiting(&set, "2 old pods are pending termination"));
    }

    #[test]
    fn a_daemon_set_is_done_when_every_node_has_its_pod() {
        let progress = |status: Value| rollout_progress(&object("DaemonSet", &status));
        let numbers = json!({"observedGeneration": 2, "desiredNumberScheduled": 2,
            "updatedNumberScheduled": 2, "numberAvailable": 1});
        let text = "Waiting for daemon set \"web\" rollout to finish: 1 of 2 updated pods are available...";
        assert_eq!(progress(numbers), Waiting(text.into()));
        assert_eq!(
            progress(json!({"observedGeneration": 2})),
            Done("daemon set \"web\" successfully rolled out".into())
        );
    }
}
