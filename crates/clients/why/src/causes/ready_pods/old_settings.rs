//! Finds a container that has started before the last change of a ConfigMap or Secret that it uses.
//!
//! Variables and files with a `subPath` keep their old values. Other files follow the change, but nothing shows whether
//! the program has read them again.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_history::answers::{FieldChange, ObjectChange};
use xebec_model::container::VOLUME_MOUNTS;
use xebec_model::volume_mount;
use xebec_traffic::Workload;

use crate::causes::recent_change::{data_key, is_undo};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::{self, ContainerInfo};
use crate::evidence::pod_references::{ObjectReference, references};
use crate::explanation::Explanation;

/// What an update has done to one key.
#[derive(Clone, Copy)]
struct KeyChange<'a> {
    update: &'a ObjectChange,
    key: &'a str,
    values: &'a FieldChange,
}

/// Adds the first container with old settings to the verdict.
pub(super) fn check(facts: &ClusterFacts, pods: &[&Object], verdict: Explanation) -> Explanation {
    if facts.changes.is_empty() {
        return verdict;
    }
    for pod in pods {
        let references = references(pod);
        for container in container::in_start_order(pod) {
            if let Some(doubt) = references.iter().find_map(|it| describe(facts, pod, &container, it)) {
                return verdict.with_doubt(&doubt, suggest_restart(facts, pod));
            }
        }
    }
    verdict
}

fn describe(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    reference: &ObjectReference<'_>,
) -> Option<String> {
    let ObjectReference { kind, name, field, .. } = reference;
    let started_at = time::parse(container.running_since())?.as_second();
    let KeyChange { update, key, values } = find_change(facts, pod.namespace(), reference, started_at)?;
    let (event, effect) = match (&values.before, &values.after) {
        (None, _) => ("was added", "does not have it yet"),
        (_, None) => ("was removed", "still has it"),
        _ => ("has changed", "still has the old value"),
    };
    let opening = format!(
        "the key {key} of {kind} {name} {event} {} ago, after the {} of pod {} started",
        time::human_duration(facts.now - update.time.as_second()),
        container.description(),
        pod.name()
    );
    if reference.container == Some(container.name()) {
        return Some(format!("{opening}, and {field} {effect}"));
    }
    let volume = reference.volume?;
    let mount = VOLUME_MOUNTS.get(container.spec).find(|mount| volume_mount::NAME.get(mount) == volume)?;
    match volume_mount::SUB_PATH.non_empty(mount) {
        None => Some(format!("{opening}, and many programs read their files only at the start")),
        Some(file) if file == key => Some(format!("{opening}, and a file with a subPath is never updated")),
        Some(_) => None,
    }
}

/// The newest change of a key that the reference uses, unless all changes since that time cancel each other.
fn find_change<'a>(
    facts: &'a ClusterFacts,
    namespace: &str,
    reference: &ObjectReference<'_>,
    since: i64,
) -> Option<KeyChange<'a>> {
    let source = facts.find(reference.kind, namespace, reference.name)?;
    let updates = facts.changes_of(source).filter(|change| change.time.as_second() > since);
    let changes = Vec::from_iter(updates.filter_map(|update| {
        let fields = update.diff.fields.iter();
        let mut keys = fields.filter_map(|values| Some(KeyChange { update, key: data_key(values)?, values }));
        keys.find(|change| reference.key.is_none_or(|used| used == change.key))
    }));
    let is_taken_back = changes.chunks(2).all(|pair| pair.len() == 2 && is_undo(facts, pair[0].update));
    if is_taken_back { None } else { changes.first().copied() }
}

fn suggest_restart(facts: &ClusterFacts, pod: &Object) -> String {
    let workload = Workload::from_pod(pod);
    match workload.kind.as_str() {
        kind @ ("Deployment" | "StatefulSet" | "DaemonSet") => {
            let words = format!("rollout restart {}/{}", kind.to_ascii_lowercase(), workload.name);
            format!("Put the change into effect with {}.", facts.command(pod.namespace(), words))
        }
        _ => "Create the pod again to put the change into effect.".to_owned(),
    }
}
