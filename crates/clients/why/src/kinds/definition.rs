//! Explains a CustomResourceDefinition: why its kind is not served, or what delays its deletion.

use xebec_apimachinery::object::Object;
use xebec_kinds::custom::{CLEANUP_FINALIZER, is_established};
use xebec_model::custom_resource_definition::spec;
use xebec_model::custom_resource_definition_version::{NAME, SERVED};
use xebec_model::{ConditionStatus, condition, object};

use crate::causes::terminating;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{inline_message, list};

/// Explains the state of a definition.
pub(crate) fn explain(facts: &ClusterFacts, definition: &Object) -> Explanation {
    if definition.is_terminating() {
        return explain_deletion(facts, definition);
    }
    if let Some(refused) = explain_refusal(definition) {
        return refused;
    }
    let served = spec::VERSIONS.get(definition).filter(|version| SERVED.get(version));
    let versions: Vec<&str> = served.map(|version| NAME.get(version)).collect();
    if versions.is_empty() {
        return Explanation::unhealthy(definition, "serves no version.")
            .fix("Set served to true in one of its spec.versions.");
    }
    Explanation::healthy(definition, format!("is healthy: it serves {}.", list(&versions)))
}

/// `None` if the definition is established under the names in its spec.
fn explain_refusal(definition: &Object) -> Option<Explanation> {
    let failure = |name: &str| {
        let failed = condition::find_with(definition, name, ConditionStatus::False)?;
        Some(inline_message(condition::MESSAGE.get(failed)))
    };
    let (cause, fix) = if let Some(conflict) = failure("NamesAccepted") {
        let group = spec::GROUP.get(definition);
        (format!("{conflict} in the group {group}"), "Choose another name in spec.names.".to_owned())
    } else if let Some(violation) = failure("Established") {
        (violation, format!("Correct it with `xctl edit crd {}`.", definition.name()))
    } else if is_established(definition) {
        return None;
    } else {
        ("the leader has not checked it yet".to_owned(), "Check again in a few seconds.".to_owned())
    };
    let state = if is_established(definition) { "keeps its earlier names" } else { "is not established" };
    Some(Explanation::unhealthy(definition, format!("{state}: {cause}.")).fix(fix))
}

/// Never suggests removing the cleanup finalizer, which would leave the objects behind.
fn explain_deletion(facts: &ClusterFacts, definition: &Object) -> Explanation {
    if !object::metadata::FINALIZERS.get(definition).contains(CLEANUP_FINALIZER) {
        return terminating::explain(facts, definition);
    }
    let waiting = Explanation::unhealthy(definition, "is waiting for its objects to be deleted.");
    let mut objects = facts.custom_objects().get(definition.name()).into_iter().flatten();
    match objects.find(|object| object.is_terminating()) {
        Some(blocked) => waiting.caused_by(terminating::explain(facts, blocked)),
        None => waiting.fix(format!("Run `xctl get {} -A` to see what is left.", definition.name())),
    }
}
