//! Gives each host the certificate of the oldest Ingress that has one for it.

use std::collections::btree_map::Entry;
use std::sync::Arc;

use xebec_apimachinery::object::NamespacedName;
use xebec_model::ingress::spec;
use xebec_model::ingress_class::IngressDialect;
use xebec_model::ingress_tls;

use super::IngressBuilder;
use crate::problem::ProblemReason;

impl IngressBuilder<'_, '_> {
    /// Adds each certificate for the hosts in its entry, or else for those in the rules.
    pub(super) fn add_certificates(&mut self) {
        let mut rule_hosts: Vec<String> = self.hosts().into_iter().filter(|it| !it.is_empty()).collect();
        for tls in spec::TLS.get(self.ingress) {
            if self.dialect != IngressDialect::Traefik {
                let named = ingress_tls::HOSTS.get(tls).map(str::to_ascii_lowercase);
                Arc::make_mut(&mut self.shared.table.tls_hosts)
                    .extend(named.filter(|host| !self.foreign_hosts.contains(host)));
            }
            let name = ingress_tls::SECRET_NAME.get(tls);
            // Without a name the default certificate is used.
            if name.is_empty() {
                continue;
            }
            let secret = (self.ingress.namespace().to_owned(), name.to_owned());
            if self.shared.secrets.binary_search(&secret).is_err() {
                // With passthrough, the endpoint has the certificate.
                if !self.template.policy.is_passthrough {
                    let missing = format!(
                        "there is no Secret {name:?} of type kubernetes.io/tls in namespace {:?}",
                        self.ingress.namespace()
                    );
                    self.report_problem(
                        ProblemReason::SecretNotFound,
                        format!("tls: {missing}; its hosts get the default certificate"),
                    );
                }
                continue;
            }
            let mut hosts: Vec<String> = ingress_tls::HOSTS.get(tls).map(str::to_ascii_lowercase).collect();
            if hosts.is_empty() {
                hosts.clone_from(&rule_hosts);
                // All are taken now. One is enough to report the conflict of a further such entry.
                rule_hosts.truncate(1);
            }
            hosts.into_iter().for_each(|host| self.add_certificate(host, &secret));
        }
    }

    fn add_certificate(&mut self, host: String, secret: &NamespacedName) {
        if self.foreign_hosts.contains(&host) {
            return;
        }
        match self.shared.table.certificates.entry(host) {
            Entry::Vacant(entry) => {
                entry.insert(secret.clone());
            }
            Entry::Occupied(first) if first.get() == secret => {}
            Entry::Occupied(first) => {
                let host = first.key();
                let (namespace, first) = first.get();
                let (_, name) = secret;
                let message = format!(
                    "tls: host {host:?} already uses secret {namespace}/{first} of an older Ingress; {name:?} is not used"
                );
                self.report_problem(ProblemReason::Conflict, message);
            }
        }
    }
}
