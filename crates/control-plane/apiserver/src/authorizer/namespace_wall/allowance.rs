//! [`NamespaceAllowance`]: what the settings of a namespace open to its users, and who may change those settings.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::name::dns_subdomain;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::{ANNOTATIONS, LABELS, NAME};
use xebec_validation::admission::pod_security::Level;

use super::KUBE_SYSTEM;
use super::host_pattern::is_host;
use crate::pipeline::{ADMIN_ACCESS_LABEL, AdmissionContext, forbidden};
use crate::{AccessRequest, ApiServerSettings};

/// The annotation of a namespace that lists all allowances but [`NamespaceAllowance::Privileged`].
const ALLOW: &str = "xebec.io/allow";
const ENFORCE: &str = "pod-security.kubernetes.io/enforce";
const PRIVILEGED: &str = "privileged";

/// One way out of a namespace. The values are names and addresses, so they are safe in a list and in a command.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NamespaceAllowance {
    /// Pods beyond the level `baseline`.
    Privileged,
    /// Pods that keep those of other namespaces off their node.
    AntiAffinity,
    /// Pods that have their node mount an NFS export.
    Nfs,
    PriorityClass(String),
    ExternalIp(IpAddr),
    /// A host name, a wildcard, or `*` for rules without a host.
    Host(String),
}

impl NamespaceAllowance {
    /// All that a namespace grants.
    pub(super) fn granted_by(namespace: &Object) -> BTreeSet<Self> {
        let is_privileged = LABELS.get(namespace).text(ENFORCE) == PRIVILEGED;
        listed_entries(namespace)
            .filter_map(Self::parse)
            .chain(is_privileged.then_some(Self::Privileged))
            .collect()
    }

    fn parse(entry: &str) -> Option<Self> {
        match entry.split_once('=') {
            None if entry == "anti-affinity" => Some(Self::AntiAffinity),
            None if entry == "nfs" => Some(Self::Nfs),
            Some(("priority-class", name)) => {
                dns_subdomain(name).ok().map(|_| Self::PriorityClass(name.to_owned()))
            }
            Some(("external-ip", address)) => address.parse().ok().map(Self::ExternalIp),
            Some(("host", name)) => is_host(name).then(|| Self::Host(name.to_owned())),
            _ => None,
        }
    }
}

impl fmt::Display for NamespaceAllowance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Privileged => write!(f, "{ENFORCE}={PRIVILEGED}"),
            Self::AntiAffinity => f.write_str("anti-affinity"),
            Self::Nfs => f.write_str("nfs"),
            Self::PriorityClass(name) => write!(f, "priority-class={name}"),
            Self::ExternalIp(address) => write!(f, "external-ip={address}"),
            Self::Host(name) => write!(f, "host={name}"),
        }
    }
}

fn listed_entries(namespace: &Object) -> impl Iterator<Item = &str> {
    ANNOTATIONS.get(namespace).text(ALLOW).split([',', ' ', '\r', '\n']).filter(|entry| !entry.is_empty())
}

/// The value of the annotation after `needed` is added. `None` if it stays as it is.
fn extended_list(
    granted: &BTreeSet<NamespaceAllowance>,
    needed: &BTreeSet<NamespaceAllowance>,
) -> Option<String> {
    let is_listed = |allowance: &&NamespaceAllowance| **allowance != NamespaceAllowance::Privileged;
    needed.difference(granted).find(is_listed)?;
    Some(Vec::from_iter(granted.union(needed).filter(is_listed).map(ToString::to_string)).join(","))
}

/// What an administrator runs to add allowances.
pub(super) fn commands_to_grant(
    namespace: &str,
    granted: &BTreeSet<NamespaceAllowance>,
    needed: &BTreeSet<NamespaceAllowance>,
) -> String {
    let label = needed
        .get(&NamespaceAllowance::Privileged)
        .map(|label| format!("xctl label --overwrite namespace {namespace} {label}"));
    let annotate = extended_list(granted, needed)
        .map(|list| format!("xctl annotate --overwrite namespace {namespace} '{ALLOW}={list}'"));
    Vec::from_iter(label.into_iter().chain(annotate)).join(" && ")
}

/// Does what those commands do.
pub(super) fn grant(namespace: &mut Object, needed: &BTreeSet<NamespaceAllowance>) {
    if let Some(list) = extended_list(&NamespaceAllowance::granted_by(namespace), needed) {
        ANNOTATIONS.insert(namespace, ALLOW, list);
    }
    if needed.contains(&NamespaceAllowance::Privileged) {
        LABELS.insert(namespace, ENFORCE, PRIVILEGED);
    }
}

/// The level at which the pods of a namespace are refused, whoever creates them.
pub(super) fn enforced_level(settings: &ApiServerSettings, namespace: &Object) -> Level {
    let mut with_defaults = namespace.clone();
    settings.pod_security.fill_in(&mut with_defaults);
    Level::parse(LABELS.get(&with_defaults).text(ENFORCE)).unwrap_or(Level::Privileged)
}

/// Checks the write of a namespace. Whoever opens it must be able to reach the nodes already. Anybody may close it.
pub(super) fn check_change(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let mut without_settings = Object::default();
    NAME.set(&mut without_settings, new.name());
    let old = old.unwrap_or(&without_settings);
    if new.annotation(ALLOW) != old.annotation(ALLOW) {
        check_entries(new)?;
    }
    let Some(setting) = find_opening(admission, new, old) else { return Ok(()) };
    let create_pods = AccessRequest::new("create", "", "pods", KUBE_SYSTEM, "");
    if admission.authorizer.allows_by_role(admission.state, &admission.ctx.user, &create_pods) {
        return Ok(());
    }
    let detail = format!(
        "{setting}: this opens the namespace, which needs the right to create pods in {KUBE_SYSTEM}: ask an \
         administrator"
    );
    Err(forbidden(&admission.target.row, new.name(), &detail))
}

fn check_entries(namespace: &Object) -> Result<(), ApiError> {
    let Some(entry) = listed_entries(namespace).find(|entry| NamespaceAllowance::parse(entry).is_none())
    else {
        return Ok(());
    };
    let detail = format!(
        "Invalid value: {entry:.64?}: write a list of host=NAME, external-ip=ADDRESS, priority-class=NAME, \
         anti-affinity and nfs"
    );
    let cause = FieldError::new("FieldValueInvalid", format!("{ANNOTATIONS}[{ALLOW}]"), detail);
    Err(ApiError::invalid("", "Namespace", namespace.name(), vec![cause]))
}

/// The setting by which `new` allows more than `old`.
fn find_opening(admission: &AdmissionContext<'_>, new: &Object, old: &Object) -> Option<String> {
    let has_admin_access = |namespace: &Object| LABELS.get(namespace).text(ADMIN_ACCESS_LABEL) == "true";
    let added = &NamespaceAllowance::granted_by(new) - &NamespaceAllowance::granted_by(old);
    if added.contains(&NamespaceAllowance::Privileged)
        || enforced_level(admission.settings, new) < enforced_level(admission.settings, old)
    {
        Some(format!("{LABELS}[{ENFORCE}]"))
    } else if !added.is_empty() {
        Some(format!("{ANNOTATIONS}[{ALLOW}]"))
    } else {
        (has_admin_access(new) && !has_admin_access(old)).then(|| format!("{LABELS}[{ADMIN_ACCESS_LABEL}]"))
    }
}
