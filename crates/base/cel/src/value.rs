//! The values of evaluation. A clone takes constant time, and nesting is bounded.
//!
//! Values share their parts, so a small one can stand for a huge tree. Whatever walks a value pays for
//! each step.

pub(crate) mod comparison;
pub(crate) mod device;
mod json;
pub(crate) mod list;
pub(crate) mod map;

use std::ops::Deref;
use std::sync::Arc;

use jiff::civil::DateTime;

use crate::error::{EvalError, EvalResult};
use crate::functions::authorizer::{AccessCheck, AccessDecision};
use crate::types;
use list::ListValue;
use map::MapValue;

/// The levels that expressions may build around their inputs.
const MAX_VALUE_DEPTH: usize = 64;

#[derive(Clone, Debug)]
pub(crate) enum Value<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    String(SharedText<'a>),
    Bytes(Arc<[u8]>),
    /// Nanoseconds.
    Duration(i64),
    /// In UTC. `jiff::Timestamp` lacks the last day of the year 9999.
    Timestamp(DateTime),
    List(ListValue<'a>),
    Map(MapValue<'a>),
    Optional(Option<Arc<Value<'a>>>),
    Type(Arc<str>),
    Url(SharedText<'a>),
    /// A quantity, address or the like, and the length of the text that it was made from.
    Opaque(Arc<cel::Value>, usize),
    Check(Arc<AccessCheck>),
    Decision(Arc<AccessDecision>),
    /// The name `variables`, whose fields are evaluated on demand.
    Variables,
}

#[derive(Clone, Debug)]
pub(crate) enum SharedText<'a> {
    Borrowed(&'a str),
    Owned(Arc<str>),
}

impl Deref for SharedText<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Self::Borrowed(text) => text,
            Self::Owned(text) => text,
        }
    }
}

impl<'a> Value<'a> {
    pub(crate) fn string(text: &str) -> Self {
        Self::String(SharedText::Owned(text.into()))
    }

    pub(crate) fn borrowed(text: &'a str) -> Self {
        Self::String(SharedText::Borrowed(text))
    }

    pub(crate) fn list(items: Vec<Self>) -> EvalResult<Self> {
        ListValue::new(items, None).map(Self::List)
    }

    pub(crate) fn optional(value: Option<Self>) -> EvalResult<Self> {
        enclosing_depth(value.iter())?;
        Ok(Self::Optional(value.map(Arc::new)))
    }

    pub(crate) fn to_bool(&self) -> EvalResult<bool> {
        if let Self::Bool(value) = self { Ok(*value) } else { Err(EvalError::no_overload()) }
    }

    pub(crate) fn to_option(&self) -> EvalResult<Option<Self>> {
        if let Self::Optional(value) = self {
            Ok(value.as_deref().cloned())
        } else {
            Err(EvalError::no_overload())
        }
    }

    /// A number of any type, if it is whole.
    pub(crate) fn as_integer(&self) -> Option<i128> {
        match *self {
            Self::Int(number) => Some(number.into()),
            Self::Uint(number) => Some(number.into()),
            Self::Double(number) if number.fract() == 0.0 => Some(number as i128),
            _ => None,
        }
    }

    /// The length of the text that a scalar holds.
    pub(crate) fn text_bytes(&self) -> usize {
        match self {
            Self::String(text) | Self::Url(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
            Self::Opaque(_, bytes) => *bytes,
            _ => 0,
        }
    }

    pub(crate) fn type_name(&self) -> &str {
        match self {
            Self::Null => "null_type",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Uint(_) => "uint",
            Self::Double(_) => "double",
            Self::String(_) => "string",
            Self::Bytes(_) => "bytes",
            Self::Duration(_) => types::DURATION,
            Self::Timestamp(_) => types::TIMESTAMP,
            Self::List(_) => "list",
            Self::Map(_) => "map",
            Self::Optional(_) => "optional_type",
            Self::Type(_) => "type",
            Self::Url(_) => "kubernetes.URL",
            Self::Opaque(value, _) => {
                if let cel::Value::Opaque(opaque) = &**value {
                    opaque.runtime_type_name()
                } else {
                    "dyn"
                }
            }
            Self::Check(_) => "kubernetes.authorization.Authorizer",
            Self::Decision(_) => "kubernetes.authorization.Decision",
            Self::Variables => "kubernetes.variables",
        }
    }

    fn depth(&self) -> usize {
        match self {
            Self::List(ListValue::Built(list)) => list.depth,
            Self::Map(MapValue::Built(map)) => map.depth,
            Self::Optional(Some(value)) => value.depth() + 1,
            _ => 0,
        }
    }
}

/// The depth of a value that holds these.
fn enclosing_depth<'v>(values: impl Iterator<Item = &'v Value<'v>>) -> EvalResult<usize> {
    match values.map(Value::depth).max().unwrap_or(0) {
        depth if depth < MAX_VALUE_DEPTH => Ok(depth + 1),
        _ => Err(EvalError::Failed(format!("a value is nested deeper than {MAX_VALUE_DEPTH} levels"))),
    }
}
