//! The formats of strings that field rules name. The names of Kubernetes' own formats are kept.

use std::net::IpAddr;

use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::quantity::Quantity;
use xebec_model::resources::HUGE_PAGES_PREFIX;

use crate::address;
use crate::kind_rules::{qualified_signer, volume_source};

pub(super) type Format = fn(&str) -> RuleResult;

/// The resources of quotas that count objects.
const COUNTED_RESOURCES: [&str; 9] = [
    "configmaps",
    "persistentvolumeclaims",
    "pods",
    "replicationcontrollers",
    "resourcequotas",
    "secrets",
    "services",
    "services.loadbalancers",
    "services.nodeports",
];
const MAX_POOL_NAME_BYTES: usize = 253;
const MAX_ATTRIBUTE_DOMAIN_BYTES: usize = 63;
const MAX_ATTRIBUTE_ID_BYTES: usize = 32;

pub(super) fn by_name(format: &str) -> Option<Format> {
    Some(match format {
        "absolute-path" => |text| ensure(text.starts_with('/'), "must be an absolute path"),
        "api-version" => {
            |text| ensure(text.matches('/').count() <= 1, "must be <group>/<version> or <version>")
        }
        "attribute-name" => attribute_name,
        "cidr" => address::network,
        "claim-resource" => |text| standard_or_prefixed(text, text == "storage", "must be \"storage\""),
        "condition-reason" => condition_reason,
        "container-resource" => container_resource,
        "extended-resource-name" => extended_resource,
        "finalizer" => |text| {
            standard_or_prefixed(
                text,
                matches!(text, "kubernetes" | "orphan" | "foregroundDeletion"),
                "must be a standard finalizer",
            )
        },
        "header-name" => |text| {
            ensure(
                text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-'),
                "a valid HTTP header must consist of alphanumeric characters or '-'",
            )
        },
        "host-name" => |text| {
            ensure(text.parse::<IpAddr>().is_err(), "must be a DNS name, not an IP address")
                .and(name::dns_subdomain(text))
        },
        "ip" => address::ip_address,
        "label-key" => name::qualified,
        "label-key-caseless" => |text| name::qualified(&text.to_lowercase()),
        "label-value" => name::label_value,
        "limit-type" => |text| {
            standard_or_prefixed(
                text,
                matches!(text, "Container" | "PersistentVolumeClaim" | "Pod"),
                "must be Container, PersistentVolumeClaim or Pod",
            )
        },
        "long-name" => name::dns_subdomain,
        "long-name-caseless" => |text| name::dns_subdomain(&text.to_ascii_lowercase()),
        "long-name-or-empty" => |text| if text.is_empty() { Ok(()) } else { name::dns_subdomain(text) },
        "long-name-or-star" => |text| if text == "*" { Ok(()) } else { name::dns_subdomain(text) },
        "no-parent-steps" => volume_source::without_parent_steps,
        "no-spaces" => |text| ensure(!text.contains(' '), "must not contain white-space"),
        "not-empty" => |text| ensure(!text.is_empty(), "must not be empty"),
        "padded-cidr" => |text| address::network(text.trim()),
        "path-segment" => name::path_segment,
        "prefixed-label-key" => |text| with_prefix(text).and(name::qualified(text)),
        "quota-resource" => |text| {
            standard_or_prefixed(text, is_quota_resource(text), "must be a standard resource for quota")
        },
        "relative-path" => relative_path,
        "resource-fully-qualified-name" => full_attribute_name,
        "resource-pool-name" => pool_name,
        "semver" => {
            |text| ensure(semver::Version::parse(text).is_ok(), "must be a semantic version, such as 1.2.3")
        }
        "short-name" => name::dns_label,
        "short-name-or-star" => |text| if text == "*" { Ok(()) } else { name::dns_label(text) },
        "signer-name" => qualified_signer,
        "trimmed" => |text| ensure(text == text.trim(), "must not be padded with whitespace"),
        "uuid" => uuid,
        _ => return None,
    })
}

fn ensure(condition: bool, detail: &str) -> RuleResult {
    if condition { Ok(()) } else { Err(detail.to_owned()) }
}

