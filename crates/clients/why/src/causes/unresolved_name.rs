//! For a program that ends without a word: finds a host name in its configuration that does not resolve.
//!
//! A word counts as a host name only in a URL, before a port, or in a variable such as `DB_HOST`. Names of the
//! cluster are looked up among the Services. The caller resolves the others.

use std::collections::BTreeSet;

use xebec_apimachinery::name::dns_subdomain;
use xebec_apimachinery::object::Object;
use xebec_model::{Container, config_map, host_alias, pod};

use super::log_clue::{LogClue, explain_host, is_cluster_name};
use super::service_dependency::{configured_values, hosts, words};
use crate::evidence::cluster_facts::{ClusterFacts, LogKey};
use crate::evidence::container::in_start_order;
use crate::evidence::pod_references::references;

const HOST_VARIABLE_ENDINGS: [&str; 4] = ["HOST", "HOSTNAME", "_ADDR", "_ADDRESS"];
/// These name a file or a bucket.
const HOSTLESS_SCHEMES: [&str; 5] = ["file", "gs", "s3", "sqlite", "unix"];
const MAX_NAMES: usize = 16;

pub(crate) fn find(facts: &ClusterFacts, pod: &Object, container: &Container) -> Option<LogClue> {
    configured_hosts(facts, pod, container).iter().find_map(|host| {
        if is_cluster_name(facts, host) {
            // The user may be unable to see the Services of another namespace.
            let is_visible = |namespace| {
                namespace == pod.namespace() || !facts.in_namespace("Service", namespace).is_empty()
            };
            let is_known = facts.has_kind("Service") && host.split('.').nth(1).is_none_or(is_visible);
            if is_known { explain_host(facts, pod, host) } else { None }
        } else {
            let cause = format!(
                "names the host {}, which does not resolve from here",
                facts.unresolved_names.get(host)?
            );
            Some(LogClue { cause, ..explain_host(facts, pod, host)? })
        }
    })
}

/// The names outside the cluster that the container of a log is configured with.
#[must_use]
pub fn outside_names(facts: &ClusterFacts, log: &LogKey) -> Vec<String> {
    let Some(pod) = facts.find("Pod", &log.namespace, &log.pod) else { return Vec::new() };
    let containers = in_start_order(pod).into_iter().filter(|container| container.name() == log.container);
    let names = containers.flat_map(|container| configured_hosts(facts, pod, container.spec));
    // `db-0.db` is a pod of a Service.
    let is_of_service = |name: &str| {
        name.split('.').nth(1).is_some_and(|it| facts.find("Service", &log.namespace, it).is_some())
    };
    names.filter(|name| !is_cluster_name(facts, name) && !is_of_service(name)).collect()
}

fn configured_hosts(facts: &ClusterFacts, pod: &Object, container: &Container) -> BTreeSet<String> {
    let mut values = configured_values(facts, pod.namespace(), container);
    let mounted = references(pod).into_iter().filter(|it| it.kind == "ConfigMap" && it.container.is_none());
    values.extend(
        mounted
            .filter_map(|it| facts.find("ConfigMap", pod.namespace(), it.name))
            .flat_map(|it| config_map::DATA.get(it))
            .map(|(_, file)| ("", file)),
    );
    let addresses = values.into_iter().flat_map(|(name, value)| {
        let is_host = HOST_VARIABLE_ENDINGS.iter().any(|ending| name.ends_with(ending));
        let lines = value.lines().filter(|line| !line.trim_start().starts_with('#') && !line.contains("$("));
        // In a file or a script, a short name may be one that it defines itself.
        let found = lines.flat_map(words).filter(move |word| is_host || is_address(word)).flat_map(hosts);
        found.filter(move |host| {
            !name.is_empty() || host.contains('.') || !value.contains(char::is_whitespace)
        })
    });
    let is_local = |host: &str| {
        ["localhost", pod.name(), pod::spec::HOSTNAME.get(pod)].contains(&host)
            || pod::spec::HOST_ALIASES.get(pod).any(|alias| host_alias::HOSTNAMES.get(alias).contains(host))
    };
    let is_name =
        |host: &&str| dns_subdomain(host).is_ok() && host.starts_with(char::is_alphabetic) && !is_local(host);
    addresses.filter(is_name).take(MAX_NAMES).map(str::to_owned).collect()
}

fn is_address(word: &str) -> bool {
    match word.split_once("://") {
        Some((scheme, _)) => !HOSTLESS_SCHEMES.contains(&scheme),
        None => word.split_once(':').is_some_and(|(host, port)| {
            !host.contains('/') && port.parse().is_ok_and(|port: u16| port >= 80)
        }),
    }
}
