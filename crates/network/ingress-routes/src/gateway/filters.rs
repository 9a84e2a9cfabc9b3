//! Translates the filters, timeouts and retries of a rule into a [`RoutePolicy`].

use std::sync::Arc;
use std::time::Duration;

use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};

use super::references::GatewayProblem;
use super::spec::{
    CorsSpec, FilterSpec, HeaderEditsSpec, HeaderSpec, PathChangeSpec, RetrySpec, RuleSpec, TimeoutsSpec,
};
use crate::path_normalization::normalize_path;
use crate::problem::quoted_part;
use crate::route_policy::{
    CorsDialect, CorsPolicy, EndpointTimeouts, HeaderEdits, PathChange, RetryPolicy, RoutePolicy,
    UrlRedirect, editable_field, field_value,
};

const MAX_RETRIES: u8 = 10;
const DEFAULT_BACKOFF: Duration = Duration::from_millis(25);

/// Applies any filter but a mirror.
pub(super) fn apply_filter(
    policy: &mut RoutePolicy,
    filter: &FilterSpec,
    rule: &RuleSpec,
) -> Result<(), GatewayProblem> {
    match filter {
        FilterSpec { request_header_modifier: Some(spec), .. } => {
            policy.request_edits.push(read_edits(spec)?)
        }
        FilterSpec { response_header_modifier: Some(spec), .. } => {
            policy.response_edits.push(read_edits(spec)?)
        }
        FilterSpec { cors: Some(spec), .. } => policy.cors = Some(Arc::new(read_cors(spec)?)),
        FilterSpec { url_rewrite: Some(spec), .. } => {
            if let Some(host) = &spec.hostname {
                policy.endpoint_host = Some(read_value(host)?);
            }
            if let Some(change) = read_path_change(&spec.path, rule)? {
                policy.path_change = Some(change);
            }
        }
        FilterSpec { request_redirect: Some(spec), .. } => {
            policy.url_redirect = Some(Arc::new(UrlRedirect {
                status: StatusCode::from_u16(spec.status_code).unwrap_or(StatusCode::FOUND),
                is_https: spec.scheme.as_ref().map(|scheme| scheme == "https"),
                host: spec.hostname.clone(),
                port: spec.port,
                path: read_path_change(&spec.path, rule)?,
            }));
        }
        FilterSpec { kind, .. } => {
            return Err(GatewayProblem::unsupported(format!(
                "the filter {kind} is not supported: remove it"
            )));
        }
    }
    Ok(())
}

/// Sets the timeouts of a rule, where zero means none. Either one switches off the default limits for sending
/// and reading.
pub(super) fn apply_timeouts(
    timeouts: &mut EndpointTimeouts,
    spec: &TimeoutsSpec,
) -> Result<(), GatewayProblem> {
    for (limit, text) in
        [(&mut timeouts.total, &spec.request), (&mut timeouts.attempt, &spec.backend_request)]
    {
        if let Some(text) = text {
            *limit = Some(read_duration(text)?).filter(|it| !it.is_zero());
            timeouts.send = EndpointTimeouts::MAX;
            timeouts.read = EndpointTimeouts::MAX;
        }
    }
    Ok(())
}

pub(super) fn read_retry(spec: &RetrySpec) -> Result<RetryPolicy, GatewayProblem> {
    let retries = u8::try_from(spec.attempts.unwrap_or(1)).ok().filter(|it| *it <= MAX_RETRIES);
    Ok(RetryPolicy {
        retries: retries.ok_or_else(|| {
            GatewayProblem::unsupported(format!("retry.attempts must be from 0 to {MAX_RETRIES}"))
        })?,
        statuses: spec.codes.iter().copied().collect(),
        backoff: spec.backoff.as_deref().map_or(Ok(DEFAULT_BACKOFF), read_duration)?,
    })
}

