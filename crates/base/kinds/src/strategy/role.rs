//! Roles and ClusterRoles.

use xebec_apimachinery::object::Object;

use super::cell_format::name_and_creation_time;
use crate::resource::{Column, Strategy};

/// The strategy of Roles and ClusterRoles.
pub(crate) struct Role;

impl Strategy for Role {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        name_and_creation_time(object)
    }
}
