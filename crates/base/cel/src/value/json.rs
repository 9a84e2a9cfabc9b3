//! Conversion between JSON and values. JSON is read one level at a time.

use base64::prelude::{BASE64_STANDARD, Engine};
use xebec_json::{Number, Value as Json};

use super::Value;
use super::list::ListValue;
use super::map::{MAP_UNITS, MapValue};
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::functions::conversions;
use crate::string_formats;
use crate::types::Type;

impl<'a> Value<'a> {
    pub(crate) fn from_json(json: &'a Json, ty: &'a Type, budget: &mut CostBudget) -> EvalResult<Self> {
        Ok(match json {
            Json::Null => Self::Null,
            Json::Bool(value) => Self::Bool(*value),
            Json::Number(number) => Self::from_number(number, ty),
            Json::String(text) => return Self::from_text(text, ty, budget),
            Json::Array(items) => Self::List(ListValue::Json(items, ty)),
            Json::Object(fields) if ty.is_device_entry() => return super::device::entry(fields, budget),
            Json::Object(fields) => Self::Map(MapValue::Json(fields, ty)),
        })
    }

    fn from_number(number: &Number, ty: &Type) -> Self {
        let double = number.as_f64().unwrap_or_default();
        match (number.as_i64(), ty) {
            (None, Type::Int) if double.fract() == 0.0 => Self::Int(double as i64),
            (None, _) | (_, Type::Double) => Self::Double(double),
            (Some(integer), _) => Self::Int(integer),
        }
    }

    fn from_text(text: &'a str, ty: &Type, budget: &mut CostBudget) -> EvalResult<Self> {
        let value = match ty {
            Type::Bytes => string_formats::parse_bytes(text).map(|bytes| Self::Bytes(bytes.into())),
            Type::Duration => string_formats::parse_duration(text).map(Self::Duration),
            Type::Timestamp => string_formats::parse_date_time(text)
                .or_else(|| string_formats::parse_date(text))
                .map(Self::Timestamp),
            _ => return Ok(Self::borrowed(text)),
        };
        budget.charge_bytes(text.len())?;
        value.ok_or_else(|| EvalError::with_subject(&format!("invalid {ty}"), text))
    }

    pub(crate) fn to_json(&self, budget: &mut CostBudget) -> EvalResult<Json> {
        budget.charge_bytes(self.text_bytes())?;
        match self {
            Self::Optional(Some(value)) => value.to_json(budget),
            Self::List(list) => list_to_json(list, budget),
            Self::Map(map) => map_to_json(map, budget),
            _ => self
                .scalar_to_json()
                .ok_or_else(|| EvalError::with_subject("JSON cannot hold this value", self.type_name())),
        }
    }

    fn scalar_to_json(&self) -> Option<Json> {
        match self {
            Self::Null | Self::Optional(None) => Some(Json::Null),
            Self::Bool(value) => Some((*value).into()),
            Self::Int(number) => Some((*number).into()),
            Self::Uint(number) => Some((*number).into()),
            Self::Double(number) => Number::from_f64(*number).map(Json::Number),
            Self::Bytes(bytes) => Some(BASE64_STANDARD.encode(bytes).into()),
            _ => conversions::to_text(self).map(Json::from),
        }
    }
}

fn list_to_json(list: &ListValue<'_>, budget: &mut CostBudget) -> EvalResult<Json> {
    let mut items = Vec::with_capacity(list.len());
    for item in list.items(budget)? {
        items.push(item.to_json(budget)?);
    }
    Ok(Json::Array(items))
}

fn map_to_json(map: &MapValue<'_>, budget: &mut CostBudget) -> EvalResult<Json> {
    budget.charge(MAP_UNITS)?;
    let mut fields = xebec_json::Map::new();
    for (key, value) in map.entries(budget)? {
        let Json::String(key) = key.to_json(budget)? else {
            return Err(EvalError::failed("JSON keys must be strings"));
        };
        fields.insert(key, value.to_json(budget)?);
    }
    Ok(Json::Object(fields))
}
