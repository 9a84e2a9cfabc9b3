//! Defaults that several kinds share.

use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Integer, Parent};
use xebec_model::object;

/// Sets a number that is missing or zero. Go does not distinguish the two.
pub(super) fn set_default_if_zero<P: Parent>(parent: &mut P, field: Field<P, Integer>, value: i64) {
    if field.get(parent) == 0 {
        field.set(parent, value);
    }
}

/// Removes a field that is `""`.
pub(super) fn drop_if_blank<P: Parent, T>(parent: &mut P, field: Field<P, T>) {
    if field.json(parent).is_some_and(|value| value == "") {
        field.remove(parent);
    }
}

/// Gives a field its stored value if an update omits it.
pub(super) fn keep_if_omitted<T>(new: &mut Object, old: &Object, field: Field<Object, T>) {
    if let Some(value) = field.json(old) {
        field.set_default(new, value.clone());
    }
}

/// Gives a new object an empty status, to which a JSON patch can add fields.
pub(super) fn set_empty_status(object: &mut Object) {
    object::STATUS.ensure(object);
}
