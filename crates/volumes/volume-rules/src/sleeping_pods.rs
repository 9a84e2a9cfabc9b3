//! Stand-ins for the pods of workloads that sleep. They show which claims belong together, and which nodes suit them.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::object::metadata::{NAME, OWNER_REFERENCES};
use xebec_model::ordinals::{desired_ordinals, split_ordinal};
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::sleep_names::is_asleep;
use xebec_model::{persistent_volume_claim_template as claim_template, pod, stateful_set};

/// The pods that Deployments and StatefulSets get when they wake, as far as they may have any of the `volumes`.
#[must_use]
pub fn list_sleeping_pods(workloads: &[Object], volumes: &[Object]) -> Vec<Object> {
    let ordinals = volumes.iter().filter_map(|volume| split_ordinal(claim_ref::NAME.get(volume)));
    let ordinals = BTreeSet::from_iter(ordinals.map(|(_, ordinal)| ordinal));
    let mut pods = Vec::new();
    for workload in workloads.iter().filter(|workload| is_asleep(workload)) {
        pods.push(stand_in(workload, workload.name()));
        if workload.kind() == stateful_set::KIND.name {
            let desired = desired_ordinals(workload);
            pods.extend(ordinals.range(desired).map(|ordinal| member_of(workload, *ordinal)));
        }
    }
    pods
}

fn stand_in(workload: &Object, name: &str) -> Object {
    let mut pod = pod::from_workload(workload);
    NAME.set(&mut pod, name);
    let owner =
        json!({"kind": workload.kind(), "name": workload.name(), "uid": workload.uid(), "controller": true});
    OWNER_REFERENCES.set(&mut pod, Value::from_iter([owner]));
    pod
}

fn member_of(set: &Object, ordinal: i64) -> Object {
    let name = format!("{}-{ordinal}", set.name());
    let mut pod = stand_in(set, &name);
    for template in stateful_set::spec::VOLUME_CLAIM_TEMPLATES.get(set) {
        let volume = claim_template::metadata::NAME.get(template);
        let claim =
            json!({"name": volume, "persistentVolumeClaim": {"claimName": format!("{volume}-{name}")}});
        pod::spec::VOLUMES.push(&mut pod, claim);
    }
    pod
}

#[cfg(test)]
mod tests {
    use xebec_model::sleep_names::ASLEEP;
    use xebec_volume_records::volume_move::place_on_node;

    use super::*;
    use crate::volume_group::VolumeGroup;

    #[test]
    fn the_claims_of_each_sleeping_pod_belong_together() {
        let volumes =
            ["data-db-0", "log-db-0", "data-db-1", "log-db-1", "data-db-2", "log-db-2"].map(|claim| {
                let mut volume =
                    Object::from_typed(&json!({"metadata": {"name": claim}, "status": {"phase": "Bound"},
                "spec": {"claimRef": {"namespace": "shop", "name": claim}}}));
                place_on_node(&mut volume, "n1", "/v");
                volume
            });
        let set = Object::from_typed(&json!({
            "kind": "StatefulSet", "metadata": {"namespace": "shop", "name": "db", "uid": "1"},
            "spec": {"replicas": 2, "volumeClaimTemplates": [{"metadata": {"name": "data"}}, {"metadata": {"name": "log"}}]},
            "status": {"conditions": [{"type": ASLEEP, "status": "True"}]},
        }));
        let pods = list_sleeping_pods(&[set], &volumes);
        assert!(pods.iter().all(|pod| pod.controller_uid() == Some("1")));
        let names =
            |group: VolumeGroup<'_>| Vec::from_iter(group.volumes.iter().map(|it| it.name())).join(" ");
        let groups = Vec::from_iter(VolumeGroup::divide("n1", &volumes, &pods).into_iter().map(names));
        assert_eq!(groups, ["data-db-2", "log-db-2", "data-db-0 log-db-0", "data-db-1 log-db-1"]);
    }
}
