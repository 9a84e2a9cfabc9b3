//! RBAC: Roles, ClusterRoles and their bindings, compiled to the rules of each user and group.

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value;
use xebec_api::object::Object;
use xebec_kinds::role_aggregation::effective_rules;
use xebec_state::State;

use super::AccessRequest;
use crate::User;
use crate::store::codec;

const ROLES: &str = "rbac.authorization.k8s.io/roles";
const CLUSTER_ROLES: &str = "rbac.authorization.k8s.io/clusterroles";
const ROLE_BINDINGS: &str = "rbac.authorization.k8s.io/rolebindings";
const CLUSTER_ROLE_BINDINGS: &str = "rbac.authorization.k8s.io/clusterrolebindings";

/// The kinds that define the rules.
pub(super) const RESOURCES: [&str; 4] = [ROLES, CLUSTER_ROLES, ROLE_BINDINGS, CLUSTER_ROLE_BINDINGS];

/// A rule of a role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PolicyRule {
    pub(crate) verbs: Vec<String>,
    pub(crate) groups: Vec<String>,
    pub(crate) resources: Vec<String>,
    pub(crate) names: Vec<String>,
    pub(crate) urls: Vec<String>,
}

impl PolicyRule {
    /// The rules of a Role or ClusterRole.
    pub(crate) fn from_role(role: &Object) -> Vec<Self> {
        let rules = role.get(&["rules"]).and_then(Value::as_array);
        rules.into_iter().flatten().map(Self::parse).collect()
    }

    pub(crate) fn parse(rule: &Value) -> Self {
        let list = |key: &str| {
            let list = rule.get(key).and_then(Value::as_array);
            list.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
        };
        Self {
            verbs: list("verbs"),
            groups: list("apiGroups"),
            resources: list("resources"),
            names: list("resourceNames"),
            urls: list("nonResourceURLs"),
        }
    }

    fn allows(&self, request: &AccessRequest<'_>, name: &str) -> bool {
        if !contains_or_wildcard(&self.verbs, request.verb) {
            return false;
        }
        if !request.path.is_empty() {
            return self.urls.iter().any(|url| matches_path(url, request.path));
        }
        contains_or_wildcard(&self.groups, request.group)
            && self.resources.iter().any(|pattern| matches_resource(pattern, request.resource))
            && (self.names.is_empty() || self.names.iter().any(|found| found == name))
    }

    /// The number of single permissions that this rule combines.
    pub(crate) fn count_permissions(&self) -> usize {
        let objects =
            self.groups.len().saturating_mul(self.resources.len()).saturating_mul(self.names.len().max(1));
        self.verbs.len().saturating_mul(objects.saturating_add(self.urls.len()))
    }

    /// Describes the first permission of this rule that no held rule grants. Only a `*` covers a `*`.
    pub(crate) fn find_uncovered(&self, held: &[&Self]) -> Option<String> {
        let lacks = |request: AccessRequest<'_>| {
            // A rule for some names does not cover all objects, even if one of its names is empty.
            let applies = |rule: &Self| rule.names.is_empty() || !request.name.is_empty();
            !held.iter().any(|rule| applies(rule) && rule.allows(&request, request.name))
        };
        let any_name = [String::new()];
        let names = if self.names.is_empty() { &any_name[..] } else { &self.names[..] };
        for verb in &self.verbs {
            if let Some(url) = self.urls.iter().find(|url| lacks(AccessRequest::for_path(verb, url))) {
                return Some(format!("{verb} path {url:?}"));
            }
            for group in &self.groups {
                for resource in &self.resources {
                    if names.iter().any(|name| lacks(AccessRequest::new(verb, group, resource, "", name))) {
                        return Some(format!("{verb} {resource} in API group {group:?}"));
                    }
                }
            }
        }
        None
    }
}

/// Whether a list contains a value or `*`.
pub(crate) fn contains_or_wildcard(list: &[String], value: &str) -> bool {
    list.iter().any(|found| found == "*" || found == value)
}

/// A trailing `*` matches everything below the path.
pub(crate) fn matches_path(pattern: &str, path: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == path, |start| path.starts_with(start))
}

/// `*` matches everything; `*/scale` matches this subresource of everything.
pub(crate) fn matches_resource(pattern: &str, resource: &str) -> bool {
    match pattern.strip_prefix("*/") {
        Some(wanted) => resource.split_once('/').is_some_and(|(_, subresource)| subresource == wanted),
        None => pattern == "*" || pattern == resource,
    }
}