/// Parses a duration such as `1m30s`. Units may repeat, in any order.
fn read_duration(text: &str) -> Result<Duration, GatewayProblem> {
    let numbers = text.split(char::is_alphabetic).filter(|it| !it.is_empty());
    let units = text.split(char::is_numeric).filter(|it| !it.is_empty());
    let parts = numbers.zip(units).map(|(number, unit)| {
        let milliseconds = match unit {
            "h" => 3_600_000,
            "m" => 60_000,
            "s" => 1000,
            "ms" => 1,
            _ => return None,
        };
        Some(Duration::from_millis(milliseconds) * number.parse().ok()?)
    });
    let sum = parts.sum::<Option<Duration>>().map(|sum| sum.min(EndpointTimeouts::MAX));
    sum.ok_or_else(|| {
        GatewayProblem::unsupported(format!("{:?} is not a duration such as 1m30s", quoted_part(text)))
    })
}

fn read_edits(spec: &HeaderEditsSpec) -> Result<Arc<HeaderEdits>, GatewayProblem> {
    let read_fields = |fields: &[HeaderSpec]| -> Result<Vec<_>, GatewayProblem> {
        fields.iter().map(|field| Ok((read_name(&field.name)?, read_value(&field.value)?))).collect()
    };
    let remove = spec.remove.iter().map(|name| read_name(name)).collect::<Result<_, _>>()?;
    Ok(Arc::new(HeaderEdits { remove, set: read_fields(&spec.set)?, add: read_fields(&spec.add)? }))
}

fn read_name(text: &str) -> Result<HeaderName, GatewayProblem> {
    editable_field(text).ok_or_else(|| {
        GatewayProblem::unsupported(format!(
            "the header {:?} cannot be changed: remove it",
            quoted_part(text)
        ))
    })
}

/// Parses the value of a header. It is trimmed, because a block of YAML ends in a line break.
fn read_value(text: &str) -> Result<HeaderValue, GatewayProblem> {
    field_value(text.trim()).ok_or_else(|| {
        GatewayProblem::unsupported("a header's value has a control character: write it on one line")
    })
}

fn read_path_change(spec: &PathChangeSpec, rule: &RuleSpec) -> Result<Option<PathChange>, GatewayProblem> {
    let Some(text) = spec.replace_full_path.as_ref().or(spec.replace_prefix_match.as_ref()) else {
        return Ok(None);
    };
    let new = format!("/{}", text.trim_start_matches('/'));
    if new.contains(['?', '#']) || new.parse::<PathAndQuery>().is_err() {
        return Err(GatewayProblem::unsupported(format!(
            "{:?} is not a path: percent-encode its special characters",
            quoted_part(text)
        )));
    }
    if spec.replace_full_path.is_some() {
        return Ok(Some(PathChange::Whole(new)));
    }
    // The CRD demands that the rule has one match, of a prefix.
    let old = rule.matches.first().and_then(|it| it.path.as_ref()).map_or("", |path| &path.value);
    Ok(Some(PathChange::Prefix {
        old: normalize_path(old).trim_end_matches('/').to_owned(),
        new: new.trim_end_matches('/').to_owned(),
    }))
}

fn read_cors(spec: &CorsSpec) -> Result<CorsPolicy, GatewayProblem> {
    let mut fields = HeaderMap::new();
    for (name, list) in [
        (header::ACCESS_CONTROL_ALLOW_METHODS, &spec.allow_methods),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, &spec.allow_headers),
        (header::ACCESS_CONTROL_EXPOSE_HEADERS, &spec.expose_headers),
    ] {
        if !list.is_empty() {
            fields.insert(name, read_value(&list.join(", "))?);
        }
    }
    if spec.allow_credentials {
        fields.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    }
    fields.insert(header::ACCESS_CONTROL_MAX_AGE, spec.max_age.into());
    // A browser leaves out the default port.
    let origins = spec.allow_origins.iter().map(|origin| {
        origin
            .trim_end_matches(if origin.starts_with("https:") { ":443" } else { ":80" })
            .to_ascii_lowercase()
    });
    Ok(CorsPolicy { origins: Some(origins.collect()), fields, dialect: CorsDialect::GatewayApi })
}
