//! RBAC: an index of Roles, ClusterRoles and their bindings.
//!
//! One namespace costs the others nothing. A change decodes only the changed objects, a request looks only
//! at the bindings of its own subjects and namespace, and a role counts once however often it is bound.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use imbl::OrdMap;
use smol_str::SmolStr;
use xebec_apimachinery::object::Object;
use xebec_kinds::role_aggregation::{RoleSelection, is_pure_aggregate, reached_roles};
use xebec_model::{role_binding, subject};
use xebec_state::State;

use super::AccessRequest;
use super::decoded_objects::DecodedObjects;
use super::policy_rule::{PolicyRule, RuleQuery};
use crate::User;
use crate::authentication::account_user_name;

const ROLES: &str = "rbac.authorization.k8s.io/roles";
const CLUSTER_ROLES: &str = "rbac.authorization.k8s.io/clusterroles";
const ROLE_BINDINGS: &str = "rbac.authorization.k8s.io/rolebindings";
const CLUSTER_ROLE_BINDINGS: &str = "rbac.authorization.k8s.io/clusterrolebindings";

/// The kinds that define the rules.
pub(super) const RESOURCES: [&str; 4] = [ROLES, CLUSTER_ROLES, ROLE_BINDINGS, CLUSTER_ROLE_BINDINGS];

/// The rules that are written in one role. Its address identifies the role.
pub(super) type RoleRules = Arc<[PolicyRule]>;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum BoundSubject {
    User(SmolStr),
    Group(SmolStr),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum RoleReference {
    ClusterRole(SmolStr),
    Role(SmolStr),
}

impl RoleReference {
    fn from_binding(binding: &Object) -> Option<Self> {
        let name = role_binding::role_ref::NAME.get(binding).into();
        match role_binding::role_ref::KIND.get(binding) {
            "ClusterRole" => Some(Self::ClusterRole(name)),
            "Role" => Some(Self::Role(name)),
            _ => None,
        }
    }
}

/// A subject has a role in a namespace, or with `""` in all. The order keeps a subject's roles together.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct RoleGrant {
    namespace: SmolStr,
    subject: BoundSubject,
    role: RoleReference,
}

struct DecodedClusterRole {
    /// Empty for a role whose `rules` are only a copy.
    own_rules: RoleRules,
    selection: RoleSelection,
}

/// The rules of all users and groups. Clones share memory.
#[derive(Clone, Default)]
pub(crate) struct SubjectGrants {
    roles: DecodedObjects<RoleRules>,
    cluster_roles: DecodedObjects<Arc<DecodedClusterRole>>,
    role_bindings: DecodedObjects<Arc<[RoleGrant]>>,
    cluster_role_bindings: DecodedObjects<Arc<[RoleGrant]>>,
    /// Each grant, with the number of times that bindings state it.
    grants: OrdMap<RoleGrant, usize>,
    /// For each ClusterRole, its own rules and those that it aggregates.
    cluster_rules: Arc<HashMap<SmolStr, Vec<RoleRules>>>,
}

impl SubjectGrants {
    /// Brings the index to a state, which may be newer or older than the one that it describes now.
    pub(super) fn updated(mut self, state: &State) -> Self {
        self.roles.update(state, ROLES, |role| PolicyRule::from_role(role).into());
        if !self.cluster_roles.update(state, CLUSTER_ROLES, decode_cluster_role).is_empty() {
            self.cluster_rules = Arc::new(self.aggregate_cluster_roles());
        }
        let mut changes = self.role_bindings.update(state, ROLE_BINDINGS, decode_binding);
        changes.extend(self.cluster_role_bindings.update(state, CLUSTER_ROLE_BINDINGS, decode_binding));
        for change in changes {
            for grant in change.new.as_deref().unwrap_or_default() {
                *self.grants.entry(grant.clone()).or_insert(0) += 1;
            }
            for grant in change.old.as_deref().unwrap_or_default() {
                if let Some(count @ 2..) = self.grants.remove(grant) {
                    self.grants.insert(grant.clone(), count - 1);
                }
            }
        }
        self
    }

    fn aggregate_cluster_roles(&self) -> HashMap<SmolStr, Vec<RoleRules>> {
        let roles: Vec<_> = self.cluster_roles.in_namespace("").collect();
        let selections: Vec<&RoleSelection> = roles.iter().map(|(_, role)| &role.selection).collect();
        let rules = reached_roles(&selections)
            .map(|reached| reached.into_iter().map(|index| roles[index].1.own_rules.clone()).collect());
        roles.iter().map(|(name, _)| (*name).clone()).zip(rules).collect()
    }

