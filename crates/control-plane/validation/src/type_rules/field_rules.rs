//! Checks a single field against its rules.

#![allow(clippy::disallowed_methods, reason = "the names come from the schema table")]

use std::collections::HashSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::{Map, Value};
use xebec_model::field::is_empty;
use xebec_schema::field_path::{FieldPath, PathSegment};
use xebec_schema::schema_table::{FieldSchema, QUANTITY, Scalar, Shape};

use super::formats::{self, Format};
use super::located_value::LocatedValue;

/// All rules of a field.
pub(super) struct FieldRules {
    pub(super) field: &'static FieldSchema,
    /// Where the field must be set.
    pub(super) presence: RuleScope,
    /// Where it must have a value of its enum.
    pub(super) choice: RuleScope,
    /// Whether the rules of its type apply.
    pub(super) has_inner_rules: bool,
    /// Exactly one of a type's members must be set.
    pub(super) is_union_member: bool,
    pub(super) of_field: Vec<FieldRule>,
    pub(super) of_values: Vec<ValueRule>,
}

/// Kubernetes enforces little of what the types of a status declare.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RuleScope {
    Never,
    OutsideStatus,
    Always,
}

/// A rule for a field as a whole.
pub(super) enum FieldRule {
    /// The items of a list differ in these fields, or without any, as a whole.
    Unique(Vec<&'static str>),
    /// It is not sent as `""` or as an empty struct. [`super::BlankValues`] checks that.
    NotBlank,
    MaxItems(usize),
    Keys(Format),
    /// Amounts of resources are not negative, and whole numbers if they count things.
    Amounts,
    /// A number does not exceed the one in another field.
    AtMost(&'static str),
    /// Another field is set too.
    Needs(&'static str),
}

/// A rule for a value, or for each one in a list or a map.
pub(super) enum ValueRule {
    Min(i64),
    Max(i64),
    Positive,
    True,
    MaxBytes(usize),
    OneOf(Vec<&'static str>),
    Format(Format),
}

impl RuleScope {
    fn applies(self, is_status: bool) -> bool {
        self == Self::Always || (self == Self::OutsideStatus && !is_status)
    }
}

impl FieldRules {
    pub(super) fn has_effect(&self) -> bool {
        self.presence != RuleScope::Never
            || self.choice != RuleScope::Never
            || self.has_inner_rules
            || self.is_union_member
            || !self.of_field.is_empty()
            || !self.of_values.is_empty()
    }

    /// Go tells a blank pointer from a missing one, and finds no such value in its enum.
    pub(super) fn refuses_blank(&self) -> bool {
        let is_choice =
            self.field.pointer && self.choice != RuleScope::Never && !self.field.values().any(str::is_empty);
        is_choice || self.of_field.iter().any(|rule| matches!(rule, FieldRule::NotBlank))
    }

    /// Checks the field, whose siblings are in `parent`.
    pub(super) fn check(
        &self,
        located: LocatedValue<'_>,
        parent: &Map,
        is_status: bool,
        errors: &mut Vec<FieldError>,
    ) {
        let LocatedValue { value, path } = located;
        if !self.is_set(value) {
            let is_plain_number = !self.field.pointer
                && matches!(self.field.shape, Shape::Scalar(Scalar::Int32 | Scalar::Int64));
            if self.presence.applies(is_status) {
                errors.push(located.field().required(""));
            } else if is_plain_number {
                errors.extend(self.check_value(LocatedValue { value: &0.into(), path }, is_status));
            }
            return;
        }
        for rule in &self.of_field {
            rule.check(located, parent, errors);
        }
        let check_item =
            |segment, value| self.check_value(LocatedValue { value, path: &path.child(segment) }, is_status);
        match (&self.field.shape, value) {
            (Shape::List(_), Value::Array(items)) => errors.extend(
                items
                    .iter()
                    .enumerate()
                    .filter_map(|(index, item)| check_item(PathSegment::Index(index), item)),
            ),
            (Shape::Map(_), Value::Object(entries)) => errors
                .extend(entries.iter().filter_map(|(key, item)| check_item(PathSegment::Key(key), item))),
            _ => errors.extend(self.check_value(located, is_status)),
        }
    }

    /// Whether Go tells the value from a missing one.
    fn is_set(&self, value: &Value) -> bool {
        if self.field.pointer || matches!(self.field.shape, Shape::Type(_)) {
            !value.is_null()
        } else {
            !is_empty(value)
        }
    }

    fn check_value(&self, located: LocatedValue<'_>, is_status: bool) -> Option<FieldError> {
        if self.choice.applies(is_status) && !self.field.values().any(|allowed| located.value == allowed) {
            return Some(located.field().not_supported(&self.field.values().collect::<Vec<_>>()));
        }
        let number = || match self.field.shape.reference() {
            Some(QUANTITY) => Quantity::from_json(located.value).map(|amount| amount.value()),
            _ => located.value.as_i64().map(i128::from),
        };
        let text = located.value.as_str();
        self.of_values.iter().find_map(|rule| {
            let detail = match rule {
                ValueRule::Min(min) if number()? < i128::from(*min) => {
                    format!("must be greater than or equal to {min}")
                }
                ValueRule::Max(max) if number()? > i128::from(*max) => {
                    format!("must be less than or equal to {max}")
                }
                ValueRule::Positive if number()? <= 0 => "must be greater than zero".to_owned(),
                ValueRule::True if located.value == false => "must be either unset or set to true".to_owned(),
                ValueRule::MaxBytes(max) if text?.len() > *max => {
                    return Some(located.field().too_long(*max));
                }
                ValueRule::OneOf(values) if !values.contains(&text?) => {
                    return Some(located.field().not_supported(values));
                }
                ValueRule::Format(format) => format(text?).err()?,
                _ => return None,
            };
            Some(located.field().invalid(&detail))
        })
    }
}

impl FieldRule {
    fn check(&self, located: LocatedValue<'_>, parent: &Map, errors: &mut Vec<FieldError>) {
        let entries = located.value.as_object().into_iter().flatten();
        match self {
            Self::Unique(keys) => check_unique(located, keys, errors),
            Self::NotBlank => {}
            Self::MaxItems(max) => located.field().validate_max_items(*max, errors),
            Self::Keys(format) => {
                for (key, _) in entries {
                    if let Err(detail) = format(key) {
                        errors.push(
                            LocatedValue { value: &key.as_str().into(), ..located }.field().invalid(&detail),
                        );
                    }
                }
            }
            Self::Amounts => {
                for (resource, value) in entries {
                    if let Some(amount) = Quantity::from_json(value)
                        && let Err(detail) = formats::amount(resource, amount)
                    {
                        let path = &located.path.child(PathSegment::Key(resource));
                        errors.push(LocatedValue { value, path }.field().invalid(&detail));
                    }
                }
            }
            Self::AtMost(other) => {
                if located.value.as_i64() > Some(parent.get(other).and_then(Value::as_i64).unwrap_or(0)) {
                    errors.push(located.field().invalid(&format!("cannot be greater than {other}")));
                }
            }
            Self::Needs(other) => {
                if parent.get(other).is_none_or(|value| !value.is_object() && is_empty(value)) {
                    errors.push(
                        located.field().forbidden(&format!("may not be specified when `{other}` is not set")),
                    );
                }
            }
        }
    }
}

fn check_unique(list: LocatedValue<'_>, keys: &[&str], errors: &mut Vec<FieldError>) {
    let mut seen = HashSet::new();
    for (index, item) in list.value.as_array().into_iter().flatten().enumerate() {
        let identity: Vec<&Value> =
            if keys.is_empty() { vec![item] } else { keys.iter().map(|key| &item[key]).collect() };
        let value = identity[0];
        if !seen.insert(identity) {
            errors.push(
                LocatedValue { value, path: &list.path.child(PathSegment::Index(index)) }.field().duplicate(),
            );
        }
    }
}

/// Requires exactly one member, if the type is a union.
pub(super) fn check_union(
    fields: &[FieldRules],
    map: &Map,
    path: &FieldPath<'_>,
    errors: &mut Vec<FieldError>,
) {
    let members = || fields.iter().filter(|rules| rules.is_union_member);
    let given = members().filter(|rules| map.get(rules.field.name).is_some_and(|value| rules.is_set(value)));
    if members().next().is_some() && given.count() != 1 {
        let names: Vec<_> = members().map(|rules| format!("`{}`", rules.field.name)).collect();
        errors.push(FieldError::invalid(
            path.to_text(),
            format!("Invalid value: must specify exactly one of: {}", names.join(", ")),
        ));
    }
}
