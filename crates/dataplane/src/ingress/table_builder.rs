//! Builds the ingress table. Ingresses are added by age, so that the oldest one wins a conflict.

use std::borrow::Borrow;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use serde_json::Value;
use xebec_api::object::Object;

use super::backend::{IngressBackend, ServiceIndex};
use super::class::is_served;
use super::ingress_table::{IngressTable, SecretName};
use super::own_service::trusted_proxies;
use super::problem::IngressProblem;
use super::rules::{HostRules, PathType};
use crate::json_fields::text;

/// How many seconds an endpoint may be silent before the client gets a 504.
const READ_TIMEOUT_ANNOTATION: &str = "ingress.xebec.io/read-timeout-seconds";
/// The largest allowed value: a day.
const MAX_READ_TIMEOUT_SECONDS: u32 = 86_400;

/// The objects that the table is compiled from.
pub struct IngressSources<'a, O> {
    /// Ingresses of all namespaces and classes.
    pub ingresses: &'a [O],
    /// IngressClasses.
    pub classes: &'a [O],
    /// Services.
    pub services: &'a [O],
    /// EndpointSlices. Without them no backend has endpoints, but the problems are the same.
    pub slices: &'a [O],
    /// The names of the Secrets that hold a certificate, sorted.
    pub secrets: &'a [SecretName],
}

/// Builds the table from all Ingresses of this controller's classes.
#[must_use]
pub fn build_ingress_table<O: Borrow<Object>>(sources: &IngressSources<'_, O>) -> IngressTable {
    let ingresses = sources.ingresses.iter().map(Borrow::borrow);
    let mut served: Vec<&Object> = ingresses.filter(|ingress| is_served(ingress, sources.classes)).collect();
    served.sort_by_key(|ingress: &&Object| {
        (ingress.text(&["metadata", "creationTimestamp"]), ingress.namespace(), ingress.name())
    });
    let services = ServiceIndex::new(sources.services, sources.slices);
    let mut table =
        IngressTable { trusted_proxies: trusted_proxies(sources.services), ..IngressTable::default() };
    for ingress in served {
        let owner = format!("{}/{}", ingress.namespace(), ingress.name()).into();
        TableBuilder { table: &mut table, services: &services, ingress, owner }.add(sources.secrets);
    }
    table.problems.sort();
    table.problems.dedup();
    table
}

/// Adds one Ingress to the table.
struct TableBuilder<'a> {
    table: &'a mut IngressTable,
    services: &'a ServiceIndex<'a>,
    ingress: &'a Object,
    owner: Arc<str>,
}

