//! Finds a Service that a container depends on and that is not available. The name of the Service
//! is searched for in the container's command, environment and log.

use xebec_apimachinery::object::Object;
use xebec_model::env_var::value_from::config_map_key_ref;
use xebec_model::service::spec;
use xebec_model::{Container, config_map, container, env_from_source, env_var};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::ContainerInfo;
use crate::evidence::service_backend::selects;
use crate::explanation::Explanation;
use crate::kinds::service;
use crate::wording::kind_and_name;

/// Explains a failing container by an unavailable Service in its namespace.
pub(crate) fn explain(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    log_lines: &[String],
) -> Option<Explanation> {
    let visited_facts = facts.visit(pod)?;
    let values = configured_values(facts, pod.namespace(), container.spec);
    let texts: Vec<&str> =
        values.iter().map(|(_, text)| *text).chain(log_lines.iter().map(String::as_str)).collect();
    // A pod's texts often contain its own Service, which depends on the pod.
    let mut services = facts.in_namespace("Service", pod.namespace()).into_iter().filter(|service| {
        !selects(service, pod)
            && texts.iter().any(|text| hosts(text).any(|host| names_service(host, service)))
    });
    services.find_map(|dependency| {
        let root_cause = service::explain_endpoints(&visited_facts, dependency, None);
        if root_cause.is_healthy() {
            return None;
        }
        let state = if service::is_ready(&visited_facts, dependency) {
            "does not answer"
        } else {
            "has no ready endpoints"
        };
        let prefix = format!("{} has no endpoints: ", kind_and_name(dependency));
        let cause = root_cause.reasons[0].trim_end_matches('.');
        let cause = cause.strip_prefix(&prefix).unwrap_or(cause);
        let summary = format!("is waiting for {}, which {state} because {cause}.", kind_and_name(dependency));
        // Further reasons of the Service's explanation do not apply to this pod.
        let explanation =
            root_cause.fixes.into_iter().fold(Explanation::unhealthy(pod, summary), Explanation::fix);
        Some(Explanation { missing_log: root_cause.missing_log, ..explanation })
    })
}

/// The texts of a container's command and environment, each with the name of its variable.
pub(super) fn configured_values<'a>(
    facts: &'a ClusterFacts,
    namespace: &str,
    container: &'a Container,
) -> Vec<(&'a str, &'a str)> {
    let words = container::COMMAND.get(container).chain(container::ARGS.get(container));
    let mut values: Vec<_> = words.map(|word| ("", word)).collect();
    let data = |name: &str| facts.find("ConfigMap", namespace, name).map(|map| config_map::DATA.get(map));
    for variable in container::ENV.get(container) {
        let [name, key] =
            [config_map_key_ref::NAME, config_map_key_ref::KEY].map(|field| field.get(variable));
        values.push((
            env_var::NAME.get(variable),
            data(name).map_or(env_var::VALUE.get(variable), |data| data.text(key)),
        ));
    }
    for source in container::ENV_FROM.get(container) {
        values.extend(data(env_from_source::config_map_ref::NAME.get(source)).into_iter().flatten());
    }
    values
}

/// Whether the command or the environment of a pod names this port of a Service.
pub(super) fn is_set_to_call(facts: &ClusterFacts, pod: &Object, service: &Object, port: u16) -> bool {
    let values = xebec_model::pod::regular_containers(pod)
        .flat_map(|it| configured_values(facts, pod.namespace(), it));
    let with_port = format!(":{port}");
    let mut addresses = values
        .flat_map(|(_, text)| words(text))
        .filter(|word| word.split('/').any(|part| part.ends_with(&with_port)));
    addresses.any(|word| hosts(word).any(|host| names_service(host, service)))
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| letter.is_whitespace() || "'\"`=,;()[]{}<>|&".contains(letter))
}

/// The words of a text that may be host names: `db` in `postgres://me@db:5432/shop`, but not
/// `shop`.
pub(super) fn hosts(text: &str) -> impl Iterator<Item = &str> {
    words(text).map(|word| {
        let word = word.split_once("://").map_or(word, |(_, rest)| rest);
        let word = word.split('/').next().unwrap_or_default();
        let word = word.rsplit('@').next().unwrap_or_default();
        word.split(':').next().unwrap_or_default().trim_end_matches('.')
    })
}

/// Whether a host is the Service's name, qualified name or address.
pub(super) fn names_service(host: &str, service: &Object) -> bool {
    let address = spec::CLUSTER_IP.get(service);
    if !address.is_empty() && address != "None" && host == address {
        return true;
    }
    let mut labels = host.split('.');
    labels.next() == Some(service.name())
        && labels.next().is_none_or(|namespace| namespace == service.namespace())
        && labels.next().is_none_or(|word| word == "svc")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_hosts_from_urls_and_commands() {
        let found = |text: &str| hosts(text).filter(|host| !host.is_empty()).collect::<Vec<_>>().join(" ");
        assert_eq!(found("postgres://me:secret@db:5432/shop"), "db");
        assert_eq!(
            found("until nc -z redis 6379; do sleep 1; done"),
            "until nc -z redis 6379 do sleep 1 done"
        );
        assert_eq!(found("--cache=redis.data:6379"), "--cache redis.data");
        assert_eq!(found("http://api/v1/items"), "api");
    }
}
