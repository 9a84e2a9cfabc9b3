//! Explains objects of all other kinds: by their conditions, and by their last warning event.

use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table;
use xebec_model::{condition, event, object};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::{condition_health, event_time};
use crate::explanation::Explanation;
use crate::wording::{ago, inline_message, since};

/// The kind of an object, unless it is a custom one: those may be named like built-in kinds, and their
/// group has a dot.
pub(crate) fn built_in_kind(object: &Object) -> Option<&str> {
    let api_version = object.api_version();
    let kind = object.kind();
    (!api_version.contains('.') || resource_table::by_kind(api_version, kind).is_some()).then_some(kind)
}

/// The kind of an object as a command names it. Without its group, a custom kind might select another object.
pub(crate) fn kind_argument(object: &Object) -> String {
    let kind = object.kind().to_ascii_lowercase();
    match object.api_version().split_once('/') {
        Some((group, _)) if built_in_kind(object).is_none() => format!("{kind}.{group}"),
        _ => kind,
    }
}

/// Suggests `describe`, which shows all information.
fn suggest_describe(facts: &ClusterFacts, object: &Object) -> String {
    let arguments = format!("describe {} {}", kind_argument(object), object.name());
    format!("Run {} for details.", facts.command(object.namespace(), arguments))
}

/// Explains the state of an object.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    let mut conditions = object::status::CONDITIONS.get(object);
    let failing = conditions.find(|it| {
        condition_health::is_good(condition::TYPE.get(it), condition::STATUS.text(it)) == Some(false)
    });
    if let Some(failing) = failing {
        let message = inline_message(condition::MESSAGE.get(failing));
        let summary = format!(
            "has the condition {}={}{}: {}.",
            condition::TYPE.get(failing),
            condition::STATUS.text(failing),
            since(condition::LAST_TRANSITION_TIME.text(failing), facts.now),
            if message.is_empty() { condition::REASON.get(failing) } else { &message },
        );
        return Explanation::unhealthy(object, summary).fix(suggest_describe(facts, object));
    }
    if let Some(event) = facts.latest_warning(object) {
        let ago = ago(event_time::last_observed_at(event), facts.now)
            .map(|ago| format!(" {ago} ago"))
            .unwrap_or_default();
        let summary = format!("had a warning event{ago}: {}.", inline_message(event::MESSAGE.get(event)));
        return Explanation::unhealthy(object, summary).fix(suggest_describe(facts, object));
    }
    let since = since(object::metadata::CREATION_TIMESTAMP.text(object), facts.now);
    Explanation::healthy(object, format!("has existed{since} and reports no problems."))
}
