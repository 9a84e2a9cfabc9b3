//! Says why a host name does not resolve.

use xebec_apimachinery::object::Object;
use xebec_model::ordinals::split_ordinal;
use xebec_model::service::spec::{EXTERNAL_NAME, PUBLISH_NOT_READY_ADDRESSES};
use xebec_model::{pod, service};
use xebec_traffic::Workload;

use super::{LogClue, LogLine};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::service_backend::{selects, services_of};
use crate::similar;

/// The text before a host name in messages about failed name resolution.
const HOST_PREFIXES: &[&str] = &[
    "bad address ",
    "lookup ",
    "ENOTFOUND ",
    "EAI_AGAIN ",
    "resolve host address ",
    "resolve host: ",
    "resolve host ",
    "resolve ",
    "translate host name ",
    "UnknownHostException: ",
    "unknown host ",
    "host not found in upstream ",
];
/// Phrases in lower case that indicate a failed name resolution.
const RESOLUTION_ERRORS: &[&str] = &[
    "bad address",
    "no such host",
    "enotfound",
    "eai_again",
    "not resolve",
    "to resolve",
    "translate host name",
    "unknownhost",
    "unknown host",
    "name or service not known",
    "name resolution",
    "name does not resolve",
    "host not found",
];

pub(super) fn find(line: &LogLine<'_>) -> Option<LogClue> {
    if !line.has_any(RESOLUTION_ERRORS) {
        return None;
    }
    let after =
        HOST_PREFIXES.iter().find_map(|before| line.text.split_once(before)).map(|(_, after)| after)?;
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '.' | '_');
    let host =
        after.trim_start_matches(['\'', '"', '`', '‘', '“']).split(|letter| !is_name(letter)).next()?;
    let host = host.trim_end_matches('.');
    if host.is_empty() {
        return None;
    }
    explain_host(line.facts, line.pod, host)
}

pub(crate) fn is_cluster_name(facts: &ClusterFacts, host: &str) -> bool {
    // The second label is a namespace if one with this name exists.
    let is_short = |(_, rest)| facts.objects("Service").any(|known| known.namespace() == rest);
    host.split_once('.').is_none_or(is_short) || host.ends_with(".svc") || host.contains(".svc.")
}

/// Why a name does not resolve. `None` if it should.
pub(crate) fn explain_host(facts: &ClusterFacts, pod: &Object, host: &str) -> Option<LogClue> {
    let cause = format!("cannot resolve the host name {host}");
    let with_cause =
        |detail: LogClue| LogClue { cause: format!("{cause}: {}", detail.cause), fix: detail.fix };
    let mut labels = host.split('.');
    let service = labels.next()?;
    let namespace = labels.next().unwrap_or(pod.namespace());
    if let Some(known) = facts.find("Service", namespace, service) {
        return explain_alias(facts, known)
            .or_else(|| explain_dns_policy(pod))
            .or_else(|| explain_own_service(known, pod))
            .map(with_cause);
    }
    if let Some(parent) = facts.find("Service", labels.next().unwrap_or(pod.namespace()), namespace) {
        return explain_member(facts, parent, service).map(with_cause);
    }
    let is_parent = |known: &&Object| known.name() == namespace && service::is_headless(known);
    if host.contains(".svc")
        && let Some(parent) = facts.objects("Service").find(is_parent)
    {
        let other = parent.namespace();
        return Some(with_cause(LogClue {
            cause: format!("the Service {namespace} is in namespace {other}"),
            fix: format!("Change the host name to {service}.{namespace}.{other}."),
        }));
    }
    if let Some(unexposed) = explain_workload(facts, namespace, service) {
        return Some(with_cause(unexposed));
    }
    let services: Vec<&Object> = facts.objects("Service").collect();
    let is_cluster_name = is_cluster_name(facts, host);
    if is_cluster_name && let Some(known) = services.iter().find(|known| known.name() == service) {
        let other_namespace = known.namespace();
        return Some(with_cause(LogClue {
            cause: format!("the Service {service} is in namespace {other_namespace}, not in {namespace}"),
            fix: format!("Change the host name to {service}.{other_namespace}."),
        }));
    }
    if !is_cluster_name {
        return Some(LogClue {
            cause,
            fix: format!("Correct the name {host}, or check that the node itself can resolve it."),
        });
    }
    let names = services.iter().filter(|known| known.namespace() == namespace).map(|known| known.name());
    Some(with_cause(match similar::similar_name(service, names) {
        Some(suggestion) => LogClue {
            cause: format!("the Service in namespace {namespace} is named {suggestion}"),
            fix: format!(
                "Change the host name to {suggestion}{}.",
                host.strip_prefix(service).unwrap_or_default()
            ),
        },
        None => LogClue {
            cause: format!("namespace {namespace} has no Service {service}"),
            fix: format!("Create the Service {service}, or correct the host name."),
        },
    }))
}

