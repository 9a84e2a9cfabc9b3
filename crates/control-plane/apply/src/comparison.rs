//! Finds the paths at which two objects differ. Equal parts are not split, so a small change to a
//! large object is cheap. The order of list items with an identity is no difference.

use xebec_apimachinery::object::Object;
use xebec_json::Value;

use crate::field_set::FieldSet;
use crate::merge_schema::MergeSchema;
use crate::typed_value::{Content, TypedValue};

#[derive(Debug, Default)]
pub(crate) struct FieldChanges {
    /// Added or modified.
    pub(crate) written: FieldSet,
    pub(crate) removed: FieldSet,
}

pub(crate) fn compare(schema: &MergeSchema, old: &Object, new: &Object) -> FieldChanges {
    compare_values(&TypedValue::new(schema, old), &TypedValue::new(schema, new))
}

fn compare_values(old: &TypedValue<'_>, new: &TypedValue<'_>) -> FieldChanges {
    let mut changes = FieldChanges::default();
    if old.content == new.content {
        return changes;
    }
    if matches!(old.content, Content::Duplicates(_)) != matches!(new.content, Content::Duplicates(_)) {
        return FieldChanges { written: new.all_paths(), removed: old.all_paths() };
    }
    let old_parts = old.parts();
    let new_parts = new.parts();
    let has_leaf = (old_parts.is_none() && !is_empty_form(old, new))
        || (new_parts.is_none() && !is_empty_form(new, old));
    let mut old_parts = old_parts.into_iter().flatten().peekable();
    let mut new_parts = new_parts.into_iter().flatten().peekable();
    changes.written.is_member = has_leaf || (old_parts.peek().is_none() && new_parts.peek().is_none());
    for (step, new) in new_parts {
        while let Some((gone, old)) = old_parts.next_if(|(old_step, _)| *old_step < step) {
            changes.removed.attach(|| gone.encode(), old.all_paths());
        }
        let below = match old_parts.next_if(|(old_step, _)| *old_step == step) {
            Some((_, old)) => compare_values(&old, &new),
            None => FieldChanges { written: new.all_paths(), removed: FieldSet::default() },
        };
        changes.written.attach(|| step.encode(), below.written);
        changes.removed.attach(|| step.encode(), below.removed);
    }
    changes.removed.children.extend(old_parts.map(|(gone, old)| (gone.encode(), old.all_paths())));
    changes
}

/// Whether `value` is a null that stands for an empty `other`. Null is a list only if the type allows
/// nothing else.
fn is_empty_form(value: &TypedValue<'_>, other: &TypedValue<'_>) -> bool {
    let forms = value.cursor.forms();
    let is_list = forms.map.is_none() && forms.scalar.is_none();
    value.content == Content::Value(&Value::Null)
        && is_list == matches!(other.content, Content::Value(Value::Array(_)))
}
