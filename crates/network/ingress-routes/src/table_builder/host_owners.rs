//! If hosts are exclusive, a host belongs to the namespace that used it first, for as long as that names it. Others
//! get nothing of it: no path, no certificate, and no name below its wildcard.
//!
//! An old Ingress can be edited, so its age decides only until the leader has recorded an owner.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::object::Object;
use xebec_model::{HttpIngressPath, config_map, ingress, ingress_tls};

use super::{IngressBuilder, TableBuilder, hosts, paths};
use crate::IngressTable;
use crate::problem::ProblemReason;

/// The name of the leader's ConfigMap with the [`HostOwners`] in JSON, and its key.
pub const HOST_OWNERS: &str = "ingress-host-owners";

/// Namespaces by host or wildcard.
pub type HostOwners = BTreeMap<String, String>;

/// Reads the leader's ConfigMap.
#[must_use]
pub fn read_host_owners(record: &Object) -> HostOwners {
    serde_json::from_str(config_map::DATA.get(record).text(HOST_OWNERS)).unwrap_or_default()
}

impl IngressTable {
    /// The namespace that owns each host. Empty unless hosts are exclusive.
    #[must_use]
    pub fn host_owners(&self) -> HostOwners {
        if !self.has_exclusive_hosts {
            return HostOwners::default();
        }
        let all = [("", &self.hosts), ("*.", &self.wildcards)].into_iter();
        all.flat_map(|(star, hosts)| {
            hosts.iter().map(move |(host, rules)| ([star, host].concat(), rules.owner.clone()))
        })
        .collect()
    }
}

impl<'a> TableBuilder<'a> {
    pub(super) fn restore_owners(&mut self, recorded: &HostOwners, served: impl Iterator<Item = &'a Object>) {
        if !self.table.has_exclusive_hosts {
            return;
        }
        for ingress in served {
            for host in claimed_hosts(ingress) {
                if let Some(owner) = recorded.get(&host).filter(|owner| *owner == ingress.namespace()) {
                    self.table.rules_mut(&host).owner.clone_from(owner);
                }
            }
        }
    }
}

impl<'a> IngressBuilder<'_, 'a> {
    /// Returns whether the Ingress may use the host.
    fn claim_host(&mut self, host: &str) -> bool {
        let table = &mut self.shared.table;
        let namespace = self.ingress.namespace();
        let owner = &table.narrowest_rules(host).owner;
        if table.has_exclusive_hosts && !owner.is_empty() && owner != namespace {
            let message = format!("host {host:?} belongs to namespace {owner}: use another host");
            self.report_problem(ProblemReason::Conflict, message);
            return false;
        }
        let rules = table.rules_mut(host);
        if rules.owner.is_empty() && !host.is_empty() {
            namespace.clone_into(&mut rules.owner);
        }
        rules.is_shared |= rules.owner != namespace;
        true
    }

    pub(super) fn claim_hosts(&mut self) {
        let claimed = if self.shared.table.has_exclusive_hosts {
            claimed_hosts(self.ingress)
        } else {
            hosts(self.ingress)
        };
        self.foreign_hosts = claimed.into_iter().filter(|host| !self.claim_host(host)).collect();
    }

    /// The hosts that it may use.
    pub(super) fn hosts(&self) -> BTreeSet<String> {
        &hosts(self.ingress) - &self.foreign_hosts
    }

    /// The rules of these.
    pub(super) fn paths(&self) -> Vec<(String, &'a HttpIngressPath)> {
        paths(self.ingress).filter(|(host, _)| !self.foreign_hosts.contains(host)).collect()
    }
}

/// Those of the rules and of the certificates, also while a Secret is missing.
fn claimed_hosts(ingress: &Object) -> BTreeSet<String> {
    let of_certificates = ingress::spec::TLS.get(ingress).flat_map(|tls| ingress_tls::HOSTS.get(tls));
    of_certificates.map(str::to_ascii_lowercase).chain(hosts(ingress)).collect()
}
