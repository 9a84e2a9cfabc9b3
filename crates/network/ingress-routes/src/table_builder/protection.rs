//! Keeps other rules from serving what an access rule protects, and connects what depends on the finished rules:
//! client certificates, `auth-url` and `ssl-passthrough`.

use std::collections::HashMap;
use std::sync::Arc;

use xebec_model::PathType;
use xebec_model::built_in_ingress::AUTH_NAMESPACES;
use xebec_service_routes::Protocol;
use xebec_service_routes::load_balancer::TransportPort;

use super::{IngressBuilder, TableBuilder, describe_rule};
use crate::access::{CheckRule, CheckServer, CheckService};
use crate::backend::Strictness;
use crate::path_guard::is_pattern;
use crate::pattern::MatchBudget;
use crate::problem::{IngressProblem, ProblemReason};
use crate::{EndpointProtocol, IngressBackend, RoutePolicy};

impl IngressBuilder<'_, '_> {
    pub(super) fn restrict_hosts(&mut self) {
        let demander = self.template.certificate_check().map(|_| Arc::new(self.template.clone()));
        for host in self.hosts() {
            let demanders = &mut self.shared.table.rules_mut(&host).certificate_demanders;
            if demanders.iter().all(|it| it.namespace != self.template.namespace) {
                demanders.extend(demander.clone());
            }
            *self.shared.restricted_hosts.entry((host, self.template.namespace.clone())).or_default() += 1;
        }
    }

    /// For a protected rule that is no pattern here. In ingress-nginx it is one if any Ingress of its host says so.
    pub(super) fn protect_path(
        &mut self,
        host: &str,
        path: &str,
        kind: PathType,
        backend: &Arc<IngressBackend>,
    ) {
        if is_pattern(path) {
            self.close_pattern(host, path);
            self.report_problem(
                ProblemReason::InvalidPattern,
                format!(
                    "{} answers 403: it looks like a pattern, so set use-regex",
                    describe_rule(host, path)
                ),
            );
        } else {
            self.shared.table.rules_mut(host).extend_protection(path, kind, backend);
        }
    }

    /// For a protected pattern that is not matched as one.
    pub(super) fn close_pattern(&mut self, host: &str, pattern: &str) {
        let refusal = self.register(IngressBackend { is_refused: true, ..self.template.clone() });
        self.shared.table.rules_mut(host).guard_pattern(pattern, refusal);
    }

    pub(super) fn link_later(&mut self, host: &str, backend: &Arc<IngressBackend>) {
        if !backend.is_refused {
            self.shared.unlinked.push((host.to_owned(), Arc::clone(backend)));
        }
    }
}

impl TableBuilder<'_> {
    pub(super) fn link_rules(&mut self) {
        // All lookups of a namespace together get the work of one request.
        let mut budgets = HashMap::<String, MatchBudget>::new();
        for (host, rule) in std::mem::take(&mut self.unlinked) {
            // A check never reaches the rules of an older Ingress of another namespace.
            let demanders =
                || self.table.rules_of(&host).into_iter().flat_map(|rules| &rules.certificate_demanders);
            let demander = demanders()
                .find(|it| it.namespace == rule.namespace)
                .or_else(|| demanders().find(|it| it.rank < rule.rank));
            if let Some(access) = demander.and_then(|it| it.policy.access.clone()) {
                rule.host_access.get_or_init(|| access);
            }
            let problems = [
                self.link_check(&host, &rule, budgets.entry(rule.namespace.clone()).or_default()),
                self.link_passthrough(&host, &rule),
            ];
            self.table.problems.extend(problems.into_iter().flatten().map(|message| IngressProblem {
                namespace: rule.namespace.clone(),
                ingress: rule.ingress.clone(),
                reason: ProblemReason::InvalidAnnotation,
                message,
            }));
        }
    }

    /// Returns the problem.
    fn link_check(
        &mut self,
        own_host: &str,
        rule: &IngressBackend,
        budget: &mut MatchBudget,
    ) -> Option<String> {
        let server = &rule.policy.access.as_ref()?.external.as_ref()?.server;
        let found = self
            .find_check_rule(server, own_host, &rule.namespace, budget)
            .or_else(|| self.find_check_service(server.service.as_ref()?, &rule.namespace));
        if let Some(found) = found {
            rule.check_server.get_or_init(|| found);
            return None;
        }
        let fix = match &server.service {
            Some(CheckService { namespace, name, port, .. }) => format!(
                "Service {namespace}/{name} must have port {port}, and list any other namespace that uses it in its \
                 annotation {AUTH_NAMESPACES}"
            ),
            None => format!(
                "name a Service as in http://SERVICE.NAMESPACE.svc/check, or an unprotected rule; one of another \
                 namespace needs a host to itself, and the annotation {AUTH_NAMESPACES} on its Service"
            ),
        };
        Some(format!("auth-url leads nowhere, so this Ingress answers 503: {fix}"))
    }

    /// Anybody can add a rule to a host, and approve every request there. So a rule of another namespace counts only on a
    /// host that no second namespace uses, and never in place of a Service.
    fn find_check_rule(
        &self,
        server: &CheckServer,
        own_host: &str,
        user: &str,
        budget: &mut MatchBudget,
    ) -> Option<Arc<IngressBackend>> {
        let CheckRule { host, path } = server.rule.as_ref()?;
        let rules = self.table.rules_of(host.as_deref().unwrap_or(own_host))?;
        let found = rules.find(path, path, budget).ok()??;
        let is_lent = !rules.is_shared
            && server.service.is_none()
            && self.services.find_for_checks(&found.namespace, &found.service, user).is_some();
        ((found.namespace == user || is_lent) && found.strictness() == Strictness::Open)
            .then(|| Arc::clone(found))
    }

    fn find_check_service(&mut self, named: &CheckService, user: &str) -> Option<Arc<IngressBackend>> {
        let service = self.services.find_for_checks(&named.namespace, &named.name, user)?;
        let port = TransportPort { number: named.port, protocol: Protocol::Tcp };
        let port = self.services.find_port(service.namespace(), service.name(), port).ok()?;
        let protocol = EndpointProtocol { is_http2: false, has_tls: named.has_tls };
        let policy = Arc::new(RoutePolicy { protocol, ..RoutePolicy::default() });
        Some(Arc::new(IngressBackend {
            endpoints: port.endpoints,
            may_sleep: port.may_sleep,
            ..IngressBackend::new(String::new(), String::new(), policy)
        }))
    }

    /// Returns the problem. Nobody sees the requests inside, so the host must have no restriction but the rule's
    /// own source ranges.
    fn link_passthrough(&mut self, host: &str, rule: &Arc<IngressBackend>) -> Option<String> {
        let rules = rule.policy.is_passthrough.then(|| self.table.rules_mut(host))?;
        let has_only_ranges = rule
            .policy
            .access
            .as_ref()
            .is_some_and(|it| it.has_source_ranges() && !it.has_login() && it.certificate.is_none());
        let is_unrestricted = self
            .restricted_hosts
            .get(&(host.to_owned(), rule.namespace.clone()))
            .is_none_or(|count| has_only_ranges && *count == 1);

        let root =
            rules.root().filter(|it| it.rank == rule.rank && rules.owner == it.namespace && is_unrestricted);
        let Some(root) = root.cloned() else {
            return Some("ssl-passthrough has no effect: it needs the path / of a host that this namespace used first, and that has no login".to_owned());
        };
        rules.passthrough = Some(root);
        None
    }
}
