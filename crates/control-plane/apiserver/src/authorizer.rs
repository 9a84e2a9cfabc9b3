//! Authorizes requests. Everything that no rule allows is refused.
//!
//! - `system:masters` may do everything.
//! - Node agents may access what their node needs (`node.rs`).
//! - All users have the rules of their Roles and ClusterRoles (`rbac.rs`).
//! - The ingress may only read the certificates that it serves (`ingress_account.rs`).
//! - The proxy and DNS may read the addresses of pods (`pod_addresses.rs`).
//! - A role in a namespace gives nothing that reaches beyond it (`namespace_wall.rs`).

pub(crate) mod coverage;
mod decoded_objects;
pub(crate) mod escalation;
pub(crate) mod ingress_account;
pub(crate) mod named_certificates;
pub(crate) mod namespace_limits;
pub(crate) mod namespace_wall;
mod node;
mod pod_addresses;
mod policy_rule;
mod rbac;

use std::fmt::Write as _;
use std::sync::Arc;

use xebec_apimachinery::selector::LabelSelector;
use xebec_kinds::field_selector::FieldSelector;
use xebec_state::State;

pub use decoded_objects::{DecodedChange, DecodedObjects};
use named_certificates::{NAMING_RESOURCES, NamedCertificates, SecretNames};
use namespace_wall::HostClaims;
pub(crate) use node::bound_volume;
pub(crate) use policy_rule::{PolicyRule, RuleValues, contains_or_wildcard, matches_path};
use rbac::{RESOURCES, SubjectGrants};

use crate::compilation_cache::CompilationCache;
use crate::ingress_rules::IngressRules;
use crate::{MASTERS_GROUP, User};

pub(crate) const RBAC_GROUP: &str = "rbac.authorization.k8s.io";

/// The attributes of a request that authorization depends on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AccessRequest<'a> {
    /// The verb, such as `list`.
    pub verb: &'a str,
    /// The API group, `""` for the core group.
    pub group: &'a str,
    /// The resource, such as `pods` or `pods/log`.
    pub resource: &'a str,
    /// The namespace, `""` for cluster scope or all namespaces.
    pub namespace: &'a str,
    /// The object's name, `""` for a collection.
    pub name: &'a str,
    /// The field selector of a list or watch.
    pub field_selector: &'a str,
    /// The label selector of a list or watch.
    pub label_selector: &'a str,
    /// The fields to which a list or watch is limited; none for whole objects.
    pub fields: &'a [String],
    /// A path that is not a resource, such as `/version`; `""` for resources.
    pub path: &'a str,
}

impl<'a> AccessRequest<'a> {
    /// A request without a field selector.
    #[must_use]
    pub fn new(verb: &'a str, group: &'a str, resource: &'a str, namespace: &'a str, name: &'a str) -> Self {
        Self { verb, group, resource, namespace, name, ..Self::default() }
    }

    /// A request for a path that is not a resource. The verb is the HTTP method in lower case.
    #[must_use]
    pub fn for_path(verb: &'a str, path: &'a str) -> Self {
        Self { verb, path, ..Self::default() }
    }

    /// Whether the response is a stream without a deadline.
    pub(crate) fn is_long_running(&self) -> bool {
        let subresource = self.resource.split_once('/').map(|(_, subresource)| subresource);
        self.verb == "watch"
            || matches!(subresource, Some("attach" | "exec" | "log" | "portforward" | "proxy"))
    }

    /// The value that the field selector requires of a field.
    pub(crate) fn required_field(&self, field: &str) -> Option<String> {
        let selector = FieldSelector::parse(self.field_selector).ok()?;
        selector.required(field).map(str::to_owned)
    }

    /// Whether the label selector requires this value of a label.
    pub(crate) fn requires_label(&self, key: &str, value: &str) -> bool {
        let selector = LabelSelector::parse(self.label_selector);
        selector.is_ok_and(|selector| selector.exact().any(|label| label == (key, value)))
    }

    /// The name of the requested object, or the name that the field selector requires.
    pub(crate) fn object_name(&self) -> String {
        if self.name.is_empty() && matches!(self.verb, "list" | "watch") {
            return self.required_field("metadata.name").unwrap_or_default();
        }
        self.name.to_owned()
    }

    /// The message of a refusal, as in Kubernetes.
    #[must_use]
    pub fn refusal(&self, user: &User) -> String {
        if !self.path.is_empty() {
            return format!("forbidden: User {:?} cannot {} path {:?}", user.name, self.verb, self.path);
        }
        let dot = if self.group.is_empty() { "" } else { "." };
        let mut text = format!("{}{dot}{}", self.resource, self.group);
        if !self.name.is_empty() {
            let _ = write!(text, " {:?}", self.name);
        }
        let _ = write!(
            text,
            " is forbidden: User {:?} cannot {} resource {:?} in API group {:?}",
            user.name, self.verb, self.resource, self.group
        );
        if self.namespace.is_empty() {
            text.push_str(" at the cluster scope");
        } else {
            let _ = write!(text, " in the namespace {:?}", self.namespace);
        }
        text
    }
}

/// Authorizes requests with the compiled rules of the latest state. Clones share the rules.
#[derive(Clone, Default)]
pub struct Authorizer {
    grants: Arc<CompilationCache<SubjectGrants>>,
    certificates: Arc<CompilationCache<NamedCertificates>>,
    host_claims: Arc<CompilationCache<HostClaims>>,
    ingress_rules: Option<Arc<dyn IngressRules>>,
}

impl Authorizer {
    pub(crate) fn new(ingress_rules: Option<Arc<dyn IngressRules>>) -> Self {
        Self { ingress_rules, ..Self::default() }
    }

    /// Whether a user may do something, by the roles and bindings of a state.
    #[must_use]
    pub fn allows(&self, state: &State, user: &User, attributes: &AccessRequest<'_>) -> bool {
        node::allows(state, user, attributes)
            || pod_addresses::allows(user, attributes)
            || self.allows_by_role(state, user, attributes)
    }

    /// Like [`Authorizer::allows`], without what a node may do for the pods that it runs now.
    pub fn allows_by_role(&self, state: &State, user: &User, attributes: &AccessRequest<'_>) -> bool {
        user.is_in(MASTERS_GROUP)
            || ingress_account::allows_request(user, attributes) && self.grants(state).allow(user, attributes)
    }

    /// The TLS Secrets that the ingress may see.
    pub(crate) fn named_certificates(&self, state: &State) -> SecretNames {
        self.certificates
            .get(state, &NAMING_RESOURCES, |known| {
                known.cloned().unwrap_or_default().updated(state, self.ingress_rules.as_deref())
            })
            .names
            .clone()
    }

    fn host_claims(&self, state: &State) -> Arc<HostClaims> {
        self.host_claims.get(state, &HostClaims::resources(), |known| HostClaims::compile(state, known))
    }

    /// The compiled rules of a state. Only the roles and bindings that changed are compiled again.
    pub(crate) fn grants(&self, state: &State) -> Arc<SubjectGrants> {
        self.grants.get(state, &RESOURCES, |known| known.cloned().unwrap_or_default().updated(state))
    }
}
