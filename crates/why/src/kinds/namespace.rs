//! Explains a Namespace, and for a terminating one the remaining content.

use std::collections::BTreeMap;

use xebec_api::object::Object;
use xebec_api::resource_table;

use crate::causes::terminating;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::items_of;
use crate::explanation::Explanation;
use crate::wording::{list, named, since};

/// Explains the state of a Namespace.
pub(crate) fn explain(facts: &ClusterFacts, namespace: &Object) -> Explanation {
    if !namespace.is_terminating() {
        let since = since(namespace.text(&["metadata", "creationTimestamp"]), facts.now);
        return Explanation::healthy(
            namespace,
            format!("{} is healthy: it has existed{since}.", named(namespace)),
        );
    }
    let ago = since(namespace.text(&["metadata", "deletionTimestamp"]), facts.now);
    let lead = format!("{} has been terminating{ago}", named(namespace));
    let held_itself = items_of(namespace, &["metadata", "finalizers"]).next().is_some();
    let mut left: BTreeMap<&str, Vec<&Object>> = BTreeMap::new();
    for row in resource_table::all().iter().filter(|row| row.namespaced && row.kind != "Event") {
        let objects = facts.in_namespace(row.kind, namespace.name());
        if !objects.is_empty() {
            left.insert(row.plural, objects);
        }
    }
    if left.is_empty() {
        if held_itself {
            return terminating::any(facts, namespace);
        }
        let summary = format!("{lead} and is empty.");
        return Explanation::unhealthy(namespace, summary).fix("Wait a moment for the deletion to finish.");
    }
    let kinds: Vec<String> = left
        .iter()
        .map(|(plural, objects)| {
            let names: Vec<&str> = objects.iter().map(|object| object.name()).collect();
            format!("{plural} {}", list(&names))
        })
        .collect();
    let explained = Explanation::unhealthy(
        namespace,
        format!("{lead} and is waiting for its content to be deleted ({}).", list(&kinds)),
    );
    let held =
        left.values().flatten().find(|object| items_of(object, &["metadata", "finalizers"]).next().is_some());
    match held {
        Some(held) => explained.caused_by(terminating::any(facts, held)),
        None => {
            // Pods are deleted before all other objects.
            let pods = left.get("pods").into_iter().flatten();
            let first = pods.chain(left.values().flatten()).next().expect("the namespace is not empty");
            let word = first.kind().to_ascii_lowercase();
            let why = facts.command(namespace.name(), format!("why {word}/{}", first.name()));
            explained.fix(format!("Run {why} to see what blocks the first object."))
        }
    }
}