impl TableBuilder<'_> {
    fn add(mut self, secrets: &[SecretName]) {
        for rule in list(self.ingress.get(&["spec", "rules"])) {
            let host = text(rule, "host").to_ascii_lowercase();
            for path in list(rule.pointer("/http/paths")) {
                self.add_path(&host, path);
            }
        }
        if let Some(backend) = self.ingress.get(&["spec", "defaultBackend"]) {
            self.add_default(backend);
        }
        for tls in list(self.ingress.get(&["spec", "tls"])) {
            self.add_certificate(tls, secrets);
        }
    }

    fn add_path(&mut self, host: &str, rule: &Value) {
        let path = if text(rule, "path").is_empty() { "/" } else { text(rule, "path") };
        let kind = if text(rule, "pathType") == "Exact" { PathType::Exact } else { PathType::Prefix };
        let rule_description =
            format!("host {:?} path {path:?} ({kind:?})", if host.is_empty() { "*" } else { host });
        let backend = self.backend(&rule_description, rule.get("backend").unwrap_or(&Value::Null));
        let owner = Arc::clone(&self.owner);
        if let Some(first) = self.rules(host).add(kind, path, backend, &owner) {
            self.report_problem(
                "Conflict",
                format!(
                    "{rule_description}: ingress {first} has the same rule and is older; this one is not used"
                ),
            );
        }
    }

    /// Adds the default backend for the hosts in the Ingress's rules, or for all hosts if it has
    /// none.
    fn add_default(&mut self, reference: &Value) {
        let backend = self.backend("default backend", reference);
        let rules = list(self.ingress.get(&["spec", "rules"]));
        let mut hosts: Vec<String> = rules.map(|rule| text(rule, "host").to_ascii_lowercase()).collect();
        hosts.sort();
        hosts.dedup();
        if hosts.is_empty() {
            hosts.push(String::new());
        }
        for host in hosts {
            let owner = Arc::clone(&self.owner);
            if let Some(first) = self.rules(&host).add_default(Arc::clone(&backend), &owner) {
                let host = if host.is_empty() { "*" } else { &host };
                self.report_problem("Conflict", format!("default backend of host {host:?}: ingress {first} has one and is older; this one is not used"));
            }
        }
    }

    /// Finds the backend of a rule. If it does not exist, the rule gets a backend without
    /// endpoints, so that its requests are refused and do not reach another rule.
    fn backend(&mut self, rule: &str, reference: &Value) -> Arc<IngressBackend> {
        let namespace = self.ingress.namespace();
        let found = self.services.find(namespace, reference);
        let mut backend = found.unwrap_or_else(|(reason, message)| {
            self.report_problem(reason, format!("{rule}: {message}"));
            IngressBackend { namespace: namespace.to_owned(), ..IngressBackend::default() }
        });
        backend.read_timeout_seconds = self.read_timeout();
        backend.ingress = self.ingress.name().to_owned();
        let backend = Arc::new(backend);
        self.table.backends.push(Arc::clone(&backend));
        backend
    }

    fn read_timeout(&mut self) -> Option<u32> {
        let value = self.ingress.annotation(READ_TIMEOUT_ANNOTATION)?;
        let seconds = value.parse().ok().filter(|seconds| (1..=MAX_READ_TIMEOUT_SECONDS).contains(seconds));
        if seconds.is_none() {
            self.report_problem("InvalidAnnotation", format!("{READ_TIMEOUT_ANNOTATION}: {value:?} is not a number of seconds from 1 to {MAX_READ_TIMEOUT_SECONDS}; the default is used"));
        }
        seconds
    }

    fn rules(&mut self, host: &str) -> &mut HostRules {
        match (host, host.strip_prefix("*.")) {
            ("", _) => &mut self.table.any,
            (_, Some(rest)) => self.table.wildcards.entry(rest.to_owned()).or_default(),
            (_, None) => self.table.hosts.entry(host.to_owned()).or_default(),
        }
    }

    /// Adds a certificate for the hosts in `tls`, or else for those in the rules.
    fn add_certificate(&mut self, tls: &Value, secrets: &[SecretName]) {
        let name = text(tls, "secretName");
        // Without a name the default certificate is used.
        if name.is_empty() {
            return;
        }
        let secret = (self.ingress.namespace().to_owned(), name.to_owned());
        if secrets.binary_search(&secret).is_err() {
            self.report_problem("SecretNotFound", format!("tls: there is no Secret {name:?} of type kubernetes.io/tls in namespace {:?}; its hosts get the default certificate", secret.0));
            return;
        }
        let tls_hosts: Vec<String> =
            list(tls.get("hosts")).filter_map(Value::as_str).map(str::to_ascii_lowercase).collect();
        let rules =
            list(self.ingress.get(&["spec", "rules"])).map(|rule| text(rule, "host").to_ascii_lowercase());
        let hosts =
            if tls_hosts.is_empty() { rules.filter(|host| !host.is_empty()).collect() } else { tls_hosts };
        for host in hosts {
            match self.table.certificates.entry(host.clone()) {
                Entry::Vacant(entry) => {
                    entry.insert(secret.clone());
                }
                Entry::Occupied(first) if *first.get() == secret => {}
                Entry::Occupied(first) => {
                    let (namespace, first) = first.get().clone();
                    self.report_problem("Conflict", format!("tls: host {host:?} already uses secret {namespace}/{first} of an older Ingress; {name:?} is not used"));
                }
            }
        }
    }

    fn report_problem(&mut self, reason: &'static str, message: String) {
        self.table.problems.push(IngressProblem::new(self.ingress, reason, message));
    }
}

fn list(value: Option<&Value>) -> impl Iterator<Item = &Value> {
    value.and_then(Value::as_array).into_iter().flatten()
}
