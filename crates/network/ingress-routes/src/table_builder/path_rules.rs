//! Adds the paths and the default backend of an Ingress: as plain rules, as patterns, or as canaries of other rules.

use std::sync::Arc;

use http::StatusCode;
use xebec_model::ingress_class::IngressDialect;
use xebec_model::{HttpIngressPath, PathType, http_ingress_path};

use super::{IngressBuilder, describe_rule, host_or_star, owner_of, path_of};
use crate::acme::CHALLENGE_PATH;
use crate::backend::{IngressBackend, Strictness};
use crate::nginx_annotations::parse_cookie_path;
use crate::path_guard::{certain_start, is_pattern};
use crate::problem::ProblemReason;
use crate::service_index::ServiceUser;

use crate::route_policy::{CanaryBackend, ErrorReason, RoutePolicy};

/// Begins the names of the Services with which cert-manager answers challenges.
const SOLVER_PREFIX: &str = "cm-acme-http-solver-";
const UNUSABLE_PATTERN: ErrorReason =
    ErrorReason::new(StatusCode::SERVICE_UNAVAILABLE, "a path of the Ingress is invalid");

/// What a canary has in common with its rule.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct RuleKey<'a> {
    namespace: &'a str,
    host: String,
    /// Empty for a default backend.
    path: &'a str,
    is_exact: bool,
}

