//! Finds the write that takes the changes of one object back.
//!
//! Each change is reverted in the present object, and only in the fields that it touched. So what controllers
//! have written since stays, such as an autoscaler's replicas or a pod's node.

#![allow(clippy::disallowed_methods, reason = "reverts JSON of any shape")]

use std::collections::BTreeSet;

use bytes::Bytes;
use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value};
use xebec_model::object::metadata::{
    CREATION_TIMESTAMP, FINALIZERS, GENERATION, MANAGED_FIELDS, OWNER_REFERENCES, RESOURCE_VERSION, UID,
};
use xebec_model::{cron_job, owner_reference, persistent_volume, pod, service, stateful_set};
use xebec_state::{Key, State, json_scan};

use crate::answers::{ObjectDiff, ObjectName, UndoStep, WriteAction, embed};
use crate::capture::namespace_uid;
use crate::claim_users::STATEFUL_SETS;
use crate::diff::compare;
use crate::protections::describe_loosening;
use crate::record::{CLAIMS, HistoryRecord, NAMESPACES, SECRETS, VOLUMES};
use crate::recreate::{self, DEFINITIONS, Remains, is_replaced_by_controller};
use crate::references::ReferenceTargets;
use crate::run_state::{RUN_ONCE, RunState};
use crate::sealed_secrets;

/// The resources that an undo never deletes, because the history could not bring their content back.
const NEVER_DELETED: [&str; 5] = [NAMESPACES, CLAIMS, VOLUMES, DEFINITIONS, "nodes"];
/// The resources whose spec is immutable. No update turns such an object into an earlier one of the same name.
const IMMUTABLE: [&str; 3] = ["pods", "batch/jobs", VOLUMES];
/// The resources that an undo writes first, in this order. Workloads need them, or must not run without them.
const FIRST_RESOURCES: [&str; 11] = [
    NAMESPACES,
    "networking.k8s.io/networkpolicies",
    "resourcequotas",
    "limitranges",
    "serviceaccounts",
    "rbac.authorization.k8s.io/roles",
    "rbac.authorization.k8s.io/rolebindings",
    "configmaps",
    SECRETS,
    CLAIMS,
    "services",
];

