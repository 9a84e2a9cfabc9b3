//! Finds a change that concerns an object in trouble, and how to take it back: the last one that has taken something
//! away, or else the last one.
//!
//! The history cannot prove that the change is the cause, so the sentence does not say so.

use std::collections::BTreeSet;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_history::answers::{FieldChange, ObjectChange, ObjectName, WriteAction};
use xebec_kinds::resource_table;
use xebec_model::object::metadata::{CREATION_TIMESTAMP, OWNER_REFERENCES};
use xebec_model::workload::spec::template;
use xebec_model::{owner_reference, pod, pod_spec, service};

use super::service_dependency::{configured_values, hosts};
use super::traffic::explain_failures;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::pod_references::spec_references;
use crate::explanation::Explanation;
use crate::kinds::ingress::backend_services;
use crate::kinds::service::is_ready;
use crate::kinds::stateful_set::is_halted_at_old_pod;
use crate::wording::list;

const MAX_NAMED_FIELDS: usize = 3;

/// Kinds and names.
type RelatedObjects = BTreeSet<(String, String)>;

pub(crate) fn add_last(facts: &ClusterFacts, object: &Object, trouble: Explanation) -> Explanation {
    let Some(change) = find_last(facts, object) else { return trouble };
    let suspect_revision = (!is_undo(facts, change)).then_some(change.revision);
    Explanation { suspect_revision, ..trouble }
        .reason(format!("A recent change concerns it: {}", describe(facts, change)))
}

fn find_last<'a>(facts: &'a ClusterFacts, object: &Object) -> Option<&'a ObjectChange> {
    if facts.changes.is_empty() || object.is_terminating() {
        return None;
    }
    let mut related = RelatedObjects::from([(object.kind().to_owned(), object.name().to_owned())]);
    add_related(facts, object, &mut related);
    let mut changes = facts.changes.iter().filter(|change| {
        let target = &change.target;
        let matters = match change.action {
            WriteAction::Create => false,
            WriteAction::Update => change.diff.fields.iter().any(|field| has_effect(change, field)),
            WriteAction::Delete => is_last_of_its_object(facts, change) && target.kind != "Pod",
        };
        matters
            && target.namespace == object.namespace()
            && related.contains(&(target.kind.clone(), target.name.clone()))
            && !has_not_arrived(facts, change)
    });
    let is_loss = |change: &&ObjectChange| {
        let stops_all =
            |field: &FieldChange| field.path == "spec.replicas" && field.after.as_deref() == Some("0");
        is_last_of_its_object(facts, change)
            && (change.action == WriteAction::Delete || change.diff.fields.iter().any(stops_all))
    };
    changes.clone().find(is_loss).or_else(|| changes.next())
}

pub(crate) fn describe_deletion(facts: &ClusterFacts, kind: &str, name: &str) -> Option<String> {
    let last =
        facts.changes.iter().find(|change| change.target.kind == kind && change.target.name == name)?;
    (last.action == WriteAction::Delete).then(|| format!("It existed, but {}", describe(facts, last)))
}

/// The keys of a ConfigMap or Secret that an update has added, removed or given another value.
pub(super) fn changed_keys(change: &ObjectChange) -> impl Iterator<Item = &str> {
    change.diff.fields.iter().filter_map(data_key)
}

/// The key of a ConfigMap or Secret that this field is.
pub(super) fn data_key(field: &FieldChange) -> Option<&str> {
    field.path.strip_prefix("data.").or(field.path.strip_prefix("binaryData."))
}

/// Whether the failing pods are older than a change of their template. It may be the correction, which an undo would drop.
fn has_not_arrived(facts: &ClusterFacts, change: &ObjectChange) -> bool {
    let ObjectName { kind, namespace, name, .. } = &change.target;
    let Some(owner) = facts.find(kind, namespace, name) else { return false };
    match kind.as_str() {
        "StatefulSet" => is_halted_at_old_pod(facts, owner),
        "CronJob" => {
            let last_run =
                facts.owned("Job", owner).into_iter().filter_map(|job| CREATION_TIMESTAMP.find(job)).max();
            let mut fields = change.diff.fields.iter().filter(|field| has_effect(change, field));
            last_run.is_some_and(|created_at| created_at.as_second() <= change.time.as_second())
                && fields.all(|field| field.path.starts_with("spec.jobTemplate."))
        }
        _ => false,
    }
}

