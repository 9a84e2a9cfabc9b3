//! A reference to a field of an object, for validation: the field's value and its path.
//!
//! A missing field has the value `null`. Errors name the path, as in `spec.containers[0].image`.

mod path_text;

use std::collections::BTreeSet;
use std::marker::PhantomData;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::json_size;
use xebec_apimachinery::name::RuleResult;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::Value;
use xebec_model::field::{self, Choice, Field, FieldType, HasZero, Json, List, Map, Part};

pub(crate) use self::path_text::PathText;

/// How much of a value an error quotes.
const MAX_QUOTED_BYTES: usize = 1 << 10;
/// A larger list or map is not quoted: each of its items may cause an error that names it.
const MAX_QUOTED_VALUES: usize = 256;

static MISSING: Value = Value::Null;

/// A value of the type `T` and its path.
pub(crate) struct FieldRef<'a, T = Json> {
    pub(crate) path: PathText,
    pub(crate) value: &'a Value,
    value_type: PhantomData<fn() -> T>,
}

impl<T> Clone for FieldRef<'_, T> {
    fn clone(&self) -> Self {
        self.cast()
    }
}

impl<'a, S: 'static> FieldRef<'a, Part<S>> {
    /// The part, for reading its fields without their paths.
    pub(crate) fn part(&self) -> &'a Part<S> {
        Part::from_json(self.value)
    }

    /// A field of this part.
    pub(crate) fn at<T>(&self, field: Field<Part<S>, T>) -> FieldRef<'a, T> {
        FieldRef::new(self.path.field(field.path()), field.json(self.part()))
    }

    /// A field of this part, if it is set.
    pub(crate) fn find<T>(&self, field: Field<Part<S>, T>) -> Option<FieldRef<'a, T>> {
        self.has(field).then(|| self.at(field))
    }

    /// Whether a field of this part is set.
    pub(crate) fn has<T>(&self, field: Field<Part<S>, T>) -> bool {
        field.is_set(self.part())
    }

    /// A field of this part as it is written, even if it is no value of its enum.
    pub(crate) fn text_of<T>(&self, field: Field<Part<S>, T>) -> &'a str {
        field.text(self.part())
    }

    /// The value of a field of this part, or the zero value.
    pub(crate) fn get<T: HasZero>(&self, field: Field<Part<S>, T>) -> T::Read<'a> {
        field.get(self.part())
    }

    /// The items of a list of this part.
    pub(crate) fn items<T>(&self, list: Field<Part<S>, List<T>>) -> Vec<FieldRef<'a, T>> {
        self.find(list).map(|list| list.elements()).unwrap_or_default()
    }
}

impl<'a, T> FieldRef<'a, List<T>> {
    /// The items of this list.
    pub(crate) fn elements(&self) -> Vec<FieldRef<'a, T>> {
        let items = self.value.as_array().into_iter().flatten().enumerate();
        items.map(|(index, value)| FieldRef::new(self.path.item(index), Some(value))).collect()
    }
}

impl<'a, T> FieldRef<'a, Map<T>> {
    /// An entry of this map. Its path has the key after a dot.
    pub(crate) fn key(&self, key: &str) -> FieldRef<'a, T> {
        let value = Map::<Json>::read(self.value).and_then(|map| map.json(key));
        FieldRef::new(self.path.field(&[key]), value)
    }

    /// The entries of this map. Their paths have the key in brackets.
    pub(crate) fn entries(&self) -> Vec<(&'a str, FieldRef<'a, T>)> {
        let entries = self.value.as_object().into_iter().flatten();
        entries.map(|(key, value)| (key.as_str(), FieldRef::new(self.path.entry(key), Some(value)))).collect()
    }
}

impl<T: Choice> FieldRef<'_, T> {
    /// Whether the field has this value.
    pub(crate) fn is(&self, value: T) -> bool {
        self.text() == value.as_str()
    }

    /// Requires a value of the enum, unless the field is empty.
    pub(crate) fn validate_choice(&self, errors: &mut Vec<FieldError>) {
        self.validate_one_of(T::NAMES, errors);
    }

    /// Requires a value of the enum.
    pub(crate) fn require_choice(&self, errors: &mut Vec<FieldError>) {
        self.require_one_of(T::NAMES, errors);
    }
}

