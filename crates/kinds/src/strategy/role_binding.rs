//! RoleBindings and ClusterRoleBindings.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::{Object, list};

use super::defaults::{items_mut, map_mut, set_default};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const GROUP: &str = "rbac.authorization.k8s.io";

/// The strategy of RoleBindings.
pub(crate) struct RoleBinding;

/// The strategy of ClusterRoleBindings.
pub(crate) struct ClusterRoleBinding;

const COLUMNS: &[Column] =
    &[Column::new("ROLE"), Column::wide("USERS"), Column::wide("GROUPS"), Column::wide("SERVICEACCOUNTS")];

macro_rules! binding {
    ($type:ty, $roles:expr, $scope:expr) => {
        impl Strategy for $type {
            fn validate_name(&self, name: &str) -> Result<(), String> {
                name::path_segment(name)
            }

            fn default_fields(&self, object: &mut Object) {
                default_groups(object);
            }

            fn validate(&self, object: &Object) -> Vec<FieldError> {
                validate(object, $roles, $scope)
            }

            fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
                let (new, old) = (FieldRef::field(new, "roleRef"), FieldRef::field(old, "roleRef"));
                let changed = new.value != old.value;
                changed.then(|| new.invalid("cannot change roleRef")).into_iter().collect()
            }

            fn columns(&self) -> &'static [Column] {
                COLUMNS
            }

            fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
                cells(object)
            }
        }
    };
}

binding!(RoleBinding, &["ClusterRole", "Role"], Scope::Namespace);
binding!(ClusterRoleBinding, &["ClusterRole"], Scope::Cluster);

/// The scope of a binding. It is the default namespace of its ServiceAccounts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Namespace,
    Cluster,
}

fn default_groups(binding: &mut Object) {
    let map = binding.as_map_mut();
    if let Some(role) = map_mut(map, "roleRef") {
        set_default(role, "apiGroup", GROUP);
    }
    for subject in items_mut(map, "subjects") {
        if matches!(subject.get("kind").and_then(Value::as_str), Some("User" | "Group")) {
            set_default(subject, "apiGroup", GROUP);
        }
    }
}

fn validate(binding: &Object, roles: &[&str], scope: Scope) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let role = FieldRef::field(binding, "roleRef");
    role.key("apiGroup").require_one_of(&[GROUP], &mut errors);
    role.key("kind").require_one_of(roles, &mut errors);
    role.key("name").require(name::path_segment, &mut errors);
    for (index, value) in list(binding, &["subjects"]).enumerate() {
        let subject = <FieldRef>::new(format!("subjects[{index}]"), Some(value));
        if subject.key("name").is_empty() {
            errors.push(subject.key("name").required(""));
        }
        subject.key("kind").require_one_of(&["ServiceAccount", "User", "Group"], &mut errors);
        let group = subject.key("apiGroup");
        if subject.text_of("kind") == "ServiceAccount" {
            subject.key("name").validate_unless_empty(name::dns_subdomain, &mut errors);
            group.validate_one_of(&[""], &mut errors);
            if scope == Scope::Cluster && subject.key("namespace").is_empty() {
                errors.push(subject.key("namespace").required("the namespace of the ServiceAccount"));
            }
        } else {
            group.validate_one_of(&[GROUP], &mut errors);
        }
    }
    errors
}

fn cells(binding: &Object) -> Vec<String> {
    let subjects = |kind: &str| {
        let subjects = list(binding, &["subjects"]).filter(|s| s.get("kind") == Some(&kind.into()));
        let names = subjects.map(|subject| {
            let text = |field: &str| subject.get(field).and_then(Value::as_str).unwrap_or_default();
            if kind == "ServiceAccount" {
                format!("{}/{}", text("namespace"), text("name"))
            } else {
                text("name").to_owned()
            }
        });
        names.collect::<Vec<_>>().join(", ")
    };
    let role = format!("{}/{}", binding.text(&["roleRef", "kind"]), binding.text(&["roleRef", "name"]));
    vec![role, subjects("User"), subjects("Group"), subjects("ServiceAccount")]
}
