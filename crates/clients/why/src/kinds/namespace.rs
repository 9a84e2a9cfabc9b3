//! Explains a Namespace, and for a terminating one the remaining content.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table;
use xebec_model::{ConditionStatus, condition, object};

use crate::causes::terminating;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::kinds::api_service;
use crate::kinds::generic::kind_argument;
use crate::wording::{inline_message, list, since};

const DISCOVERY_FAILURE: &str = "NamespaceDeletionDiscoveryFailure";
/// The conditions that hold a namespace, each with its fix. Causes come before their effects.
const BLOCKING_CONDITIONS: [(&str, &str); 4] = [
    (DISCOVERY_FAILURE, "Repair or delete the APIService that `xctl get apiservices` shows as unavailable."),
    ("NamespaceDeletionContentFailure", "Check the log of the aggregated API server."),
    ("NamespaceFinalizersRemaining", "Check that the controllers of these finalizers are running."),
    ("NamespaceContentRemaining", "Wait for these objects to be deleted."),
];

/// Explains the state of a Namespace.
pub(crate) fn explain(facts: &ClusterFacts, namespace: &Object) -> Explanation {
    if !namespace.is_terminating() {
        let since = since(object::metadata::CREATION_TIMESTAMP.text(namespace), facts.now);
        return Explanation::healthy(namespace, format!("is healthy: it has existed{since}."));
    }
    let ago = since(object::metadata::DELETION_TIMESTAMP.text(namespace), facts.now);
    let opening = format!("has been terminating{ago}");
    let has_finalizers = !object::metadata::FINALIZERS.get(namespace).is_empty();
    let remaining = remaining_objects(facts, namespace.name());
    if remaining.is_empty() {
        if let Some(reported) = explain_conditions(facts, namespace, &opening) {
            return reported;
        }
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
        .filter(|object| object.is_terminating())
        .find(|object| !object::metadata::FINALIZERS.get(object).is_empty());
    match blocked {
        Some(blocked) => explanation.caused_by(terminating::explain(facts, blocked)),
        None => {
            // Pods are deleted before all other objects.
            let pods = remaining.get("pods").into_iter().flatten();
            let first = pods.chain(remaining.values().flatten()).next().expect("the namespace is not empty");
            let kind = kind_argument(first);
            let command = facts.command(namespace.name(), format!("why {kind}/{}", first.name()));
            explanation.fix(format!("Run {command} to see what blocks the first object."))
        }
    }
}

/// The known objects in a namespace, by the plural of their kind.
fn remaining_objects<'a>(facts: &'a ClusterFacts, namespace: &str) -> BTreeMap<&'a str, Vec<&'a Object>> {
    let rows = resource_table::all().iter().filter(|row| row.namespaced && row.kind() != "Event");
    let built_in = rows.map(|row| (row.plural(), facts.in_namespace(row.kind(), namespace)));
    let custom = facts.custom_objects().iter().map(|(definition, objects)| {
        (definition.as_str(), objects.iter().filter(|object| object.namespace() == namespace).collect())
    });
    built_in.chain(custom).filter(|(_, objects)| !objects.is_empty()).collect()
}

/// Explains content that is not among the facts: aggregated kinds, and kinds that the user may not read.
fn explain_conditions(facts: &ClusterFacts, namespace: &Object, opening: &str) -> Option<Explanation> {
    BLOCKING_CONDITIONS.into_iter().find_map(|(name, fix)| {
        let blocking = condition::find_with(namespace, name, ConditionStatus::True)?;
        if name == DISCOVERY_FAILURE
            && let Some(outage) = api_service::explain_first_outage(facts)
        {
            return Some(Explanation::unhealthy(namespace, format!("{opening}.")).caused_by(outage));
        }
        let summary = format!("{opening}: {}.", inline_message(condition::MESSAGE.get(blocking)));
        Some(Explanation::unhealthy(namespace, summary).fix(fix))
    })
}
