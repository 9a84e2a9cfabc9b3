//! RoleBindings and ClusterRoleBindings.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::role_binding::GROUP;
use xebec_model::role_binding::{ROLE_REF, SUBJECTS};
use xebec_model::{role_ref, subject};

use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of RoleBindings and ClusterRoleBindings.
pub(crate) enum RoleBinding {
    Namespaced,
    Cluster,
}

impl Validation for RoleBinding {
    fn validate_name(&self, name: &str) -> RuleResult {
        name::path_segment(name)
    }

    fn validate(&self, binding: &Object) -> Vec<FieldError> {
        let is_cluster_wide = matches!(self, Self::Cluster);
        let roles: &[&str] = if is_cluster_wide { &["ClusterRole"] } else { &["ClusterRole", "Role"] };
        let mut errors = Vec::new();
        let role = FieldRef::in_object(binding, ROLE_REF);
        role.at(role_ref::API_GROUP).require_one_of(&[GROUP], &mut errors);
        role.at(role_ref::KIND).require_one_of(roles, &mut errors);
        role.at(role_ref::NAME).require(name::path_segment, &mut errors);
        for subject in FieldRef::in_object(binding, SUBJECTS).elements() {
            subject.at(subject::NAME).require_value(&mut errors);
            subject.at(subject::KIND).require_one_of(&["ServiceAccount", "User", "Group"], &mut errors);
            let group = subject.at(subject::API_GROUP);
            if subject.get(subject::KIND) == "ServiceAccount" {
                subject.at(subject::NAME).validate_unless_empty(name::dns_subdomain, &mut errors);
                group.validate_one_of(&[""], &mut errors);
                // In a RoleBinding, the namespace defaults to that of the binding.
                if is_cluster_wide && subject.at(subject::NAMESPACE).is_empty() {
                    errors
                        .push(subject.at(subject::NAMESPACE).required("the namespace of the ServiceAccount"));
                }
            } else {
                group.validate_one_of(&[GROUP], &mut errors);
            }
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let new = FieldRef::in_object(new, ROLE_REF);
        let old = FieldRef::in_object(old, ROLE_REF);
        let changed = new.value != old.value;
        changed.then(|| new.invalid("cannot change roleRef")).into_iter().collect()
    }
}
