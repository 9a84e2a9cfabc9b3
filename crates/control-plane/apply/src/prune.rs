//! Removes the fields that an applier has dropped from its configuration and that nobody else owns.
//!
//! Paths of different versions cannot be compared. So a trial object loses everything that the
//! applier owned, and then passes through the version of each owner, where it regains what they own.
//! What the applier owned and the trial still lacks is abandoned.

use std::collections::BTreeMap;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value};

use crate::field_set::{FieldSet, field_step};
use crate::kind_versions::{KindVersions, in_version};
use crate::managed_fields::OwnedFields;
use crate::merge_schema::{MergeSchema, TypeCursor};
use crate::ownership::UNOWNED_FIELDS;
use crate::typed_value::{TypedValue, item_steps};

/// Prunes `merged`, which is in `version`. `previous` is what the applier owned before, and `owned`
/// is what anyone owns now, by version.
pub(crate) async fn prune(
    kind: &dyn KindVersions,
    merged: Object,
    version: &str,
    previous: &OwnedFields,
    owned: BTreeMap<&str, FieldSet>,
) -> Result<Object, ApiError> {
    let Some(schema) = kind.schema(&previous.version) else { return Ok(merged) };
    let merged = in_version(kind, merged, version, &previous.version).await?;
    let mut candidates = with_declared_parents(previous.fields.clone(), schema.root());
    candidates.remove(&UNOWNED_FIELDS);
    let trial = without(&schema, merged.clone(), &candidates);
    let trial = restore_owned(kind, merged.clone(), trial, &previous.version, owned).await?;
    let abandoned = candidates.remove(&missing_paths(&schema, &merged, &trial));
    in_version(kind, without(&schema, merged, &abandoned), &previous.version, version).await
}

/// Gives `trial` back the owned fields of `whole`. Both objects and the result are in `version`.
async fn restore_owned(
    kind: &dyn KindVersions,
    mut whole: Object,
    mut trial: Object,
    version: &str,
    owned: BTreeMap<&str, FieldSet>,
) -> Result<Object, ApiError> {
    // The present version comes first, since a conversion may need the fields that it restores.
    let mut owned: Vec<_> = owned.into_iter().collect();
    owned.sort_by_key(|(other, _)| *other != version);
    let mut current = version;
    for (next, fields) in owned {
        let Some(schema) = kind.schema(next) else { continue };
        whole = in_version(kind, whole, current, next).await?;
        trial = in_version(kind, trial, current, next).await?;
        let mut missing = missing_paths(&schema, &whole, &trial);
        missing.remove(&with_declared_parents(fields, schema.root()));
        trial = without(&schema, whole.clone(), &missing);
        current = next;
    }
    in_version(kind, trial, current, version).await
}

fn missing_paths(schema: &MergeSchema, whole: &Object, trial: &Object) -> FieldSet {
    let paths =
        |object| with_declared_parents(TypedValue::new(schema, object).applied_paths(), schema.root());
    let mut missing = paths(whole);
    missing.remove(&paths(trial));
    missing
}

/// Adds the declared fields that lead to members. So when the last owned field of a probe is pruned, the
/// whole probe is removed, including its defaults.
fn with_declared_parents(mut fields: FieldSet, cursor: TypeCursor<'_>) -> FieldSet {
    for (step, child) in fields.children.iter_mut().filter(|(_, child)| !child.children.is_empty()) {
        *child = with_declared_parents(std::mem::take(child), cursor.child(step));
        child.is_member |= step.strip_prefix("f:").is_some_and(|name| cursor.declares(name));
    }
    fields
}

fn without(schema: &MergeSchema, mut object: Object, paths: &FieldSet) -> Object {
    remove_entries(schema.root(), object.as_map_mut(), paths);
    object
}

fn remove_entries(cursor: TypeCursor<'_>, map: &mut Map, paths: &FieldSet) {
    map.retain(|name, value| trim(cursor.field(name), value, paths.children.get(&field_step(name))));
}

/// Removes the paths below a value, and returns whether the value itself stays. As in Kubernetes, an
/// emptied map or list becomes null.
fn trim(cursor: TypeCursor<'_>, value: &mut Value, paths: Option<&FieldSet>) -> bool {
    let Some(paths) = paths else { return true };
    let is_emptied = match value {
        _ if paths.is_member => return false,
        Value::Object(map) => {
            remove_entries(cursor, map, paths);
            map.is_empty()
        }
        Value::Array(items) => {
            let mut steps = item_steps(cursor, items).into_iter().flatten();
            items.retain_mut(|item| {
                trim(cursor.item(), item, steps.next().and_then(|step| paths.children.get(&step)))
            });
            items.is_empty()
        }
        _ => false,
    };
    if is_emptied {
        *value = Value::Null;
    }
    true
}