    /// Whether a rule of the user allows the request.
    pub(crate) fn allow(&self, user: &User, request: &AccessRequest<'_>) -> bool {
        let query = RuleQuery::new(request);
        self.rules_for_user(user, request.namespace).any(|rule| rule.allows(&query))
    }

    /// The rules of a user in a namespace, or for `""` those that apply in all namespaces.
    pub(crate) fn rules_for_user<'a>(
        &'a self,
        user: &'a User,
        namespace: &'a str,
    ) -> impl Iterator<Item = &'a PolicyRule> {
        self.roles_for_user(user, namespace).flat_map(|rules| rules.iter())
    }

    /// Each role of a user once. Those of all namespaces come first, so that a request which they allow
    /// never reads what a namespace's owner wrote.
    pub(super) fn roles_for_user<'a>(
        &'a self,
        user: &'a User,
        namespace: &'a str,
    ) -> impl Iterator<Item = &'a RoleRules> {
        let scopes = std::iter::once("").chain(Some(namespace).filter(|namespace| !namespace.is_empty()));
        let mut seen = HashSet::new();
        scopes
            .flat_map(move |scope| self.roles_in_scope(user, scope))
            .filter(move |rules| seen.insert(rules.as_ptr().addr()))
    }

    fn roles_in_scope<'a>(&'a self, user: &User, scope: &'a str) -> impl Iterator<Item = &'a RoleRules> {
        let namespace: SmolStr = scope.into();
        let groups: BTreeSet<&str> = user.groups.iter().map(String::as_str).collect();
        let groups = groups.into_iter().map(|group| BoundSubject::Group(group.into()));
        let mut roles = BTreeSet::new();
        for subject in groups.chain([BoundSubject::User(user.name.as_str().into())]) {
            let role = RoleReference::ClusterRole(SmolStr::default());
            let first = RoleGrant { namespace: namespace.clone(), subject, role };
            let later = self.grants.range::<_, RoleGrant>(first.clone()..).map(|(grant, _)| grant);
            let own = later.take_while(|it| it.subject == first.subject && it.namespace == namespace);
            roles.extend(own.map(|grant| &grant.role));
        }
        roles.into_iter().filter_map(move |role| self.resolve(&namespace, role)).flatten()
    }

    /// The rules of the role that a binding refers to, by the roles in which they are written.
    pub(super) fn referenced_role(&self, binding: &Object) -> Option<&[RoleRules]> {
        self.resolve(&binding.namespace().into(), &RoleReference::from_binding(binding)?)
    }

    fn resolve(&self, namespace: &SmolStr, role: &RoleReference) -> Option<&[RoleRules]> {
        match role {
            RoleReference::ClusterRole(name) => self.cluster_rules.get(name).map(Vec::as_slice),
            RoleReference::Role(name) => self.roles.get(namespace, name).map(std::slice::from_ref),
        }
    }

    /// The number of rules of each Role in a namespace.
    pub(super) fn rule_counts<'a>(&'a self, namespace: &'a str) -> impl Iterator<Item = usize> {
        self.roles.in_namespace(namespace).map(|(_, rules)| rules.len())
    }

    /// The number of subjects of each RoleBinding in a namespace.
    pub(super) fn subject_counts<'a>(&'a self, namespace: &'a str) -> impl Iterator<Item = usize> {
        self.role_bindings.in_namespace(namespace).map(|(_, grants)| grants.len())
    }
}

fn decode_cluster_role(role: &Object) -> Arc<DecodedClusterRole> {
    let rules = if is_pure_aggregate(role) { Vec::new() } else { PolicyRule::from_role(role) };
    Arc::new(DecodedClusterRole { own_rules: rules.into(), selection: RoleSelection::from_role(role) })
}

fn decode_binding(binding: &Object) -> Arc<[RoleGrant]> {
    let Some(role) = RoleReference::from_binding(binding) else { return Arc::default() };
    let namespace: SmolStr = binding.namespace().into();
    let grants = role_binding::SUBJECTS.get(binding).filter_map(|subject| {
        let name = subject::NAME.get(subject);
        let subject = match subject::KIND.get(subject) {
            "User" => BoundSubject::User(name.into()),
            "Group" => BoundSubject::Group(name.into()),
            "ServiceAccount" => {
                let own = subject::NAMESPACE.non_empty(subject).unwrap_or(&namespace);
                BoundSubject::User(account_user_name(own, name).into())
            }
            _ => return None,
        };
        Some(RoleGrant { namespace: namespace.clone(), subject, role: role.clone() })
    });
    grants.collect()
}