/// Why the `externalName` of a Service leads nowhere. It is looked up as it stands, without search domains.
pub(crate) fn explain_alias(facts: &ClusterFacts, alias: &Object) -> Option<LogClue> {
    let target = EXTERNAL_NAME.non_empty(alias)?.trim_end_matches('.');
    let opening = format!("the externalName of Service {} is {target}", alias.name());
    if target.parse::<std::net::Ipv4Addr>().is_ok() {
        return Some(LogClue {
            cause: format!("{opening}, which DNS takes for a name"),
            fix: "Use a Service without a selector, and an EndpointSlice with that address.".to_owned(),
        });
    }
    let labels = Vec::from_iter(target.split('.'));
    let (name, namespace) = match labels[..] {
        [name] => (name, alias.namespace()),
        [name, namespace] | [name, namespace, "svc"] => (name, namespace),
        _ => return None,
    };
    facts.find("Service", namespace, name)?;
    Some(LogClue {
        cause: format!("{opening}, which lacks the cluster's domain"),
        fix: format!("Write it in full, as {name}.{namespace}.svc.cluster.local."),
    })
}

/// The name is that of a workload or a pod, which has no name in DNS by itself.
fn explain_workload(facts: &ClusterFacts, namespace: &str, name: &str) -> Option<LogClue> {
    let pods = facts.in_namespace("Pod", namespace);
    let server = pods.iter().find(|pod| Workload::from_pod(pod).name == name)?;
    let workload = Workload::from_pod(server);
    Some(match services_of(facts, server).first() {
        Some(service) => LogClue {
            cause: format!("the Service of {workload} is named {}", service.name()),
            fix: format!("Use {} in the host name.", service.name()),
        },
        None => LogClue {
            cause: format!("{workload} has no Service"),
            fix: format!("Create a Service {name} for it."),
        },
    })
}

/// Why a pod does not ask the cluster's DNS.
fn explain_dns_policy(pod: &Object) -> Option<LogClue> {
    let (setting, policy) = match pod::spec::DNS_POLICY.text(pod) {
        "ClusterFirst" if pod::spec::HOST_NETWORK.get(pod) => ("hostNetwork", "ClusterFirstWithHostNet"),
        "Default" => ("dnsPolicy Default", "ClusterFirst"),
        "None" => ("dnsPolicy None", "ClusterFirst"),
        _ => return None,
    };
    Some(LogClue {
        cause: format!("with {setting}, it does not use the cluster's DNS settings"),
        fix: format!("Set its dnsPolicy to {policy}."),
    })
}

/// A pod that is not ready looks for itself and its peers in its headless Service.
fn explain_own_service(own: &Object, pod: &Object) -> Option<LogClue> {
    let is_hidden = service::is_headless(own) && !PUBLISH_NOT_READY_ADDRESSES.get(own) && !pod::is_ready(pod);
    (is_hidden && selects(own, pod)).then(|| LogClue {
        cause: "its headless Service has that name only while one of its pods is ready".to_owned(),
        fix: format!("Set publishNotReadyAddresses: true in Service {}.", own.name()),
    })
}

/// Why `MEMBER.SERVICE` does not name a pod.
pub(crate) fn explain_member(facts: &ClusterFacts, parent: &Object, member: &str) -> Option<LogClue> {
    let name = parent.name();
    let pods = facts.in_namespace("Pod", parent.namespace());
    let is_named = |pod: &&&Object| pod.name() == member || pod::spec::HOSTNAME.get(pod) == member;
    let (cause, fix) = match pods.iter().find(is_named) {
        // The user may be unable to see the pods of that namespace.
        None if pods.is_empty() => return None,
        None => {
            (format!("there is no pod {member}"), "Correct the name, or the number of replicas.".to_owned())
        }
        Some(_) if !service::is_headless(parent) => (
            format!("Service {name} is not headless, so its pods have no names"),
            "Create it again with clusterIP: None.".to_owned(),
        ),
        Some(pod) if pod::spec::SUBDOMAIN.get(pod) != name => {
            let field = if split_ordinal(pod.name()).is_some() {
                "serviceName of its StatefulSet"
            } else {
                "subdomain of the pod"
            };
            (format!("the {field} is not {name}"), format!("Set the {field} to {name}."))
        }
        Some(pod) if !selects(parent, pod) => (
            format!("Service {name} does not select pod {member}"),
            "Correct the Service's selector.".to_owned(),
        ),
        Some(pod) if !pod::is_ready(pod) && !PUBLISH_NOT_READY_ADDRESSES.get(parent) => (
            format!("pod {member} has that name only while it is ready"),
            format!("If it needs the name earlier, set publishNotReadyAddresses: true in Service {name}."),
        ),
        Some(_) => return None,
    };
    Some(LogClue { cause, fix })
}
