//! Merges a configuration into an object. A merge removes no entry and no item; `prune` does.

use std::collections::{BTreeMap, BTreeSet};

use xebec_json::{Map, SmolStr, Value};

use crate::merge_schema::{MergeSchema, TypeCursor};
use crate::typed_value::item_steps;
use crate::validation::{self, AtomicValues};

/// Merges the `ApplyConfiguration` of an admission policy, which owns no fields.
///
/// # Errors
/// What does not fit the schema, and the atomic lists and maps in `patch`: replacing those would drop
/// content that the policy knows nothing of.
pub fn merge_configuration(schema: &MergeSchema, live: &Value, patch: &Value) -> Result<Value, String> {
    let fields = patch.as_object().ok_or("invalid ApplyConfiguration: expected an object")?;
    validation::check(schema, fields, AtomicValues::Refused)
        .map_err(|problems| format!("invalid ApplyConfiguration: {problems}"))?;
    Ok(merge_values(schema.root(), live.clone(), patch))
}

pub(crate) fn merge_entries(cursor: TypeCursor<'_>, live: &mut Map, patch: &Map) {
    for (name, value) in patch {
        let slot = live.entry(name.clone()).or_insert(Value::Null);
        *slot = merge_values(cursor.field(name), slot.take(), value);
    }
}

fn merge_values(cursor: TypeCursor<'_>, live: Value, patch: &Value) -> Value {
    match (live, patch) {
        (Value::Object(mut live), Value::Object(patch)) if cursor.is_granular_map() => {
            merge_entries(cursor, &mut live, patch);
            live.into()
        }
        (Value::Array(live), Value::Array(items)) => {
            merge_items(cursor, live, items).map_or_else(|| patch.clone(), Value::from)
        }
        (Value::Object(live), Value::Null) if cursor.is_granular_map() && !live.is_empty() => live.into(),
        (Value::Array(live), Value::Null) if cursor.item_identity().is_some() && !live.is_empty() => {
            live.into()
        }
        _ => patch.clone(),
    }
}

/// The items of the patch come in its order. The other items keep their places between them.
/// Returns `None` for a list that is replaced.
fn merge_items(cursor: TypeCursor<'_>, live: Vec<Value>, patch: &[Value]) -> Option<Vec<Value>> {
    let live_steps = item_steps(cursor, &live)?;
    let patch_steps = item_steps(cursor, patch)?;
    let positions: BTreeMap<&SmolStr, usize> = patch_steps.iter().zip(0..).collect();
    let mut unplaced: BTreeSet<usize> =
        live_steps.iter().filter_map(|step| positions.get(step).copied()).collect();
    // For each position in the patch: its live item, and the other items that go before it.
    let mut bases: Vec<Option<Value>> = vec![None; patch.len()];
    let mut others_before = vec![Vec::new(); patch.len() + 1];
    let mut next = 0;
    for (step, item) in live_steps.iter().zip(live) {
        let Some(&position) = positions.get(step) else {
            others_before[next].push(item);
            continue;
        };
        // If several live items have this identity, the patch replaces them instead of merging.
        bases[position] = Some(if bases[position].is_none() { item } else { Value::Null });
        if unplaced.first() == Some(&position) {
            unplaced.pop_first();
            next = position + 1;
        }
    }
    for ((others, base), item) in others_before.iter_mut().zip(bases).zip(patch) {
        others.push(merge_values(cursor.item(), base.unwrap_or_default(), item));
    }
    Some(others_before.into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn a_policy_merges_by_key_and_may_not_replace_atomic_values() {
        let pod = |containers: Value| json!({"spec": {"containers": containers}});
        let live = pod(json!([{"name": "a", "image": "x"}]));
        let merge = |patch| merge_configuration(&MergeSchema::for_kind("v1", "Pod"), &live, &pod(patch));
        assert_eq!(
            merge(json!([{"name": "b"}, {"name": "a", "tty": true}])),
            Ok(pod(json!([{"name": "b"}, {"name": "a", "image": "x", "tty": true}])))
        );
        assert_eq!(
            merge(json!([{"name": "a", "args": ["x"]}])).expect_err("args is atomic"),
            r#"invalid ApplyConfiguration: .spec.containers[name="a"].args: may not mutate atomic arrays, maps or structs"#
        );
    }
}
