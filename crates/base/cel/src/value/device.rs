//! The variable `device` of dynamic resource allocation.
//!
//! Its `attributes` and `capacity` map a domain and a name to a value as a ResourceSlice has it, such
//! as `{"version": "1.2.0"}`. An expression sees the version itself. An unknown domain is empty.

use std::sync::Arc;

use xebec_json::Map;
use xebec_model::{device_attribute, device_capacity};

use super::Value;
use super::map::MapValue;
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::functions::library;
use crate::types::Type;

const ENTRY: &str = "DeviceEntry";

impl Type {
    /// How to read `device`, for [`crate::Activation::bind_typed`].
    #[must_use]
    pub fn device() -> Self {
        Self::device_with(Self::Opaque(ENTRY), Self::Opaque(ENTRY))
    }

    /// What expressions see of `device`, for [`crate::Environment::with`].
    #[must_use]
    pub fn declared_device() -> Self {
        Self::device_with(Self::Dyn, Self::Opaque("Quantity"))
    }

    fn device_with(attribute: Self, capacity: Self) -> Self {
        let by_domain = |entry| Self::map(Self::String, Self::map(Self::String, entry));
        let fields = [
            ("driver", Self::String),
            ("allowMultipleAllocations", Self::Bool),
            ("attributes", by_domain(attribute)),
            ("capacity", by_domain(capacity)),
        ];
        Self::Object(Arc::new(fields.into_iter().map(|(name, ty)| (name.to_owned(), ty)).collect()))
    }

    pub(crate) fn is_device_entry(&self) -> bool {
        matches!(self, Self::Opaque(ENTRY))
    }
}

/// The value of an attribute or a capacity.
#[allow(clippy::disallowed_methods, reason = "the value is an attribute or a capacity")]
pub(super) fn entry<'a>(fields: &'a Map, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
    for (field, constructor) in
        [(device_attribute::VERSION.name(), "semver"), (device_capacity::VALUE.name(), "quantity")]
    {
        if let Some(json) = fields.get(field) {
            let text = json.as_str().map_or_else(|| json.to_string(), str::to_owned);
            return library::call(constructor, false, &[Value::string(&text)], budget);
        }
    }
    let plain = fields.values().next().ok_or_else(|| EvalError::failed("the attribute has no value"))?;
    Value::from_json(plain, &Type::Dyn, budget)
}

/// What indexing yields for a key that a map lacks, if it is a map of domains.
pub(crate) fn unknown_domain<'a>(
    map: &MapValue<'a>,
    budget: &mut CostBudget,
) -> EvalResult<Option<Value<'a>>> {
    match map {
        MapValue::Json(_, ty) if ty.item().item().is_device_entry() => {
            Ok(Some(Value::Map(MapValue::new(Vec::new(), budget)?)))
        }
        _ => Ok(None),
    }
}