/// A restart only brings an earlier change to light.
fn has_effect(change: &ObjectChange, field: &FieldChange) -> bool {
    let reads_metadata = matches!(change.target.kind.as_str(), "Ingress" | "Service" | "Pod" | "Node");
    (reads_metadata || !field.path.starts_with("metadata.")) && !field.path.ends_with("/restartedAt")
}

/// Whether a change takes back the one before it. In a run of changes that each invert the last, every second one
/// brings the first change back, and so is no undo.
pub(super) fn is_undo(facts: &ClusterFacts, change: &ObjectChange) -> bool {
    let run = std::iter::successors(Some(change), |later| find_inverted(facts, later));
    run.count().is_multiple_of(2)
}

/// The previous change of the same object, if this one is its exact inverse.
fn find_inverted<'a>(facts: &'a ClusterFacts, change: &ObjectChange) -> Option<&'a ObjectChange> {
    let inverse = |it: &FieldChange| FieldChange {
        path: it.path.clone(),
        before: it.after.clone(),
        after: it.before.clone(),
    };
    let previous = facts
        .changes
        .iter()
        .find(|other| other.revision < change.revision && other.target == change.target)?;
    let inverted: Vec<_> = previous.diff.fields.iter().map(inverse).collect();
    (change.action == WriteAction::Update && inverted == change.diff.fields).then_some(previous)
}

fn is_last_of_its_object(facts: &ClusterFacts, change: &ObjectChange) -> bool {
    !facts.changes.iter().any(|other| other.revision > change.revision && other.target == change.target)
}

/// Adds what an object depends on, and what those depend on.
fn add_related(facts: &ClusterFacts, object: &Object, related: &mut RelatedObjects) {
    let mut unvisited = vec![object];
    while let Some(object) = unvisited.pop() {
        for (kind, name) in dependencies(facts, object) {
            if related.insert((kind.to_owned(), name.clone())) {
                // What is behind a Service that works is not the trouble.
                let works = |service| is_ready(facts, service) && explain_failures(facts, service).is_none();
                let found = facts.find(kind, object.namespace(), &name);
                unvisited.extend(found.filter(|it| kind != "Service" || !works(it)));
            }
        }
    }
}

fn dependencies<'a>(facts: &'a ClusterFacts, object: &'a Object) -> Vec<(&'a str, String)> {
    let owners = OWNER_REFERENCES.get(object);
    let mut found: Vec<_> =
        owners.map(|it| (owner_reference::KIND.get(it), owner_reference::NAME.get(it).to_owned())).collect();
    let spec = if object.kind() == "Pod" { pod::SPEC.get(object) } else { template::SPEC.get(object) };
    found.extend(spec_references(spec).into_iter().map(|it| (it.kind, it.name.to_owned())));
    for container in pod_spec::INIT_CONTAINERS.get(spec).chain(pod_spec::CONTAINERS.get(spec)) {
        for (_, text) in configured_values(facts, object.namespace(), container) {
            found
                .extend(hosts(text).filter_map(|host| Some(("Service", host.split('.').next()?.to_owned()))));
        }
    }
    if object.kind() == "Ingress" {
        found.extend(backend_services(object).map(|name| ("Service", name.to_owned())));
    }
    if object.kind() == "Service" && !service::spec::SELECTOR.get(object).is_empty() {
        let selector = LabelSelector::from_pairs(service::spec::SELECTOR.get(object));
        let workloads = ["Deployment", "StatefulSet", "DaemonSet"]
            .into_iter()
            .flat_map(|kind| facts.in_namespace(kind, object.namespace()));
        let selected =
            workloads.filter(|workload| selector.matches_labels(template::metadata::LABELS.get(workload)));
        found.extend(selected.map(|workload| (workload.kind(), workload.name().to_owned())));
    }
    found
}

