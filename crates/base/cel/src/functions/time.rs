//! Timestamps and durations.

use jiff::SignedDuration;
use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone};
use xebec_apimachinery::time::parse_go_duration;

use super::CallResult;
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::string_formats::{self, SECOND_NS};
use crate::value::Value;

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
/// The cost of looking up a named time zone.
const TIME_ZONE_UNITS: usize = 20;

pub(super) fn call<'a>(name: &str, args: &[Value<'a>], budget: &mut CostBudget) -> CallResult<'a> {
    Ok(match (name, args) {
        ("duration" | "timestamp", [Value::String(text)]) => Some(parse(name, text, budget)?),
        ("duration", [Value::Int(nanoseconds)]) => Some(Value::Duration(*nanoseconds)),
        ("timestamp", [Value::Int(seconds)]) => {
            Some(Value::Timestamp(shift(EPOCH, SignedDuration::from_secs(*seconds))?))
        }
        (_, [Value::Duration(nanoseconds)]) => {
            duration_unit_ns(name).map(|unit| Value::Int(nanoseconds / unit))
        }
        (_, [Value::Timestamp(time)]) => component(name, *time).map(Value::Int),
        (_, [Value::Timestamp(time), Value::String(zone)]) => {
            component(name, to_local(*time, zone, budget)?).map(Value::Int)
        }
        _ => None,
    })
}

pub(super) fn arithmetic<'a>(name: &str, left: &Value<'a>, right: &Value<'a>) -> EvalResult<Value<'a>> {
    match (name, left, right) {
        ("_+_", Value::Timestamp(time), Value::Duration(span))
        | ("_+_", Value::Duration(span), Value::Timestamp(time)) => {
            shift(*time, SignedDuration::from_nanos(*span)).map(Value::Timestamp)
        }
        ("_-_", Value::Timestamp(time), Value::Duration(span)) => {
            shift(*time, -SignedDuration::from_nanos(*span)).map(Value::Timestamp)
        }
        ("_-_", Value::Timestamp(end), Value::Timestamp(start)) => {
            let span = end.duration_since(*start).as_nanos().try_into();
            span.map(Value::Duration).map_err(|_| EvalError::failed("integer overflow"))
        }
        _ => Err(EvalError::no_overload()),
    }
}

fn parse<'a>(type_name: &str, text: &str, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
    budget.charge_bytes(text.len())?;
    let value = match type_name {
        "duration" => parse_go_duration(text).map(Value::Duration),
        _ => string_formats::parse_date_time(text).filter(|time| time.year() > 0).map(Value::Timestamp),
    };
    value.ok_or_else(|| {
        EvalError::with_subject(&format!("type conversion error from string to {type_name}"), text)
    })
}

fn shift(time: DateTime, span: SignedDuration) -> EvalResult<DateTime> {
    time.checked_add(span)
        .ok()
        .filter(|time| time.year() > 0)
        .ok_or_else(|| EvalError::failed("timestamp overflow"))
}

fn to_local(time: DateTime, zone: &str, budget: &mut CostBudget) -> EvalResult<DateTime> {
    budget.charge(TIME_ZONE_UNITS + zone.len())?;
    if let Some(offset) = string_formats::parse_offset(zone) {
        return shift(time, offset);
    }
    let rules = TimeZone::get(zone).map_err(|_| EvalError::with_subject("unknown time zone", zone))?;
    Ok(rules
        .to_datetime(Offset::UTC.to_timestamp(time).map_err(|_| EvalError::failed("timestamp overflow"))?))
}

fn duration_unit_ns(function: &str) -> Option<i64> {
    match function {
        "getHours" => Some(3_600 * SECOND_NS),
        "getMinutes" => Some(60 * SECOND_NS),
        "getSeconds" => Some(SECOND_NS),
        "getMilliseconds" => Some(SECOND_NS / 1_000),
        "int" => Some(1),
        _ => None,
    }
}

fn component(function: &str, time: DateTime) -> Option<i64> {
    Some(match function {
        "getFullYear" => time.year().into(),
        "getMonth" => (time.month() - 1).into(),
        "getDate" => time.day().into(),
        "getDayOfMonth" => (time.day() - 1).into(),
        "getDayOfYear" => (time.day_of_year() - 1).into(),
        "getDayOfWeek" => time.weekday().to_sunday_zero_offset().into(),
        "getHours" => time.hour().into(),
        "getMinutes" => time.minute().into(),
        "getSeconds" => time.second().into(),
        "getMilliseconds" => time.millisecond().into(),
        "int" => time.duration_since(EPOCH).as_secs(),
        _ => return None,
    })
}
