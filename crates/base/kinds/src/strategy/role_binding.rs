//! RoleBindings and ClusterRoleBindings.

use xebec_apimachinery::object::Object;
use xebec_model::role_binding::{ROLE_REF, SUBJECTS};
use xebec_model::{role_ref, subject};

use crate::resource::{Column, Strategy};

/// The API group of roles, users and groups.
pub const GROUP: &str = "rbac.authorization.k8s.io";

/// The strategy of RoleBindings and ClusterRoleBindings.
pub(crate) struct RoleBinding;

impl Strategy for RoleBinding {
    fn default_fields(&self, binding: &mut Object) {
        if let Some(role) = ROLE_REF.find_mut(binding) {
            role_ref::API_GROUP.set_default(role, GROUP);
        }
        for subject in SUBJECTS.items_mut(binding) {
            if matches!(subject::KIND.get(subject), "User" | "Group") {
                subject::API_GROUP.set_default(subject, GROUP);
            }
        }
    }

    fn columns(&self, binding: &Object, _now: i64) -> Vec<Column> {
        let subjects = |kind: &str| {
            let subjects = SUBJECTS.get(binding).filter(|subject| subject::KIND.get(subject) == kind);
            let names = subjects.map(|subject| match kind {
                "ServiceAccount" => {
                    format!("{}/{}", subject::NAMESPACE.get(subject), subject::NAME.get(subject))
                }
                _ => subject::NAME.get(subject).to_owned(),
            });
            names.collect::<Vec<_>>().join(", ")
        };
        let role = ROLE_REF.get(binding);
        vec![
            Column::new("ROLE", format!("{}/{}", role_ref::KIND.get(role), role_ref::NAME.get(role))),
            Column::wide("USERS", subjects("User")),
            Column::wide("GROUPS", subjects("Group")),
            Column::wide("SERVICEACCOUNTS", subjects("ServiceAccount")),
        ]
    }
}