/// `at 14:02, the account ci changed DATABASE_URL in ConfigMap shop; … takes that back.`
fn describe(facts: &ClusterFacts, change: &ObjectChange) -> String {
    let zone = facts.time_zone.clone().unwrap_or(jiff::tz::TimeZone::UTC);
    let [time, now] =
        [change.time, Timestamp::from_second(facts.now).unwrap_or_default()].map(|it| zone.to_datetime(it));
    let time = time.strftime(if time.date() == now.date() { "at %H:%M" } else { "on %F at %H:%M" });
    let kind = &change.target.kind;
    let name = &change.target.name;
    let namespace = &change.target.namespace;
    let author = match change.user.strip_prefix("system:serviceaccount:").and_then(|it| it.split_once(':')) {
        Some((home, account)) if home == namespace => format!("the account {account}"),
        Some((home, account)) => format!("the account {home}/{account}"),
        None => change.user.clone(),
    };
    let deed = match change.action {
        WriteAction::Update => format!("changed {} in", name_fields(change)),
        other => other.past_verb().to_owned(),
    };
    let remedy = match kind.as_str() {
        "Secret" if change.action != WriteAction::Delete => {
            "; the history keeps no values of Secrets".to_owned()
        }
        _ if is_undo(facts, change) => " back to what it was before".to_owned(),
        "Namespace" if change.action == WriteAction::Delete => {
            format!("; `xctl undo -n {name} --to {}` takes that back", change.revision - 1)
        }
        "Pod" | "Node" if change.action == WriteAction::Delete => String::new(),
        _ => {
            let to = if is_last_of_its_object(facts, change) {
                String::new()
            } else {
                format!(" --to {}", change.revision - 1)
            };
            let ObjectName { group, resource, .. } = &change.target;
            let word = resource_table::find(group, resource)
                .map_or_else(|| format!("{resource}.{group}"), |row| row.singular().to_owned());
            format!("; {} takes that back", facts.command(namespace, format!("undo {word}/{name}{to}")))
        }
    };
    format!("{time}, {author} {deed} {kind} {name}{remedy}.")
}

fn name_fields(change: &ObjectChange) -> String {
    let short = |path: &str| {
        let rest = ["data.", "spec.template.spec.", "spec."]
            .into_iter()
            .find_map(|prefix| path.strip_prefix(prefix));
        rest.unwrap_or(path).replace('\n', " ")
    };
    let mut names: Vec<String> =
        change.diff.fields.iter().filter(|it| has_effect(change, it)).map(|it| short(&it.path)).collect();
    if names.len() > MAX_NAMED_FIELDS {
        names.truncate(MAX_NAMED_FIELDS - 1);
        names.push("more".to_owned());
    }
    list(&names)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_history::answers::ObjectDiff;
    use xebec_json::json;

    use super::*;

    /// Odd revisions break the ConfigMap, and even ones mend it.
    fn toggle(revision: u64) -> ObjectChange {
        let (before, after) = if revision.is_multiple_of(2) { ("bad", "good") } else { ("good", "bad") };
        let field =
            FieldChange { path: "data.URL".into(), before: Some(before.into()), after: Some(after.into()) };
        ObjectChange {
            revision,
            time: Timestamp::UNIX_EPOCH,
            user: "ann".into(),
            impersonator: String::new(),
            client: "xctl".into(),
            action: WriteAction::Update,
            target: ObjectName {
                group: String::new(),
                resource: "configmaps".into(),
                kind: "ConfigMap".into(),
                namespace: "a".into(),
                name: "shop".into(),
            },
            diff: ObjectDiff { fields: vec![field], more_fields: 0 },
        }
    }

    #[test]
    fn a_mistake_that_returns_after_its_undo_can_be_undone_again() {
        let shop =
            Object::from_typed(&json!({"kind": "ConfigMap", "metadata": {"namespace": "a", "name": "shop"}}));
        let sentences = (1..=4).map(|last| {
            let mut facts = ClusterFacts::new(0, Some("a".to_owned()));
            facts.changes = (1..=last).rev().map(toggle).collect();
            let explanation = add_last(&facts, &shop, Explanation::unhealthy(&shop, "is wrong."));
            assert_eq!(explanation.suspect_revision, (last % 2 == 1).then_some(last));
            explanation.reasons[1].clone() + "\n"
        });
        expect![[r#"
            A recent change concerns it: at 00:00, ann changed URL in ConfigMap shop; `xctl undo configmap/shop` takes that back.
            A recent change concerns it: at 00:00, ann changed URL in ConfigMap shop back to what it was before.
            A recent change concerns it: at 00:00, ann changed URL in ConfigMap shop; `xctl undo configmap/shop` takes that back.
            A recent change concerns it: at 00:00, ann changed URL in ConfigMap shop back to what it was before.
        "#]].assert_eq(&String::from_iter(sentences));
    }
}
