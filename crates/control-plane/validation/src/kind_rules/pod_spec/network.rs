//! Validates the network fields of a pod: host network, DNS configuration and host aliases.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_model::field::Text;
use xebec_model::{
    DnsPolicy, PodDnsConfig, PodSpec, container, container_port, host_alias, pod_dns_config,
    pod_dns_config_option, pod_spec,
};

use super::PodOwner;
use crate::address;
use crate::field_ref::FieldRef;

/// The maximum number of nameservers, which is that of the C library.
const MAX_NAMESERVERS: usize = 3;
const MAX_SEARCHES: usize = 32;
/// The kernel's limit.
const MAX_HOSTNAME_BYTES: usize = 64;
/// The maximum length of the search domains, separated by spaces.
const MAX_SEARCH_CHARACTERS: usize = 2048;

/// On the host network, container ports must equal host ports. A template may leave this to its pods.
pub(super) fn validate_host_network(
    spec: &FieldRef<'_, PodSpec>,
    owner: PodOwner,
    errors: &mut Vec<FieldError>,
) {
    if !spec.get(pod_spec::HOST_NETWORK) {
        return;
    }
    for container in spec.items(pod_spec::CONTAINERS) {
        for port in container.items(container::PORTS) {
            let host = port.at(container_port::HOST_PORT);
            let number = host.int().unwrap_or_default();
            let must_match = number != 0 || matches!(owner, PodOwner::Pod);
            if must_match && number != port.get(container_port::CONTAINER_PORT) {
                errors.push(host.invalid("must match `containerPort` when `hostNetwork` is true"));
            }
        }
    }
}

pub(super) fn validate_hostname_override(spec: &FieldRef<'_, PodSpec>, errors: &mut Vec<FieldError>) {
    let Some(hostname) = spec.find(pod_spec::HOSTNAME_OVERRIDE) else { return };
    for other in
        [pod_spec::SET_HOSTNAME_AS_FQDN, pod_spec::HOST_NETWORK].into_iter().filter(|other| spec.get(*other))
    {
        errors.push(hostname.forbidden(&format!("may not be specified when {} is true", other.name())));
    }
    if hostname.text().len() > MAX_HOSTNAME_BYTES {
        errors.push(hostname.too_long(MAX_HOSTNAME_BYTES));
    }
    hostname.validate(name::dns_subdomain, errors);
}

/// Validates `dnsConfig`. It must have a nameserver if the DNS policy is `None`.
pub(super) fn validate_dns_config(spec: &FieldRef<'_, PodSpec>, errors: &mut Vec<FieldError>) {
    let config = spec.at(pod_spec::DNS_CONFIG);
    let servers = config.at(pod_dns_config::NAMESERVERS);
    if pod_spec::DNS_POLICY.is(spec.part(), DnsPolicy::None) {
        if !config.is_set() {
            return errors.push(config.required("must provide `dnsConfig` when `dnsPolicy` is None"));
        }
        if servers.is_empty() {
            let why = "must provide at least one DNS nameserver when `dnsPolicy` is None";
            return errors.push(servers.required(why));
        }
    }
    let given = config.items(pod_dns_config::NAMESERVERS);
    if given.len() > MAX_NAMESERVERS {
        errors.push(servers.invalid(&format!("must not have more than {MAX_NAMESERVERS} nameservers")));
    }
    given.iter().for_each(|server| validate_ip(server, errors));
    validate_searches(&config, errors);
    for option in config.items(pod_dns_config::OPTIONS) {
        if option.get(pod_dns_config_option::NAME).is_empty() {
            errors.push(option.required("must not be empty"));
        }
    }
}

fn validate_searches(config: &FieldRef<'_, PodDnsConfig>, errors: &mut Vec<FieldError>) {
    let all = config.at(pod_dns_config::SEARCHES);
    let given = config.items(pod_dns_config::SEARCHES);
    if given.len() > MAX_SEARCHES {
        errors.push(all.invalid(&format!("must not have more than {MAX_SEARCHES} search paths")));
    }
    let characters = given.iter().map(|search| search.text().len() + 1).sum::<usize>().saturating_sub(1);
    if characters > MAX_SEARCH_CHARACTERS {
        errors.push(all.invalid(&format!(
            "must not have more than {MAX_SEARCH_CHARACTERS} characters (including spaces) in the search list"
        )));
    }
    for search in given.iter().filter(|search| search.text() != ".") {
        let text = search.text().strip_suffix('.').unwrap_or(search.text());
        if let Err(why) = name::dns_subdomain_with_underscore(text) {
            let message = format!("Invalid value: {text:?}: {why}");
            errors.push(FieldError::invalid(&search.path, message));
        }
    }
}

/// Validates the additional entries of /etc/hosts.
pub(super) fn validate_host_aliases(spec: &FieldRef<'_, PodSpec>, errors: &mut Vec<FieldError>) {
    for alias in spec.items(pod_spec::HOST_ALIASES) {
        validate_ip(&alias.at(host_alias::IP), errors);
        for host in alias.items(host_alias::HOSTNAMES) {
            host.validate(name::dns_subdomain, errors);
        }
    }
}

fn validate_ip(field: &FieldRef<'_, Text>, errors: &mut Vec<FieldError>) {
    errors.extend(address::ip_address(field.text()).err().map(|why| field.invalid(&why)));
}