/// What to do for one object.
#[derive(Debug)]
pub enum UndoDecision {
    /// It is as it was.
    Unchanged,
    /// This write brings it back.
    Write(Box<UndoStep>),
    /// This write would run finished work again. The text follows the object's name.
    Finished(Box<UndoStep>, String),
    /// No write can bring it back. The text follows the object's name.
    Refused(&'static str),
}

/// Takes one change back in an object, which is in its remembered form. `None` is an object that does not exist.
#[must_use]
pub fn revert(object: Option<&Bytes>, change: &HistoryRecord) -> Option<Bytes> {
    if object == change.after.as_ref() {
        return change.before.clone();
    }
    let parse = |json: Option<&Bytes>| Object::from_json(json?).ok();
    if let Some(mut object) = parse(object)
        && let Some(after) = parse(change.after.as_ref())
        && let Some(before) = parse(change.before.as_ref())
        && object.uid() == after.uid()
        && object.api_version() == after.api_version()
        && object.api_version() == before.api_version()
    {
        revert_fields(object.as_map_mut(), after.as_map(), before.as_map());
        return Some(object.to_json().into());
    }
    change.before.clone()
}

fn revert_fields(present: &mut Map, after: &Map, before: &Map) {
    for key in before.keys().chain(after.keys().filter(|key| !before.contains_key(key))) {
        match (present.get_mut(key), after.get(key), before.get(key)) {
            (_, new, old) if new == old => {}
            (Some(Value::Object(fields)), Some(Value::Object(new)), Some(Value::Object(old))) => {
                revert_fields(fields, new, old)
            }
            // Somebody else has added to a map that the change has made.
            (Some(Value::Object(fields)), Some(Value::Object(new)), None) if fields.len() > new.len() => {
                revert_fields(fields, new, &Map::new());
            }
            (.., Some(old)) => drop(present.insert(key.clone(), old.clone())),
            (.., None) => drop(present.remove(key)),
        }
    }
}

/// Decides how to get from the `present` object to the `wanted` one. Both have the same API version.
#[must_use]
pub fn decide(
    targets: &ReferenceTargets<'_>,
    key: &Key,
    present: Option<Object>,
    wanted: Option<Object>,
    remains: &Remains<'_>,
) -> UndoDecision {
    let loosening = describe_loosening(&key.resource, present.as_ref(), wanted.as_ref());
    let write = |action, object: Object, diff, warnings| {
        let step = new_step(key, action, &object, warnings);
        UndoDecision::Write(Box::new(UndoStep {
            diff,
            security_warning: loosening.map(str::to_owned),
            ..step
        }))
    };
    let is_terminating = present.as_ref().is_some_and(Object::is_terminating);
    let present = if is_terminating { None } else { present };
    match (present, wanted) {
        (None, None) => UndoDecision::Unchanged,
        (present, wanted) if *key.resource == *SECRETS && !is_terminating => {
            decide_secret(targets.state, key, present.as_ref(), wanted.as_ref(), remains)
        }
        (None, Some(object)) | (Some(object), None) if is_replaced_by_controller(&object) => {
            UndoDecision::Refused("belongs to a controller: take the change of its owner back")
        }
        _ if is_terminating => UndoDecision::Refused("is still being deleted: try again when it is gone"),
        (None, Some(_)) if *key.resource == *"nodes" => {
            UndoDecision::Refused("comes back when its host joins again")
        }
        (None, Some(wanted)) => {
            let (mut object, mut warnings) =
                recreate::prepare(targets.state, &key.resource, &wanted, remains);
            warnings.extend(targets.remove_dangling(&Object::default(), &mut object));
            match describe_finished(targets.state, key, remains) {
                Some(note) => UndoDecision::Finished(
                    Box::new(new_step(key, WriteAction::Create, &object, warnings)),
                    note,
                ),
                None => write(WriteAction::Create, object, ObjectDiff::default(), warnings),
            }
        }
        (Some(_), None) if NEVER_DELETED.contains(&&*key.resource) => {
            UndoDecision::Refused("is newer, but stays: its content could not be brought back")
        }
        (Some(present), None) => {
            let may_own = key.resource.contains('/');
            let warning = may_own.then(|| "what it owns is deleted with it".to_owned());
            write(WriteAction::Delete, present, ObjectDiff::default(), Vec::from_iter(warning))
        }
        (Some(present), Some(wanted)) if present.uid() != wanted.uid() && *key.resource == *CLAIMS => {
            UndoDecision::Refused(
                "was made anew: if it lacks the earlier one's data, delete it, and repeat this",
            )
        }
        (Some(present), Some(wanted))
            if present.uid() != wanted.uid() && IMMUTABLE.contains(&&*key.resource) =>
        {
            UndoDecision::Refused("was made anew, and cannot become the earlier one")
        }
        (Some(mut present), Some(mut wanted)) => {
            // Leave `managedFields` out, so that the update keeps the owners of the fields.
            MANAGED_FIELDS.remove(&mut present);
            keep_identity(&key.resource, &present, &mut wanted);
            if wanted == present {
                return UndoDecision::Unchanged;
            }
            let mut warnings = targets.remove_dangling(&present, &mut wanted);
            if wanted == present {
                return UndoDecision::Refused(
                    "stays: the object that it referred to is gone, and a reference to that could get it deleted",
                );
            }
            warnings.extend(danger_to_data(&key.resource, &present, &wanted).map(str::to_owned));
            write(WriteAction::Update, wanted.clone(), compare(present, wanted), warnings)
        }
    }
}

fn new_step(key: &Key, action: WriteAction, object: &Object, warnings: Vec<String>) -> UndoStep {
    UndoStep {
        action,
        target: ObjectName::new(key, object.kind()),
        object: embed(object),
        diff: ObjectDiff::default(),
        warnings,
        security_warning: None,
        needed_claims: Vec::new(),
    }
}

/// Why a deleted Job or pod stays away, and how to get it. `None` if it comes back.
fn describe_finished(state: &State, key: &Key, remains: &Remains<'_>) -> Option<String> {
    if !RUN_ONCE.contains(&&*key.resource) {
        return None;
    }
    let reason = remains.deletion.map_or(RunState::Unknown, |it| it.run_state).reason_to_stay_away()?;
    let plural = key.resource.trim_start_matches("batch/");
    let earlier = if remains.is_from_earlier_namespace(state, key) { " --earlier-namespaces" } else { "" };
    let command = format!("xctl undo -n {} {plural}/{}{earlier} --run-finished", key.namespace, key.name);
    Some(format!("stays away: {reason}, and could overwrite newer data; `{command}` runs it again"))
}

/// Only a deletion is taken back. `present` has its values and `wanted` may have some, so neither gets into a step.
fn decide_secret(
    state: &State,
    key: &Key,
    present: Option<&Object>,
    wanted: Option<&Object>,
    remains: &Remains<'_>,
) -> UndoDecision {
    let wanted = match (present, wanted) {
        (_, None) => return UndoDecision::Refused("is newer, but stays: data may be encrypted with it"),
        (Some(present), Some(wanted)) if present.uid() == wanted.uid() => {
            return UndoDecision::Refused(
                "is not changed back: the history has only the values of deleted Secrets",
            );
        }
        (Some(_), Some(_)) => {
            return UndoDecision::Refused(
                "was made anew: if it lacks the earlier one's values, delete it, and undo to before the first deletion",
            );
        }
        (None, Some(wanted)) => wanted,
    };
    let planned =
        remains.deletion.and_then(|it| sealed_secrets::plan_return(wanted, it, remains.sealed_since));
    let Some((stand_in, warnings)) = planned else {
        return UndoDecision::Refused("does not come back: its values are no longer kept; create it again");
    };
    let mut step = new_step(key, WriteAction::Create, &stand_in, warnings);
    if namespace_uid(state, &key.namespace).is_some() && remains.is_from_earlier_namespace(state, key) {
        step.security_warning =
            Some("the users of the present namespace get a Secret of an earlier one".to_owned());
    }
    UndoDecision::Write(Box::new(step))
}

fn danger_to_data(resource: &str, present: &Object, wanted: &Object) -> Option<&'static str> {
    match resource {
        VOLUMES => {
            let deletes =
                |volume| persistent_volume::spec::PERSISTENT_VOLUME_RECLAIM_POLICY.text(volume) == "Delete";
            (deletes(wanted) && !deletes(present)).then_some("its data is deleted once it has no claim")
        }
        "batch/cronjobs" => {
            let resumes = cron_job::spec::SUSPEND.get(present) && !cron_job::spec::SUSPEND.get(wanted);
            resumes.then_some("if it has missed a run while it was suspended, that starts at once")
        }
        STATEFUL_SETS => {
            let deletes = stateful_set::spec::persistent_volume_claim_retention_policy::WHEN_SCALED
                .text(wanted)
                == "Delete";
            let shrinks =
                stateful_set::spec::REPLICAS.get(wanted) < stateful_set::spec::REPLICAS.get(present);
            (deletes && shrinks).then_some("the claims of the pods that go are deleted, with their data")
        }
        _ => None,
    }
}