/// The rules of a subject, with the namespace in which they apply.
struct ScopedRules {
    /// `None` for all namespaces.
    namespace: Option<String>,
    rules: Arc<Vec<PolicyRule>>,
}

/// The rules of all users and groups.
#[derive(Default)]
pub(crate) struct SubjectGrants {
    users: HashMap<String, Vec<ScopedRules>>,
    groups: HashMap<String, Vec<ScopedRules>>,
    /// The roles by namespace (`""` for ClusterRoles) and name.
    roles: HashMap<(String, String), Arc<Vec<PolicyRule>>>,
}

impl SubjectGrants {
    /// Compiles all roles and bindings of a state.
    pub(super) fn compile(state: &State) -> Self {
        let mut grants = Self { roles: roles(state), ..Self::default() };
        for binding in read(state, CLUSTER_ROLE_BINDINGS) {
            grants.bind(&binding, None);
        }
        for binding in read(state, ROLE_BINDINGS) {
            grants.bind(&binding, Some(binding.namespace()));
        }
        grants
    }

    /// The rules of the role that a binding refers to.
    pub(crate) fn referenced_role(&self, binding: &Object) -> Option<Arc<Vec<PolicyRule>>> {
        let namespace = match binding.text(&["roleRef", "kind"]) {
            "ClusterRole" => "",
            "Role" if !binding.namespace().is_empty() => binding.namespace(),
            _ => return None,
        };
        let name = binding.text(&["roleRef", "name"]);
        self.roles.get(&(namespace.to_owned(), name.to_owned())).cloned()
    }

    fn bind(&mut self, binding: &Object, namespace: Option<&str>) {
        let Some(rules) = self.referenced_role(binding) else { return };
        let subjects = binding.get(&["subjects"]).and_then(Value::as_array);
        for subject in subjects.into_iter().flatten() {
            let text = |key: &str| subject.get(key).and_then(Value::as_str).unwrap_or_default();
            let grant = ScopedRules { namespace: namespace.map(str::to_owned), rules: rules.clone() };
            let name = text("name").to_owned();
            match text("kind") {
                "User" => self.users.entry(name).or_default().push(grant),
                "Group" => self.groups.entry(name).or_default().push(grant),
                "ServiceAccount" => {
                    let own = if text("namespace").is_empty() {
                        namespace.unwrap_or("")
                    } else {
                        text("namespace")
                    };
                    let name = format!("system:serviceaccount:{own}:{name}");
                    self.users.entry(name).or_default().push(grant);
                }
                _ => {}
            }
        }
    }

    /// Whether a rule of the user allows the request.
    pub(crate) fn allow(&self, user: &User, request: &AccessRequest<'_>) -> bool {
        let name = request.object_name();
        self.rules_for_user(user, request.namespace).any(|rule| rule.allows(request, &name))
    }

    /// The rules of a user in a namespace, or for `""` those that apply in all namespaces.
    pub(crate) fn rules_for_user<'a>(
        &'a self,
        user: &'a User,
        namespace: &'a str,
    ) -> impl Iterator<Item = &'a PolicyRule> {
        let own = self.users.get(&user.name);
        let groups = user.groups.iter().filter_map(|group| self.groups.get(group));
        own.into_iter()
            .chain(groups)
            .flatten()
            .filter(move |grant| grant.namespace.as_deref().is_none_or(|own| own == namespace))
            .flat_map(|grant| grant.rules.iter())
    }
}

fn read(state: &State, resource: &str) -> Vec<Object> {
    // An unreadable role grants nothing.
    state.list(resource, None).filter_map(|(_, _, entry)| codec::decode(entry).ok()).collect()
}

fn roles(state: &State) -> HashMap<(String, String), Arc<Vec<PolicyRule>>> {
    let cluster_roles = read(state, CLUSTER_ROLES);
    let mut roles = HashMap::new();
    for (role, rules) in effective_rules(&cluster_roles) {
        let rules = rules.into_iter().map(PolicyRule::parse).collect();
        roles.insert((String::new(), role.name().to_owned()), Arc::new(rules));
    }
    for role in read(state, ROLES) {
        roles.insert(
            (role.namespace().to_owned(), role.name().to_owned()),
            Arc::new(PolicyRule::from_role(&role)),
        );
    }
    roles
}
