//! The normal form, in which objects are stored: without the zero values that a Go client drops when it
//! writes an object back, with times as Go prints them, and with resources in whole thousandths.
//!
//! Stored objects may predate it. They are never rewritten for their form alone.

use std::borrow::Cow;

use xebec_apimachinery::quantity::Quantity;
use xebec_apimachinery::time;
use xebec_json::{Map, Value};

use crate::equality::{is_same_field, is_zero};
use crate::schema_table::{FieldSchema, MICRO_TIME, QUANTITY, Shape, TIME, TypeSchema};

/// How many levels of structs [`keep_unchanged`] searches for unchanged parts. The deepest part that matters
/// is the pod template of a CronJob, `spec.jobTemplate.spec.template`.
const MAX_PART_DEPTH: usize = 4;

/// Brings a value of a type into the normal form. Unknown fields and embedded JSON stay as they are.
pub fn normalize(schema: &TypeSchema, map: &mut Map) {
    if let Some(normal) = normal_struct(schema, map) {
        *map = normal;
    }
}

/// The normal form of a struct, or `None` if it has that form. So the parts that need no change stay shared.
fn normal_struct(schema: &TypeSchema, map: &Map) -> Option<Map> {
    let mut changed = None;
    for (name, value) in map {
        let Some(field) = schema.field(name) else { continue };
        let normal = normal_value(&field.shape, value);
        if is_omitted(field, normal.as_ref().unwrap_or(value)) {
            changed.get_or_insert_with(|| map.clone()).remove(name);
        } else if let Some(normal) = normal {
            changed.get_or_insert_with(|| map.clone()).insert(name.clone(), normal);
        }
    }
    changed
}

/// The same for a value of any shape.
fn normal_value(shape: &Shape, value: &Value) -> Option<Value> {
    match (shape.for_value(value), value) {
        (Shape::List(item), Value::Array(items)) => normal_items(item, items).map(Value::Array),
        (Shape::Map(item), Value::Object(entries)) => normal_entries(item, entries).map(Value::Object),
        (shape, Value::Object(map)) => normal_struct(shape.struct_type()?, map).map(Value::Object),
        (Shape::Type(name), Value::String(text)) => if_owned(canonical_time(name, text)).map(Value::from),
        _ => None,
    }
}

fn normal_items(shape: &Shape, items: &[Value]) -> Option<Vec<Value>> {
    let mut changed = None;
    for (index, item) in items.iter().enumerate() {
        if let Some(normal) = normal_value(shape, item) {
            changed.get_or_insert_with(|| items.to_vec())[index] = normal;
        }
    }
    changed
}

fn normal_entries(shape: &Shape, entries: &Map) -> Option<Map> {
    let has_amounts = *shape == Shape::Type(QUANTITY);
    let mut changed = None;
    for (key, value) in entries {
        let normal = if has_amounts { if_owned(rounded_amount(value)) } else { normal_value(shape, value) };
        if let Some(normal) = normal {
            changed.get_or_insert_with(|| entries.clone()).insert(key.clone(), normal);
        }
    }
    changed
}

fn if_owned<T: ToOwned + ?Sized>(value: Cow<'_, T>) -> Option<T::Owned> {
    match value {
        Cow::Owned(changed) => Some(changed),
        Cow::Borrowed(_) => None,
    }
}

/// Whether the normal form lacks a field with this value. Go writes a struct even if it is empty.
pub(crate) fn is_omitted(field: &FieldSchema, value: &Value) -> bool {
    let is_struct = matches!(field.shape, Shape::Type(_)) && value.is_object();
    value.is_null() || (field.omit_empty && !is_struct && is_zero(Some(field), value))
}

/// An amount in a map of resources, rounded up to a thousandth.
pub(crate) fn rounded_amount(amount: &Value) -> Cow<'_, Value> {
    let finer = amount.as_str().filter(|text| text.ends_with(['u', 'n']));
    match finer.and_then(|text| i64::try_from(Quantity::parse(text).ok()?.millis()).ok()) {
        Some(millis) => Cow::Owned(Quantity::from_millis(millis).to_string().into()),
        None => Cow::Borrowed(amount),
    }
}

