//! Closes an Ingress whose restriction is not enforced, and tells the others that this closes too.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::ingress::spec;
use xebec_model::{PathType, http_ingress_path};

use super::{IngressBuilder, describe_rule, hosts, owner_of, path_of, paths};
use crate::annotations::{RestrictionScope, describe_restriction, unenforced_restrictions};
use crate::nginx_annotations::PathSyntax;
use crate::path_guard::is_pattern;
use crate::path_normalization::normalize_path;
use crate::{IngressBackend, IngressProblem, IngressTable, ProblemReason};

impl IngressBuilder<'_, '_> {
    /// Makes every backend of the Ingress a refusal, and guards what its rules alone do not cover.
    pub(super) fn refuse(&mut self, scope: RestrictionScope, has_patterns: bool) {
        for key in unenforced_restrictions(self.ingress) {
            self.report_problem(ProblemReason::RestrictionNotEnforced, describe_restriction(key));
        }
        self.template.is_refused = true;
        let refusal = self.register(self.template.clone());
        let hosts = self.hosts();
        let paths = self.paths();
        let table = &mut self.shared.table;
        if scope == RestrictionScope::Hosts {
            for host in &hosts {
                table.rules_mut(host).guard_host(Arc::clone(&refusal));
            }
        }
        for (host, rule) in paths {
            let path = path_of(rule);
            table.rules_mut(&host).guard_against_patterns(
                path,
                has_patterns || is_pattern(path),
                Arc::clone(&refusal),
            );
            // For other controllers, `ImplementationSpecific` also matches inside a path element.
            if has_patterns
                || is_pattern(path)
                || http_ingress_path::PATH_TYPE.is(rule, PathType::ImplementationSpecific)
            {
                table.rules_mut(&host).guard_pattern(path, Arc::clone(&refusal));
            }
        }
    }
}

/// The first rule of an Ingress without restrictions that answers 403 all the same.
pub(super) fn find_refusal_by_other(table: &IngressTable, ingress: &Object) -> Option<IngressProblem> {
    let refuser = |backend: Option<&Arc<IngressBackend>>| {
        backend
            .filter(|it| {
                it.is_refused && (&*it.namespace, &*it.ingress) != (ingress.namespace(), ingress.name())
            })
            .map(|it| owner_of(it))
    };
    let syntax = PathSyntax::from_ingress(ingress);
    // No pattern runs here, which would multiply the rules by the patterns.
    let of_paths = paths(ingress).find_map(|(host, rule)| {
        let path = path_of(rule);
        let other = refuser(match syntax.is_pattern(path) {
            true => table.rules_of(&host)?.refusal_of_pattern(path),
            false => table
                .find_in_scopes(&host, |rules| Ok(rules.find_without_patterns(&normalize_path(path))))
                .ok()?,
        })?;
        Some((describe_rule(&host, path), other))
    });
    let (rule, other) = of_paths.or_else(|| {
        spec::DEFAULT_BACKEND.find(ingress)?;
        let other =
            hosts(ingress).iter().find_map(|host| refuser(table.rules_of(host)?.default_backend()))?;
        Some(("default backend".to_owned(), other))
    })?;
    let message = format!(
        "{rule} answers 403: ingress {other} asks for a restriction that covers it and is not enforced"
    );
    Some(IngressProblem::new(ingress, ProblemReason::RestrictedByOtherIngress, message))
}
