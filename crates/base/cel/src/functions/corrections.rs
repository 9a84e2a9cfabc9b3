//! The versions, networks and named formats that the library judges differently from Kubernetes.

use std::net::IpAddr;

use xebec_apimachinery::name::{self, RuleResult};

use super::urls::UrlParts;
use super::{CallResult, library};
use crate::cost::CostBudget;
use crate::error::EvalError;
use crate::value::Value;
use crate::value::comparison::equals;

type FormatRule = fn(&str) -> RuleResult;

/// The library limits each label of a subdomain to 63 bytes, and takes no path as a URI.
const FORMAT_RULES: [(&str, FormatRule); 2] = [
    ("format.dns1123Subdomain", name::dns_subdomain),
    ("format.uri", |text| UrlParts::parse(text).map(drop).ok_or_else(|| "invalid URI for request".into())),
];

pub(super) fn call<'a>(name: &str, args: &[Value<'a>], budget: &mut CostBudget) -> CallResult<'a> {
    match (name, args) {
        ("semver", [Value::String(text), ..]) => parse_version(text, args, budget),
        ("isCIDR" | "cidr" | "containsCIDR", [.., Value::String(text)]) => {
            budget.charge_scan(text.len())?;
            match (has_strict_syntax(text), name) {
                (true, _) => Ok(None),
                (false, "isCIDR") => Ok(Some(Value::Bool(false))),
                (false, _) => Err(EvalError::with_subject("network address parse error", text)),
            }
        }
        ("validate", [format, Value::String(text)]) => validate(format, text, budget),
        _ => Ok(None),
    }
}

/// Checks build metadata and then drops it, because the library would order versions by it.
fn parse_version<'a>(text: &str, args: &[Value<'a>], budget: &mut CostBudget) -> CallResult<'a> {
    let whole = library::call("semver", false, args, budget)?;
    let Some((version, _)) = text.split_once('+') else { return Ok(Some(whole)) };
    library::call("semver", false, &[&[Value::string(version)], &args[1..]].concat(), budget).map(Some)
}

/// The library accepts leading zeros, which some programs read as octal.
fn has_strict_syntax(cidr: &str) -> bool {
    cidr.split_once('/').is_some_and(|(address, length)| {
        address.parse::<IpAddr>().is_ok() && (length == "0" || !length.starts_with('0'))
    })
}

fn validate<'a>(format: &Value<'a>, text: &str, budget: &mut CostBudget) -> CallResult<'a> {
    for (function, rule) in FORMAT_RULES {
        if equals(format, &library::call(function, false, &[], budget)?, budget)? {
            budget.charge_bytes(text.len())?;
            let errors = rule(text).err().map(|why| Value::list(vec![Value::string(&why)]));
            return Value::optional(errors.transpose()?).map(Some);
        }
    }
    Ok(None)
}
