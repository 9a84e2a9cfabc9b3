//! The OpenAPI keywords that restrict one value. Each ignores the values of other types.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use xebec_cel::{CostBudget, EvalError};
use xebec_json::{Number, Value};
use xebec_model::JsonSchema;
use xebec_model::field::{Boolean, Field};
use xebec_model::json_schema::{EXCLUSIVE_MAXIMUM, EXCLUSIVE_MINIMUM, TYPE};
use xebec_schema::field_path::FieldPath;

use super::correlation::{canonical_json, identity};
use super::formats::{self, FormatCheck};
use crate::findings::{Violation, quote_text};
use crate::schema_node::{array, text};

/// The relative error that a quotient of doubles may have and still be whole.
const MULTIPLE_TOLERANCE: f64 = 1e-9;

#[derive(Debug)]
pub(crate) enum Constraint {
    Enum {
        allowed: BTreeSet<String>,
        listing: String,
    },
    /// A number must be on this side of the limit.
    Bound {
        limit: Number,
        side: Ordering,
        is_exclusive: bool,
    },
    MultipleOf(Number),
    Int32,
    MinSize(SizeUnit, usize),
    MaxSize(SizeUnit, usize),
    Pattern(String),
    Format(String, FormatCheck),
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum SizeUnit {
    Chars,
    Items,
    Properties,
}

impl SizeUnit {
    fn measure(self, value: &Value) -> Option<usize> {
        match (self, value) {
            (Self::Chars, Value::String(text)) => Some(text.chars().count()),
            (Self::Items, Value::Array(items)) => Some(items.len()),
            (Self::Properties, Value::Object(fields)) => Some(fields.len()),
            _ => None,
        }
    }
}

impl Constraint {
    pub(crate) fn compile_all(schema: &JsonSchema) -> Vec<Self> {
        let keywords = schema.json().as_object().into_iter().flatten();
        keywords.filter_map(|(keyword, value)| Self::compile(keyword, value, schema)).collect()
    }

    fn compile(keyword: &str, value: &Value, schema: &JsonSchema) -> Option<Self> {
        let size = value.as_f64().map(|size| size as usize);
        let bound = |side, flag: Field<_, Boolean>| {
            Some(Self::Bound { limit: value.as_number()?.clone(), side, is_exclusive: flag.get(schema) })
        };
        Some(match keyword {
            "enum" if !array(value).is_empty() => Self::from_choices(array(value)),
            "minimum" => bound(Ordering::Greater, EXCLUSIVE_MINIMUM)?,
            "maximum" => bound(Ordering::Less, EXCLUSIVE_MAXIMUM)?,
            "multipleOf" => Self::MultipleOf(value.as_number()?.clone()),
            "minLength" => Self::MinSize(SizeUnit::Chars, size?),
            "maxLength" => Self::MaxSize(SizeUnit::Chars, size?),
            "minItems" => Self::MinSize(SizeUnit::Items, size?),
            "maxItems" => Self::MaxSize(SizeUnit::Items, size?),
            "minProperties" => Self::MinSize(SizeUnit::Properties, size?),
            "maxProperties" => Self::MaxSize(SizeUnit::Properties, size?),
            "pattern" => Self::Pattern(value.as_str()?.to_owned()),
            "format" if value == "int32" && TYPE.get(schema) == "integer" => Self::Int32,
            "format" => Self::Format(text(value).to_owned(), formats::find(text(value))?),
            _ => return None,
        })
    }

    fn from_choices(choices: &[Value]) -> Self {
        let shown: Vec<_> =
            choices.iter().map(|choice| quote_text(choice.as_str().unwrap_or(&choice.to_string()))).collect();
        Self::Enum { allowed: choices.iter().map(canonical_json).collect(), listing: shown.join(", ") }
    }

    /// Fails only when the budget ends.
    pub(super) fn check(
        &self,
        value: &Value,
        path: &FieldPath<'_>,
        budget: &mut CostBudget,
    ) -> Result<Option<Violation>, EvalError> {
        budget.charge_bytes(text(value).len())?;
        let should = |demand: String| {
            Violation::invalid(value, &format!("{} in body should {demand}", path.to_text()))
        };
        Ok(match (self, value) {
            (Self::Enum { allowed, listing }, _) => (!allowed.contains(&identity(value, &[], budget)?))
                .then(|| Violation::unsupported(value, listing)),
            (Self::MaxSize(unit, max), _) => {
                unit.measure(value).filter(|size| size > max).map(|size| match unit {
                    SizeUnit::Chars => Violation::too_long(*max),
                    _ => Violation::too_many(size, *max),
                })
            }
            (Self::MinSize(unit, min), _) if unit.measure(value).is_some_and(|size| size < *min) => {
                Some(should(match unit {
                    SizeUnit::Chars => format!("be at least {min} chars long"),
                    SizeUnit::Items => format!("have at least {min} items"),
                    SizeUnit::Properties => format!("have at least {min} properties"),
                }))
            }
            (Self::Pattern(pattern), Value::String(text)) => match budget.is_match(pattern, text) {
                Err(EvalError::Failed(why)) => {
                    Some(should(format!("match '{pattern}', but the pattern is invalid: {why}")))
                }
                is_match => (!is_match?).then(|| should(format!("match '{pattern}'"))),
            },
            (Self::Format(name, is_valid), Value::String(text)) if !is_valid(text) => {
                Some(Violation::wrong_type(text, name, path))
            }
            (_, Value::Number(number)) => self.unmet_demand(number).map(should),
            _ => None,
        })
    }

    fn unmet_demand(&self, number: &Number) -> Option<String> {
        match self {
            Self::Bound { limit, side, is_exclusive } => {
                let order = compare(number, limit)?;
                let direction = if side.is_lt() { "less" } else { "greater" };
                let or_equal = if *is_exclusive { "" } else { " or equal to" };
                let is_met = order == *side || order.is_eq() && !is_exclusive;
                let limit = limit.as_f64()?;
                (!is_met).then(|| format!("be {direction} than{or_equal} {limit}"))
            }
            Self::MultipleOf(factor) if !is_multiple(number, factor)? => {
                Some(format!("be a multiple of {factor}"))
            }
            Self::Int32 if i32::try_from(number.as_f64()? as i64).is_err() => {
                Some("be of type integer with format int32".into())
            }
            _ => None,
        }
    }
}

fn compare(number: &Number, limit: &Number) -> Option<Ordering> {
    match number.as_i64().zip(limit.as_i64()) {
        Some((number, limit)) => Some(number.cmp(&limit)),
        None => number.as_f64()?.partial_cmp(&limit.as_f64()?),
    }
}

fn is_multiple(number: &Number, factor: &Number) -> Option<bool> {
    let factor = factor.as_f64()?;
    if factor.fract() == 0.0
        && let Some(number) = number.as_i64()
    {
        return Some(number.checked_rem(factor as i64) == Some(0));
    }
    let quotient = number.as_f64()? / factor;
    Some((quotient - quotient.round()).abs() <= quotient.abs() * MULTIPLE_TOLERANCE)
}
