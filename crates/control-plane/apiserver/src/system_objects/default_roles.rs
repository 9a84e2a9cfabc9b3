//! Builds the default roles and their bindings. `role_rules.rs` has the rules.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::cluster_role::{RULES, aggregation_rule};
use xebec_model::cluster_role_binding::{ROLE_REF, SUBJECTS};
use xebec_model::object::metadata::{LABELS, NAMESPACE};

use super::role_rules::{AUTHENTICATION_READER, CLUSTER_ROLES, DefaultRule, USER_ROLES};
use crate::authorizer::RBAC_GROUP;
use crate::{AUTHENTICATED_GROUP, MASTERS_GROUP};

/// With the value `false`, a master's start leaves the object alone.
pub(super) const AUTO_UPDATE: &str = "rbac.authorization.kubernetes.io/autoupdate";

/// Roles, and the groups that have them.
const GROUP_BINDINGS: [(&str, &[&str]); 7] = [
    ("cluster-admin", &[MASTERS_GROUP]),
    ("system:basic-user", &[AUTHENTICATED_GROUP]),
    ("system:cluster-trust-bundle-discovery", &["system:serviceaccounts"]),
    ("system:discovery", &[AUTHENTICATED_GROUP]),
    ("system:monitoring", &["system:monitoring"]),
    ("system:public-info-viewer", &[AUTHENTICATED_GROUP, "system:unauthenticated"]),
    ("system:service-account-issuer-discovery", &["system:serviceaccounts"]),
];
/// Roles, and the ServiceAccounts in `kube-system` that have them.
const ACCOUNT_BINDINGS: [(&str, &str); 3] =
    [("system:node-proxier", "kube-proxy"), ("system:ingress", "ingress"), ("system:kube-dns", "kube-dns")];

pub(super) fn all() -> Vec<Object> {
    let mut reader = role("Role", "extension-apiserver-authentication-reader", AUTHENTICATION_READER);
    NAMESPACE.set(&mut reader, "kube-system");
    let group = |name| json!({"kind": "Group", "apiGroup": RBAC_GROUP, "name": name});
    let account = |name| json!([{"kind": "ServiceAccount", "namespace": "kube-system", "name": name}]);
    let mut objects = vec![reader];
    objects.extend(CLUSTER_ROLES.iter().map(|(name, rules)| role("ClusterRole", name, rules)));
    objects.extend(USER_ROLES.iter().flat_map(|(name, parent, rules)| user_role(name, *parent, rules)));
    objects.extend(GROUP_BINDINGS.map(|(role, groups)| binding(role, groups.iter().map(group).collect())));
    objects.extend(ACCOUNT_BINDINGS.map(|(role, name)| binding(role, account(name))));
    objects
}

/// The role with the built-in rules, and the role that aggregates it and is itself a part of `parent`.
fn user_role(name: &str, parent: Option<&str>, rules: &[DefaultRule]) -> [Object; 2] {
    let label = |role: &str| format!("{RBAC_GROUP}/aggregate-to-{role}");
    let mut built_in = role("ClusterRole", &format!("system:aggregate-to-{name}"), rules);
    LABELS.insert(&mut built_in, &label(name), "true");
    let mut aggregate = object("ClusterRole", name);
    aggregation_rule::CLUSTER_ROLE_SELECTORS
        .set(&mut aggregate, json!([{"matchLabels": {label(name): "true"}}]));
    if let Some(parent) = parent {
        LABELS.insert(&mut aggregate, &label(parent), "true");
    }
    [built_in, aggregate]
}

fn role(kind: &str, name: &str, rules: &[DefaultRule]) -> Object {
    let mut role = object(kind, name);
    RULES.set(&mut role, rules.iter().map(policy_rule).collect::<Value>());
    role
}

fn policy_rule(rule: &DefaultRule) -> Value {
    let words =
        |text: &str| text.split(' ').map(|word| if word == "core" { "" } else { word }).collect::<Value>();
    match *rule {
        DefaultRule::Paths(verbs, paths) => json!({"verbs": words(verbs), "nonResourceURLs": words(paths)}),
        DefaultRule::Kinds(verbs, groups, resources) => {
            json!({"verbs": words(verbs), "apiGroups": words(groups), "resources": words(resources)})
        }
        DefaultRule::Named(verbs, group, resource, name) => {
            json!({"verbs": words(verbs), "apiGroups": words(group), "resources": [resource], "resourceNames": [name]})
        }
    }
}

fn binding(role: &str, subjects: Value) -> Object {
    let mut binding = object("ClusterRoleBinding", role);
    ROLE_REF.set(&mut binding, json!({"apiGroup": RBAC_GROUP, "kind": "ClusterRole", "name": role}));
    SUBJECTS.set(&mut binding, subjects);
    binding
}

fn object(kind: &str, name: &str) -> Object {
    // Unchecked keys: labels.
    let labels = json!({"kubernetes.io/bootstrapping": "rbac-defaults"});
    let metadata = json!({"name": name, "labels": labels, "annotations": {AUTO_UPDATE: "true"}});
    Object::from_typed(&json!({"apiVersion": format!("{RBAC_GROUP}/v1"), "kind": kind, "metadata": metadata}))
}
