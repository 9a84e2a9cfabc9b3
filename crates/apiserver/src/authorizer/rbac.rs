//! RBAC: Roles, ClusterRoles and their bindings, compiled to the rules of each user and group.

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;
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

    fn parse(rule: &Value) -> Self {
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
        let has = |list: &[String], request: &str| list.iter().any(|found| found == "*" || found == request);
        if !request.path.is_empty() {
            return has(&self.verbs, request.verb) && self.has_path(request.path);
        }
        has(&self.verbs, request.verb)
            && has(&self.groups, request.group)
            && self.has_resource(request.resource)
            && (self.names.is_empty() || self.names.iter().any(|found| found == name))
    }

    /// A trailing `*` matches everything below the path.
    fn has_path(&self, requested: &str) -> bool {
        self.urls.iter().any(|found| match found.strip_suffix('*') {
            Some(start) => requested.starts_with(start),
            None => found == requested,
        })
    }

    /// `*` matches everything; `*/scale` matches this subresource of everything.
    fn has_resource(&self, requested: &str) -> bool {
        let wildcard = requested.split_once('/').map(|(_, subresource)| format!("*/{subresource}"));
        self.resources
            .iter()
            .any(|found| found == "*" || found == requested || wildcard.as_deref() == Some(found.as_str()))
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
    for role in &cluster_roles {
        let mut rules = PolicyRule::from_role(role);
        rules.extend(aggregated(role, &cluster_roles));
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

/// The rules of the ClusterRoles that an aggregated role selects by label.
fn aggregated(role: &Object, all: &[Object]) -> Vec<PolicyRule> {
    let selectors = role.get(&["aggregationRule", "clusterRoleSelectors"]).and_then(Value::as_array);
    let selectors: Vec<LabelSelector> =
        selectors.into_iter().flatten().map(LabelSelector::from_object).collect();
    all.iter()
        .filter(|other| other.name() != role.name() && selectors.iter().any(|s| s.matches(other)))
        .flat_map(PolicyRule::from_role)
        .collect()
}
