//! Explains a failed call by the address in a variable. Many clients do not log whom they have called.

use xebec_model::{service, service_port};

use super::{LogClue, LogLine};
use crate::causes::service_dependency::{configured_values, hosts, names_service};
use crate::evidence::log_tail::has_error_word;
use crate::evidence::service_backend::selects;

const LOOPBACK_HOSTS: [&str; 2] = ["localhost:", "127.0.0.1:"];
const CALL_FAILURES: &[&str] = &["http", "proxy", "connect", "timed out", "timeout"];

/// A variable names a port of localhost, and a Service of other pods has that port.
pub(super) fn find_localhost(line: &LogLine<'_>) -> Option<LogClue> {
    if !line.has_any(&["connection refused", "econnrefused"]) {
        return None;
    }
    let mut services = line.facts.in_namespace("Service", line.pod.namespace());
    services.retain(|service| !selects(service, line.pod));
    variables(line).into_iter().find_map(|(variable, value)| {
        let (_, rest) = LOOPBACK_HOSTS.iter().find_map(|host| value.split_once(host))?;
        let port: i64 = rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()?;
        let has_port =
            |it| service::spec::PORTS.get(it).any(|declared| service_port::PORT.get(declared) == port);
        let service = services.iter().copied().find(|it| has_port(*it))?.name();
        Some(LogClue {
            cause: format!(
                "is refused, and its variable {variable} names port {port} of localhost, which is its own pod"
            ),
            fix: format!("Name the Service {service} there, which has that port."),
        })
    })
}

/// A variable has the URL of a Service, and the container sends such requests to a proxy.
pub(super) fn find_proxied_service(line: &LogLine<'_>) -> Option<LogClue> {
    if !line.has_any(CALL_FAILURES) || !has_error_word(line.text) {
        return None;
    }
    let variables = variables(line);
    let find = |name: &str| {
        variables.iter().find(|(known, value)| known.eq_ignore_ascii_case(name) && !value.is_empty())
    };
    let (proxy, _) = find("HTTP_PROXY")?;
    let exceptions = find("NO_PROXY").map_or("", |(_, value)| value);
    let is_exempt = |host: &str| {
        let mut endings = exceptions.split(',').map(str::trim).filter(|it| !it.is_empty());
        endings.any(|ending| host.ends_with(ending.trim_start_matches('*')))
    };
    let services = line.facts.in_namespace("Service", line.pod.namespace());
    let urls = variables.iter().filter(|(name, value)| {
        value.starts_with("http://") && !name.to_ascii_uppercase().ends_with("_PROXY")
    });
    let host = urls
        .flat_map(|(_, url)| hosts(url))
        .find(|host| !is_exempt(host) && services.iter().any(|service| names_service(host, service)))?;
    Some(LogClue {
        cause: format!(
            "has a call that fails, and its {proxy} sends requests for the Service at {host} to a proxy"
        ),
        fix: format!("Add {host} to its NO_PROXY."),
    })
}

fn variables<'a>(line: &LogLine<'a>) -> Vec<(&'a str, &'a str)> {
    let mut values = configured_values(line.facts, line.pod.namespace(), line.container);
    values.retain(|(name, _)| !name.is_empty());
    values
}
