//! A host's owner is the namespace of its oldest Ingress. If hosts are exclusive, other namespaces get nothing of
//! it: no path, no certificate, and no name below its wildcard.

use std::collections::BTreeSet;

use xebec_model::HttpIngressPath;

use super::{IngressBuilder, hosts, paths};
use crate::ingress::problem::CONFLICT;

impl<'a> IngressBuilder<'_, 'a> {
    /// Returns whether the Ingress may use the host.
    pub(super) fn claim_host(&mut self, host: &str) -> bool {
        let (table, namespace) = (&mut self.shared.table, self.ingress.namespace());
        let owner = &table.narrowest_rules(host).owner;
        if table.has_exclusive_hosts && !owner.is_empty() && owner != namespace {
            let message = format!("host {host:?} belongs to namespace {owner}: use another host");
            self.report_problem(CONFLICT, message);
            return false;
        }
        let owner = &mut table.rules_mut(host).owner;
        if owner.is_empty() && !host.is_empty() {
            namespace.clone_into(owner);
        }
        true
    }

    pub(super) fn claim_hosts(&mut self) {
        self.foreign_hosts = hosts(self.ingress).into_iter().filter(|host| !self.claim_host(host)).collect();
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