/// A time in UTC with the precision of its type. Returns values of other types unchanged.
pub(crate) fn canonical_time<'t>(type_name: &str, text: &'t str) -> Cow<'t, str> {
    let (pattern, print): (&str, fn(_) -> String) = match type_name {
        TIME => ("0000-00-00T00:00:00Z", time::rfc3339),
        MICRO_TIME => ("0000-00-00T00:00:00.000000Z", time::rfc3339_micro),
        _ => return text.into(),
    };
    if text.bytes().map(|byte| if byte.is_ascii_digit() { b'0' } else { byte }).eq(pattern.bytes()) {
        return text.into();
    }
    time::parse(text).map_or(text.into(), |time| print(time).into())
}

/// Gives the parts of `new` that mean the same as in `old` the exact JSON that they have there.
///
/// An update without effect then equals the stored object, and one that only scales a Deployment keeps the
/// bytes of its template. Controllers hash those, and masters of earlier releases compare them.
pub fn keep_unchanged(schema: &TypeSchema, new: &mut Map, old: &Map) {
    new.retain(|name, value| old.contains_key(name) || !is_zero(schema.field(name), value));
    for (name, value) in old {
        if !new.contains_key(name) && is_zero(schema.field(name), value) {
            new.insert(name.clone(), value.clone());
        }
    }
    keep_unchanged_parts(schema, new, old, MAX_PART_DEPTH);
}

fn keep_unchanged_parts(schema: &TypeSchema, new: &mut Map, old: &Map, levels: usize) {
    for (name, value) in new {
        let Some(stored) = old.get(name).filter(|stored| *stored != value) else { continue };
        let field = schema.field(name);
        if is_same_field(field, Some(value), Some(stored)) {
            value.clone_from(stored);
        } else if levels > 1
            && let Some(part) = field.and_then(|field| field.shape.struct_type())
            && let (Value::Object(new), Value::Object(old)) = (value, stored)
        {
            keep_unchanged_parts(part, new, old, levels - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;
    use crate::equality::is_equivalent;
    use crate::schema_table;

    fn replica_set() -> &'static TypeSchema {
        schema_table::for_kind("apps/v1", "ReplicaSet").expect("a schema")
    }

    fn map(value: Value) -> Map {
        xebec_json::from_value(&value).expect("a map")
    }

    fn verbose() -> Map {
        map(json!({
            "metadata": {"annotations": {}, "labels": {"a": ""}, "creationTimestamp": "2026-11-24T11:00:00.5+01:00"},
            "spec": {"replicas": 0, "minReadySeconds": 0, "template": {"spec": {
                "hostNetwork": false, "hostUsers": false, "tolerations": [],
                "volumes": [{"name": "v", "emptyDir": {"medium": ""}}],
                "containers": [{"args": [""], "resources": {"limits": {}}}]}}},
            "status": {"replicas": 0, "readyReplicas": 0},
        }))
    }

    fn normal() -> Map {
        map(json!({
            "metadata": {"labels": {"a": ""}, "creationTimestamp": "2026-11-24T10:00:00Z"},
            "spec": {"replicas": 0, "template": {"spec": {
                "hostUsers": false,
                "volumes": [{"name": "v", "emptyDir": {}}],
                "containers": [{"args": [""], "resources": {}}]}}},
            "status": {"replicas": 0},
        }))
    }

    #[test]
    fn only_what_go_omits_is_dropped() {
        for mut object in [verbose(), normal()] {
            assert!(is_equivalent(replica_set(), &object, &normal()));
            normalize(replica_set(), &mut object);
            assert_eq!(object, normal());
        }
    }

    #[test]
    fn unchanged_parts_keep_their_stored_form() {
        let mut same = normal();
        same.remove("status");
        keep_unchanged(replica_set(), &mut same, &verbose());
        assert_eq!(same, verbose());

        let mut scaled = normal();
        scaled["spec"]["replicas"] = 2.into();
        keep_unchanged(replica_set(), &mut scaled, &verbose());
        assert_eq!(scaled["spec"], json!({"replicas": 2, "template": verbose()["spec"]["template"]}));
    }

    #[test]
    fn resources_are_rounded_unless_they_are_stored_finer() {
        let with_cpu = |cpu: &str| map(json!({"spec": {"template": {"spec": {"overhead": {"cpu": cpu}}}}}));
        let mut written = with_cpu("100u");
        normalize(replica_set(), &mut written);
        assert_eq!(written, with_cpu("1m"));
        keep_unchanged(replica_set(), &mut written, &with_cpu("100u"));
        assert_eq!(written, with_cpu("100u"));
    }
}