impl<'a> IngressBuilder<'_, 'a> {
    pub(super) fn add_path(&mut self, host: &str, rule: &'a HttpIngressPath) {
        let path = path_of(rule);
        let kind = http_ingress_path::PATH_TYPE.find(rule).unwrap_or(PathType::Prefix);
        let description = format!("{} ({kind:?})", describe_rule(host, path));
        let mut backend = self.backend(&description, http_ingress_path::BACKEND.get(rule));
        backend.is_character_prefix = !path.ends_with('/')
            && match self.dialect {
                IngressDialect::Own => false,
                IngressDialect::Nginx => kind == PathType::ImplementationSpecific,
                IngressDialect::Traefik => kind != PathType::Exact,
            };
        // A CA has no password and no certificate.
        let is_solver = path.starts_with(CHALLENGE_PATH) && backend.service.starts_with(SOLVER_PREFIX);
        if is_solver {
            backend.policy = Arc::default();
        }
        let is_pattern = !backend.is_refused && !is_solver && self.path_syntax.is_pattern(path);
        if is_pattern {
            self.set_pattern(&mut backend, &description, path);
        }
        if backend.policy.session_cookie.is_some() {
            backend.cookie_path = cookie_path(path);
        }
        let backend = self.register(backend);
        if self.pair_canary(host, path, kind == PathType::Exact, &backend) {
            return;
        }
        if !is_solver {
            self.link_later(host, &backend);
        }
        if is_pattern && backend.pattern.is_none() && self.template.strictness() == Strictness::Protected {
            self.close_pattern(host, path);
        }
        if !is_pattern && backend.strictness() == Strictness::Protected {
            self.protect_path(host, path, kind, &backend);
        }
        let rules = self.shared.table.rules_mut(host);
        if !host.is_empty() {
            rules.first_rule.get_or_insert_with(|| Arc::clone(&backend));
        }
        if !is_pattern && backend.has_access_rules() {
            rules.guard_spellings(path, kind, &backend);
        }
        let first =
            if is_pattern { rules.patterns.add(path, backend) } else { rules.add(kind, path, backend) };
        if let Some(first) = first {
            self.report_conflict(&description, &first, "the same rule");
        }
    }

    /// Adds the default backend for the hosts in the Ingress's rules, or for all hosts if it has none.
    pub(super) fn add_default(&mut self, reference: &'a xebec_model::IngressBackend) {
        let backend = self.backend("default backend", reference);
        let backend = self.register(backend);
        for host in self.hosts() {
            // Each host may get another canary.
            let backend = Arc::new(IngressBackend::clone(&backend));
            self.link_later(&host, &backend);
            if !self.pair_canary(&host, "", false, &backend)
                && let Some(first) = self.shared.table.rules_mut(&host).add_default(backend)
            {
                self.report_conflict(
                    &format!("default backend of host {:?}", host_or_star(&host)),
                    &first,
                    "one",
                );
            }
        }
    }

    /// `app-root` also applies to a host whose rules do not cover `/`.
    pub(super) fn add_root_redirects(&mut self) {
        let backend = self.register(self.template.clone());
        for host in self.hosts() {
            let first = self.shared.table.rules_mut(&host).add(PathType::Exact, "/", Arc::clone(&backend));
            // Charts repeat their annotations on each Ingress.
            if let Some(first) =
                first.filter(|it| it.namespace != backend.namespace || it.policy.root_redirect.is_none())
            {
                self.report_conflict(
                    &format!("app-root of host {:?}", host_or_star(&host)),
                    &first,
                    "a rule for /",
                );
            }
        }
    }

    /// Finds the backend of a rule. If it does not exist, the rule gets a backend without
    /// endpoints, so that its requests are refused and do not reach another rule.
    fn backend(&mut self, rule: &str, reference: &'a xebec_model::IngressBackend) -> IngressBackend {
        let mut backend = self.template.clone();
        let user = ServiceUser {
            namespace: self.ingress.namespace(),
            dialect: self.dialect,
            uses_cluster_ip: self.uses_cluster_ip,
            may_use_external_names: self.shared.table.allows_external_names,
        };
        match self.shared.services.connect(&mut backend, user, reference) {
            Ok(()) => {
                for warning in self.shared.services.take_warnings(user, &backend.service) {
                    let message = format!("service {:?}: {warning}", backend.service);
                    self.report_problem(ProblemReason::AnnotationIgnored, message);
                }
            }
            Err(_) if backend.policy.redirect.is_some() => {}
            Err(error) => self.report_problem(error.reason(), format!("{rule}: {error}")),
        }
        backend
    }

    fn set_pattern(&mut self, backend: &mut IngressBackend, rule: &str, path: &str) {
        let allowance = self.shared.patterns.entry(self.ingress.namespace()).or_default();
        match allowance.compile(&format!("(?i)^{path}")) {
            Ok(pattern) => {
                backend.pattern = Some(Arc::new(pattern));
                backend.is_rewritten = self.path_syntax.rewrite_target(path).is_some();
            }
            Err(error) => {
                backend.policy =
                    Arc::new(RoutePolicy { error: Some(UNUSABLE_PATTERN), ..RoutePolicy::default() });
                let status = if self.template.strictness() == Strictness::Open { 503 } else { 403 };
                self.report_problem(
                    ProblemReason::InvalidPattern,
                    format!("{rule} answers {status}: {error}"),
                );
            }
        }
    }

    /// Remembers a rule for the canaries, which come last. Returns true if the backend is such a canary, and so no rule.
    fn pair_canary(
        &mut self,
        host: &str,
        path: &'a str,
        is_exact: bool,
        backend: &Arc<IngressBackend>,
    ) -> bool {
        let Some(rules) = &mut self.shared.rules_for_canaries else { return false };
        let key = RuleKey { namespace: self.ingress.namespace(), host: host.to_owned(), path, is_exact };
        let rule = match &self.canary_rule {
            Some(rule) if !backend.is_refused => rule.clone(),
            _ => {
                rules.entry(key).or_insert_with(|| Arc::clone(backend));
                return false;
            }
        };
        match rules.get(&key).cloned() {
            Some(main) if backend.strictness() > main.strictness() => {
                let problem = "only the access rules of the main Ingress apply, and it has none, so this canary gets no requests";
                self.report_problem(
                    ProblemReason::Conflict,
                    format!("{}: {problem}", describe_rule(host, path)),
                );
            }
            Some(main) => {
                let first =
                    &main.canary.get_or_init(|| CanaryBackend { backend: Arc::clone(backend), rule }).backend;
                if !Arc::ptr_eq(first, backend) {
                    self.report_conflict(&describe_rule(host, path), first, "a canary for it");
                }
            }
            None => {
                let problem =
                    "no Ingress of this namespace has the same rule, so this canary gets no requests";
                self.report_problem(
                    ProblemReason::CanaryWithoutRule,
                    format!("{}: {problem}", describe_rule(host, path)),
                );
            }
        }
        true
    }

    fn report_conflict(&mut self, subject: &str, first: &IngressBackend, what: &str) {
        let precedence = if self.is_canary { "comes before this canary" } else { "is older" };
        let first = owner_of(first);
        let message = format!("{subject}: ingress {first} has {what} and {precedence}; this one is not used");
        self.report_problem(ProblemReason::Conflict, message);
    }
}

/// The whole path elements that every request of the rule starts with. Rules that shared a path would overwrite each other's cookie.
fn cookie_path(path: &str) -> Option<String> {
    let (start, rest) = if is_pattern(path) { path.split_at(certain_start(path).len()) } else { (path, "") };
    let ends_element = rest.is_empty() || rest.starts_with("(/") || rest.starts_with("/?");
    parse_cookie_path(if ends_element { start.trim_end_matches('/') } else { start.rsplit_once('/')?.0 })
}