/// Copies the fields that an update must not change into `wanted`, which may be an earlier object of the same name.
fn keep_identity(resource: &str, present: &Object, wanted: &mut Object) {
    let mut paths = vec![
        UID.path(),
        RESOURCE_VERSION.path(),
        CREATION_TIMESTAMP.path(),
        GENERATION.path(),
        FINALIZERS.path(),
        pod::STATUS.path(),
    ];
    if present.uid() != wanted.uid() {
        paths.push(OWNER_REFERENCES.path());
        if resource == "services" {
            paths.extend([service::spec::CLUSTER_IP.path(), service::spec::CLUSTER_IPS.path()]);
        }
    }
    for path in paths {
        match present.get(path) {
            Some(value) => wanted.set(path, value.clone()),
            None => drop(wanted.remove(path)),
        }
    }
}

/// The uids of the objects that an undo must not delete, because the garbage collector would then delete a claim, a
/// volume, or one of the `older` objects that the undo takes back.
#[must_use]
pub fn indispensable_owners<'a>(
    state: &State,
    namespace: &str,
    older: impl Iterator<Item = &'a Key>,
) -> BTreeSet<String> {
    // An owner without a namespace can own objects in all of them.
    let scope = (!namespace.is_empty()).then_some(namespace);
    let storage = state.list(CLAIMS, scope).chain(state.list(VOLUMES, scope)).map(|(.., entry)| entry);
    let mut owners = BTreeSet::new();
    for entry in storage.chain(older.filter_map(|key| state.get(key))) {
        if json_scan::find_rare(&entry.value, OWNER_REFERENCES.path()).is_some() {
            let dependent = Object::from_json_lossy(&entry.value);
            owners.extend(OWNER_REFERENCES.get(&dependent).map(|it| owner_reference::UID.get(it).to_owned()));
        }
    }
    owners
}

/// Sorts the steps of a plan. Deletions come first, since they free quota and ports.
pub fn sort_steps(steps: &mut [UndoStep]) {
    steps.sort_by_cached_key(|UndoStep { action, target, .. }| {
        let resource = format!("{}/{}", target.group, target.resource);
        let rank = FIRST_RESOURCES.iter().position(|first| *first == resource.trim_start_matches('/'));
        (*action != WriteAction::Delete, rank.unwrap_or(usize::MAX))
    });
}