impl<'a, T> FieldRef<'a, T> {
    pub(crate) fn new(path: PathText, value: Option<&'a Value>) -> Self {
        Self { path, value: value.unwrap_or(&MISSING), value_type: PhantomData }
    }

    /// A field of an object.
    pub(crate) fn in_object(object: &'a Object, field: Field<Object, T>) -> Self {
        Self::new(PathText::default().field(field.path()), field.json(object))
    }

    /// The same field as another type, for rules that serve types of the same form.
    pub(crate) fn cast<U>(&self) -> FieldRef<'a, U> {
        FieldRef::new(self.path.clone(), Some(self.value))
    }

    /// The quantity in this field, if it is a string with a valid one.
    pub(crate) fn quantity(&self) -> Option<Quantity> {
        Quantity::parse(self.value.as_str()?).ok()
    }

    pub(crate) fn map(&self) -> Option<&'a xebec_json::Map> {
        self.value.as_object()
    }

    pub(crate) fn is_set(&self) -> bool {
        !self.value.is_null()
    }

    /// The string value, or `""` if this is not a string.
    pub(crate) fn text(&self) -> &'a str {
        self.value.as_str().unwrap_or_default()
    }

    pub(crate) fn int(&self) -> Option<i64> {
        self.value.as_i64()
    }

    pub(crate) fn is_true(&self) -> bool {
        self.value == &Value::Bool(true)
    }

    /// Null, `""`, `[]` or `{}`.
    pub(crate) fn is_empty(&self) -> bool {
        field::is_empty(self.value)
    }

    // ---- errors ----

    fn quoted(&self) -> String {
        if json_size::has_more_values([self.value], MAX_QUOTED_VALUES) {
            return if self.value.is_array() { "[…]" } else { "{…}" }.to_owned();
        }
        shorten(self.value.to_string(), MAX_QUOTED_BYTES)
    }

    pub(crate) fn required(&self, detail: &str) -> FieldError {
        let colon = if detail.is_empty() { "" } else { ": " };
        FieldError::required(&self.path, format!("Required value{colon}{detail}"))
    }

    pub(crate) fn invalid(&self, detail: &str) -> FieldError {
        // Kubernetes shows a missing string as an empty one.
        let value = if self.is_set() { self.quoted() } else { "\"\"".to_owned() };
        FieldError::invalid(&self.path, format!("Invalid value: {value}: {detail}"))
    }

    pub(crate) fn forbidden(&self, detail: &str) -> FieldError {
        FieldError::forbidden(&self.path, format!("Forbidden: {detail}"))
    }

    pub(crate) fn duplicate(&self) -> FieldError {
        let message = format!("Duplicate value: {}", self.quoted());
        FieldError::new("FieldValueDuplicate", &self.path, message)
    }

    pub(crate) fn not_supported(&self, supported: &[&str]) -> FieldError {
        FieldError::not_supported(&self.path, self.text(), supported)
    }

    /// The error for a reference to something that does not exist.
    pub(crate) fn not_found(&self) -> FieldError {
        FieldError::new("FieldValueNotFound", &self.path, format!("Not found: {}", self.quoted()))
    }

    pub(crate) fn too_long(&self, max_bytes: usize) -> FieldError {
        let message = format!("Too long: may not be more than {max_bytes} bytes");
        FieldError::new("FieldValueTooLong", &self.path, message)
    }

    // ---- rules that several kinds share ----

    /// Applies `rule` to a string. Skips any other value.
    pub(crate) fn validate(&self, rule: fn(&str) -> RuleResult, errors: &mut Vec<FieldError>) {
        if let Some(text) = self.value.as_str() {
            errors.extend(rule(text).err().map(|detail| self.invalid(&detail)));
        }
    }

    /// Applies `rule` to a string that is not empty: `""` means that the field is not set.
    pub(crate) fn validate_unless_empty(&self, rule: fn(&str) -> RuleResult, errors: &mut Vec<FieldError>) {
        if !self.is_empty() {
            self.validate(rule, errors);
        }
    }

    /// Requires a value that is not empty.
    pub(crate) fn require_value(&self, errors: &mut Vec<FieldError>) {
        self.require_value_with("", errors);
    }

    /// Like [`FieldRef::require_value`], with a `detail` in the error.
    pub(crate) fn require_value_with(&self, detail: &str, errors: &mut Vec<FieldError>) {
        if self.is_empty() {
            errors.push(self.required(detail));
        }
    }

    /// Requires a string that is not empty and applies `rule` to it.
    pub(crate) fn require(&self, rule: fn(&str) -> RuleResult, errors: &mut Vec<FieldError>) {
        if self.text().is_empty() { errors.push(self.required("")) } else { self.validate(rule, errors) }
    }

    /// Requires one of the `supported` strings, unless the field is empty.
    pub(crate) fn validate_one_of(&self, supported: &[&str], errors: &mut Vec<FieldError>) {
        if !self.text().is_empty() && !supported.contains(&self.text()) {
            errors.push(self.not_supported(supported));
        }
    }

    /// Requires one of the `supported` strings.
    pub(crate) fn require_one_of(&self, supported: &[&str], errors: &mut Vec<FieldError>) {
        if self.text().is_empty() {
            errors.push(self.required(""))
        } else {
            self.validate_one_of(supported, errors)
        }
    }

    /// Rejects any value.
    pub(crate) fn forbid(&self, detail: &str, errors: &mut Vec<FieldError>) {
        if self.is_set() {
            errors.push(self.forbidden(detail));
        }
    }

    /// Rejects a negative number.
    pub(crate) fn validate_not_negative(&self, errors: &mut Vec<FieldError>) {
        self.validate_at_least(0, errors);
    }

    /// Rejects a number less than `min`.
    pub(crate) fn validate_at_least(&self, min: i64, errors: &mut Vec<FieldError>) {
        if self.int().is_some_and(|n| n < min) {
            errors.push(self.invalid(&format!("must be greater than or equal to {min}")));
        }
    }

    /// Rejects a number outside `min..=max`.
    pub(crate) fn validate_between(&self, min: i64, max: i64, errors: &mut Vec<FieldError>) {
        if self.int().is_some_and(|number| !(min..=max).contains(&number)) {
            errors.push(self.invalid(&format!("must be between {min} and {max}, inclusive")));
        }
    }

    /// Rejects a string that is in `seen`, and adds any other to it.
    pub(crate) fn reject_duplicate(&self, seen: &mut BTreeSet<&'a str>, errors: &mut Vec<FieldError>) {
        if !seen.insert(self.text()) {
            errors.push(self.duplicate());
        }
    }

    /// Rejects a list or a map with more than `max` items.
    pub(crate) fn validate_max_items(&self, max: usize, errors: &mut Vec<FieldError>) {
        let count = self.value.as_array().map(Vec::len).or(self.map().map(xebec_json::Map::len)).unwrap_or(0);
        if count > max {
            let message = format!("Too many: {count}: must have at most {max} items");
            errors.push(FieldError::new("FieldValueTooMany", &self.path, message));
        }
    }

    /// Rejects a number that is not a valid port.
    pub(crate) fn validate_port(&self, errors: &mut Vec<FieldError>) {
        if let Some(number) = self.int() {
            errors.extend(
                xebec_apimachinery::name::port_number(number).err().map(|detail| self.invalid(&detail)),
            );
        }
    }

    /// Requires a valid port number.
    pub(crate) fn require_port(&self, errors: &mut Vec<FieldError>) {
        if self.int().is_none() { errors.push(self.required("")) } else { self.validate_port(errors) }
    }

    /// Requires a valid port number or port name.
    pub(crate) fn validate_port_or_name(&self, errors: &mut Vec<FieldError>) {
        self.require_value(errors);
        self.validate_port(errors);
        self.validate_unless_empty(xebec_apimachinery::name::port_name, errors);
    }

    /// Requires the same value as in the `old` version of the object.
    pub(crate) fn validate_immutable(&self, old: &FieldRef<'_, T>, errors: &mut Vec<FieldError>) {
        if self.value != old.value {
            errors.push(self.invalid("field is immutable"));
        }
    }
}

/// An error for each of these immutable fields that an update changes.
pub(crate) fn validate_unchanged<T>(
    new: &Object,
    old: &Object,
    fields: &[Field<Object, T>],
) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for &field in fields {
        FieldRef::in_object(new, field).validate_immutable(&FieldRef::in_object(old, field), &mut errors);
    }
    errors
}
