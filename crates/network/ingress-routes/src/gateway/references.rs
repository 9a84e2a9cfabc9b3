//! Follows references to other objects. One that leaves its namespace needs a ReferenceGrant, which is checked
//! first, so that a status never tells what exists there.

use std::collections::HashSet;
use std::sync::Arc;

use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::well_known::GATEWAY_GROUP;

use super::spec::{AllowedNamespaces, GrantSpec, ObjectReference, ResourceIdentity};

/// Why a condition is not met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayProblem {
    pub(super) reason: &'static str,
    pub(super) message: String,
}

impl GatewayProblem {
    /// Creates a problem. `reason` is one that the Gateway API defines, if one fits. `message` says what to
    /// do.
    pub fn new(reason: &'static str, message: impl Into<String>) -> Self {
        Self { reason, message: message.into() }
    }

    pub(super) fn unsupported(message: impl Into<String>) -> Self {
        Self::new("UnsupportedValue", message)
    }
}

/// Remembers the first problem of several steps, which all run.
#[derive(Clone, Debug, Default)]
pub(super) struct FirstProblem(Option<GatewayProblem>);

impl FirstProblem {
    pub(super) fn get(&self) -> Option<&GatewayProblem> {
        self.0.as_ref()
    }

    pub(super) fn add(&mut self, problem: GatewayProblem) {
        self.0.get_or_insert(problem);
    }

    /// Returns the value of a step, or records its problem.
    pub(super) fn check<T>(&mut self, result: Result<T, GatewayProblem>) -> Option<T> {
        result.map_err(|problem| self.add(problem)).ok()
    }
}

/// Reads the objects that the Gateway API names, other than Services.
pub trait ReferenceLookup {
    /// Why a Secret has no usable certificate, and what to do.
    fn certificate_problem(&self, secret: &NamespacedName) -> Option<String>;
    /// The certificates in `ca.crt` of a ConfigMap, in PEM. `None` if there is no usable one.
    fn ca_bundle(&self, config_map: &NamespacedName) -> Option<Arc<str>>;
    /// A Namespace, with at least its labels.
    fn namespace(&self, name: &str) -> Option<Object>;
}

pub(super) struct ReferenceResolver<'a> {
    lookup: &'a dyn ReferenceLookup,
    grants: HashSet<GrantedReference<'a>>,
}

/// One combination of `from` and `to` in a ReferenceGrant.
#[derive(PartialEq, Eq, Hash)]
struct GrantedReference<'a> {
    from_kind: &'a str,
    from_namespace: &'a str,
    to_kind: &'a str,
    to_namespace: &'a str,
    /// The name of the target. The empty name stands for all.
    to_name: &'a str,
}

impl<'a> ReferenceResolver<'a> {
    pub(super) fn new(
        lookup: &'a dyn ReferenceLookup,
        specs: &[(&'a ResourceIdentity, &'a GrantSpec)],
    ) -> Self {
        let mut grants = HashSet::new();
        for (grant, spec) in specs {
            for from in spec.from.iter().filter(|from| from.group == GATEWAY_GROUP) {
                let (from_namespace, _) = from.target(grant);
                for to in spec.to.iter().filter(|to| to.group.is_empty()) {
                    grants.insert(GrantedReference {
                        from_kind: &from.kind,
                        from_namespace,
                        to_kind: &to.kind,
                        to_namespace: &grant.namespace,
                        to_name: &to.name,
                    });
                }
            }
        }
        Self { lookup, grants }
    }

    /// The namespace and name of an object of the core group. `wrong_kind` is the reason if it is no `kind`.
    pub(super) fn resolve(
        &self,
        from: &'a ResourceIdentity,
        reference: &'a ObjectReference,
        kind: &str,
        wrong_kind: &'static str,
    ) -> Result<(&'a str, &'a str), GatewayProblem> {
        let (namespace, name) = reference.target(from);
        if !reference.is_core(kind) {
            let ObjectReference { kind: found, group, .. } = reference;
            return Err(GatewayProblem::new(
                wrong_kind,
                format!("{name:?} is a {found} of the group {group:?}: name a {kind} of the group \"\""),
            ));
        }
        let own_kind = from.kind.name();
        let own_namespace = from.namespace.as_str();
        let is_granted = |to_name| {
            self.grants.contains(&GrantedReference {
                from_kind: own_kind,
                from_namespace: own_namespace,
                to_kind: kind,
                to_namespace: namespace,
                to_name,
            })
        };
        if namespace == own_namespace || is_granted(name) || is_granted("") {
            return Ok((namespace, name));
        }
        Err(GatewayProblem::new(
            "RefNotPermitted",
            format!(
                "{kind} {name:?} is in namespace {namespace}: create a ReferenceGrant there for each {own_kind} of {own_namespace}"
            ),
        ))
    }

    pub(super) fn certificate(
        &self,
        from: &'a ResourceIdentity,
        reference: &'a ObjectReference,
        reason: &'static str,
    ) -> Result<NamespacedName, GatewayProblem> {
        let (namespace, name) = self.resolve(from, reference, "Secret", reason)?;
        let secret = (namespace.to_owned(), name.to_owned());
        match self.lookup.certificate_problem(&secret) {
            Some(problem) => Err(GatewayProblem::new(reason, format!("Secret {name:?}: {problem}"))),
            None => Ok(secret),
        }
    }

    /// Reads the usable bundles of CAs, and reports the others in `unresolved`. Fails if none is usable.
    pub(super) fn ca_bundles(
        &self,
        from: &'a ResourceIdentity,
        references: &'a [ObjectReference],
        wrong_kind: &'static str,
        unresolved: &mut FirstProblem,
    ) -> Result<Vec<Arc<str>>, GatewayProblem> {
        let read = |reference| {
            let (namespace, name) = self.resolve(from, reference, "ConfigMap", wrong_kind)?;
            self.lookup.ca_bundle(&(namespace.to_owned(), name.to_owned())).ok_or_else(|| {
                let fix = "store certificates in PEM under its key ca.crt, at most 256 KiB, and 1 MiB in a namespace";
                GatewayProblem::new(
                    "InvalidCACertificateRef",
                    format!("ConfigMap {name:?} is missing or unusable: {fix}"),
                )
            })
        };
        let bundles: Vec<_> = references.iter().filter_map(|it| unresolved.check(read(it))).collect();
        if bundles.is_empty() {
            return Err(GatewayProblem::new(
                "NoValidCACertificate",
                "none of caCertificateRefs is usable: see the condition ResolvedRefs",
            ));
        }
        Ok(bundles)
    }

    pub(super) fn admits(&self, rule: &NamespaceRule<'_>, namespace: &str) -> bool {
        match rule {
            NamespaceRule::None => false,
            NamespaceRule::All => true,
            NamespaceRule::Only(own) => *own == namespace,
            NamespaceRule::Selected(selector) => {
                self.lookup.namespace(namespace).is_some_and(|it| selector.matches(&it))
            }
        }
    }
}

/// The namespaces from which objects may attach.
pub(super) enum NamespaceRule<'a> {
    None,
    All,
    Only(&'a str),
    Selected(LabelSelector),
}

impl<'a> NamespaceRule<'a> {
    pub(super) fn new(spec: &AllowedNamespaces, owner: &'a ResourceIdentity) -> Self {
        match (spec.from.as_str(), &spec.selector) {
            ("All", _) => Self::All,
            ("Same", _) => Self::Only(&owner.namespace),
            ("Selector", Some(selector)) => Self::Selected(LabelSelector::from_object(selector)),
            _ => Self::None,
        }
    }
}
