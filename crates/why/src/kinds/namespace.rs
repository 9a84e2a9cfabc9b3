//! Explains a Namespace, and for a terminating one the remaining content.

use std::collections::BTreeMap;

use xebec_api::object::Object;
use xebec_kinds::resource_table;

use crate::causes::terminating;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::object_items;
use crate::explanation::Explanation;
use crate::wording::{kind_and_name, list, since};

/// Explains the state of a Namespace.
pub(crate) fn explain(facts: &ClusterFacts, namespace: &Object) -> Explanation {
    if !namespace.is_terminating() {
        let since = since(namespace.text(&["metadata", "creationTimestamp"]), facts.now);
        return Explanation::healthy(
            namespace,
            format!("{} is healthy: it has existed{since}.", kind_and_name(namespace)),
        );
    }
    let ago = since(namespace.text(&["metadata", "deletionTimestamp"]), facts.now);
    let opening = format!("{} has been terminating{ago}", kind_and_name(namespace));
    let has_finalizers = object_items(namespace, &["metadata", "finalizers"]).next().is_some();
    let mut remaining: BTreeMap<&str, Vec<&Object>> = BTreeMap::new();
    for resource in
        resource_table::all().iter().filter(|resource| resource.namespaced && resource.kind() != "Event")
    {
        let objects = facts.in_namespace(resource.kind(), namespace.name());
        if !objects.is_empty() {
            remaining.insert(resource.plural(), objects);
        }
    }
    if remaining.is_empty() {
        if has_finalizers {
            return terminating::explain(facts, namespace);
        }
        let summary = format!("{opening} and is empty.");
        return Explanation::unhealthy(namespace, summary).fix("Wait a moment for the deletion to finish.");
    }
    let kinds: Vec<String> = remaining
        .iter()
        .map(|(plural, objects)| {
            let names: Vec<&str> = objects.iter().map(|object| object.name()).collect();
            format!("{plural} {}", list(&names))
        })
        .collect();
    let explanation = Explanation::unhealthy(
        namespace,
        format!("{opening} and is waiting for its content to be deleted ({}).", list(&kinds)),
    );
    let blocked = remaining
        .values()
        .flatten()
        .find(|object| object_items(object, &["metadata", "finalizers"]).next().is_some());
    match blocked {
        Some(blocked) => explanation.caused_by(terminating::explain(facts, blocked)),
        None => {
            // Pods are deleted before all other objects.
            let pods = remaining.get("pods").into_iter().flatten();
            let first = pods.chain(remaining.values().flatten()).next().expect("the namespace is not empty");
            let kind = first.kind().to_ascii_lowercase();
            let command = facts.command(namespace.name(), format!("why {kind}/{}", first.name()));
            explanation.fix(format!("Run {command} to see what blocks the first object."))
        }
    }
}
