//! URLs as Go reads them. The library normalizes like a browser: it drops `:443`, and gives a path a host.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use super::CallResult;
use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::value::Value;
use crate::value::map::MapValue;

const ESCAPED_IN_PATH: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'<')
    .add(b'>')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');
const QUERY_PAIR_UNITS: usize = 5;

pub(super) fn call<'a>(name: &str, args: &[Value<'a>], budget: &mut CostBudget) -> CallResult<'a> {
    let (("url" | "isURL", [Value::String(text)]) | (_, [Value::Url(text)])) = (name, args) else {
        return Ok(None);
    };
    budget.charge_bytes(text.len())?;
    Ok(Some(match (name, UrlParts::parse(text)) {
        ("isURL", url) => Value::Bool(url.is_some()),
        (_, None) => {
            return Err(EvalError::with_subject("URL parse error during conversion from string", text));
        }
        ("url", _) => Value::Url(text.clone()),
        ("getScheme", Some(url)) => Value::string(&url.scheme.to_ascii_lowercase()),
        ("getHost", Some(url)) => Value::string(url.host),
        ("getHostname", Some(url)) => Value::string(url.hostname),
        ("getPort", Some(url)) => Value::string(url.port),
        ("getEscapedPath", Some(url)) => {
            Value::string(&utf8_percent_encode(url.path, ESCAPED_IN_PATH).to_string())
        }
        ("getQuery", Some(url)) => parse_query(url.query, budget)?,
        _ => return Ok(None),
    }))
}

/// The parts of an absolute URI or an absolute path, as written.
#[derive(Default)]
pub(crate) struct UrlParts<'u> {
    scheme: &'u str,
    host: &'u str,
    hostname: &'u str,
    port: &'u str,
    path: &'u str,
    query: &'u str,
}

impl<'u> UrlParts<'u> {
    pub(crate) fn parse(text: &'u str) -> Option<Self> {
        if text.contains(|c: char| c.is_ascii_control()) {
            return None;
        }
        let rest = text.split('#').next()?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (scheme, rest) =
            rest.split_once(':').filter(|(scheme, _)| is_scheme(scheme)).unwrap_or(("", rest));
        if !rest.starts_with('/') && text != "*" {
            return (!scheme.is_empty()).then(|| Self { scheme, query, ..Self::default() });
        }
        let (authority, path) = rest
            .strip_prefix("//")
            .map_or(("", rest), |rest| rest.split_at(rest.find('/').unwrap_or(rest.len())));
        let host = authority.rsplit('@').next()?;
        let (hostname, port) = split_host(host)?;
        let is_escape = |after: &str| after.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
        let is_valid = rest.split('%').skip(1).all(is_escape)
            && !authority.contains([' ', '\\', '^', '`', '{', '|', '}']);
        is_valid.then_some(Self { scheme, host, hostname, port, path, query })
    }
}

fn is_scheme(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
}

fn split_host(host: &str) -> Option<(&str, &str)> {
    let (name, port) = match host.rsplit_once(':') {
        Some(parts) if !host.ends_with(']') => parts,
        _ => (host, ""),
    };
    let name = name.strip_prefix('[').map_or(Some(name), |address| address.strip_suffix(']'))?;
    port.bytes().all(|digit| digit.is_ascii_digit()).then_some((name, port))
}

fn parse_query<'a>(query: &str, budget: &mut CostBudget) -> EvalResult<Value<'a>> {
    let mut parameters = BTreeMap::<_, Vec<_>>::new();
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        budget.charge(QUERY_PAIR_UNITS)?;
        parameters.entry(name).or_default().push(Value::string(&value));
    }
    let entries =
        parameters.into_iter().map(|(name, values)| Ok((Value::string(&name), Value::list(values)?)));
    MapValue::new(entries.collect::<EvalResult<_>>()?, budget).map(Value::Map)
}