fn with_prefix(text: &str) -> RuleResult {
    ensure(text.contains('/'), "must have a domain as its prefix, such as example.com/name")
}

/// Names without a domain are Kubernetes' own. An unknown one is a typo, and would have no effect.
fn standard_or_prefixed(text: &str, is_standard: bool, expected: &str) -> RuleResult {
    name::qualified(text)?;
    if is_standard || text.contains('/') {
        Ok(())
    } else {
        Err(format!("{expected}, or have a domain as its prefix"))
    }
}

pub(super) fn relative_path(text: &str) -> RuleResult {
    ensure(!text.starts_with('/'), "must be a relative path").and(volume_source::without_parent_steps(text))
}

fn is_container_resource(text: &str) -> bool {
    matches!(text, "cpu" | "memory" | "ephemeral-storage") || text.starts_with(HUGE_PAGES_PREFIX)
}

pub(super) fn is_quota_resource(text: &str) -> bool {
    match text.split_once('.') {
        Some(("requests", resource)) => resource == "storage" || is_container_resource(resource),
        Some(("limits", resource)) => matches!(resource, "cpu" | "memory" | "ephemeral-storage"),
        _ => is_container_resource(text) || COUNTED_RESOURCES.contains(&text),
    }
}

pub(super) fn container_resource(text: &str) -> RuleResult {
    standard_or_prefixed(text, is_container_resource(text), "must be a standard resource for containers")
}

pub(super) fn any_resource(text: &str) -> RuleResult {
    standard_or_prefixed(
        text,
        text == "storage" || is_quota_resource(text),
        "must be a standard resource type",
    )
}

fn is_extended_resource(text: &str) -> bool {
    text.contains('/') && !text.contains("kubernetes.io/") && !text.starts_with("requests.")
}

fn extended_resource(text: &str) -> RuleResult {
    ensure(is_extended_resource(text), "must be an extended resource, such as example.com/gpu")
        .and(name::qualified(text))
}

/// Whether a request of this resource must equal its limit.
pub(super) fn is_never_overcommitted(resource: &str) -> bool {
    is_extended_resource(resource) || resource.starts_with(HUGE_PAGES_PREFIX)
}

pub(super) fn amount(resource: &str, amount: Quantity) -> RuleResult {
    ensure(!amount.is_negative(), "must be greater than or equal to 0")?;
    let is_counted = COUNTED_RESOURCES.contains(&resource) || is_extended_resource(resource);
    ensure(!is_counted || amount.millis() % 1000 == 0, "must be an integer")
}

fn condition_reason(text: &str) -> RuleResult {
    let is_valid = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && !text.ends_with([',', ':'])
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_,:".contains(c));
    ensure(is_valid, "must be a word such as MyReason: a letter, then letters, digits or '_,:'")
}

/// The name of a device's attribute or capacity, with or without a domain.
fn attribute_name(text: &str) -> RuleResult {
    let id = match text.split_once('/') {
        Some((domain, id)) => {
            ensure(domain.len() <= MAX_ATTRIBUTE_DOMAIN_BYTES, "the domain must be no more than 63 bytes")?;
            name::dns_subdomain(&domain.to_ascii_lowercase())?;
            id
        }
        None => text,
    };
    let is_identifier = id.starts_with(|c: char| !c.is_ascii_digit())
        && id.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    ensure(
        is_identifier && id.len() <= MAX_ATTRIBUTE_ID_BYTES,
        "the name must be a C identifier of at most 32 bytes",
    )
}

/// An attribute's name in a claim. Unlike a device, it needs the domain, and in lower case.
fn full_attribute_name(text: &str) -> RuleResult {
    with_prefix(text)?;
    attribute_name(text)?;
    name::dns_subdomain(text.split('/').next().unwrap_or_default())
}

fn pool_name(text: &str) -> RuleResult {
    ensure(text.len() <= MAX_POOL_NAME_BYTES, "must be no more than 253 bytes")?;
    text.split('/').try_for_each(name::dns_subdomain)
}

fn uuid(text: &str) -> RuleResult {
    let is_valid = text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'));
    ensure(is_valid, "must be a lowercase UUID in 8-4-4-4-12 format")
}
