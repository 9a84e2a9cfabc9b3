//! ControllerRevisions.

use xebec_apimachinery::object::Object;
use xebec_model::{controller_revision, object, owner_reference};

use super::cell_format::{cell, with_group};
use crate::resource::{Column, Strategy};

/// The strategy of ControllerRevisions.
pub(crate) struct ControllerRevision;

impl Strategy for ControllerRevision {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let mut owners = object::metadata::OWNER_REFERENCES.get(object);
        let controller = owners.find(|owner| owner_reference::CONTROLLER.get(owner)).map(|owner| {
            let (group, _) = owner_reference::API_VERSION.get(owner).split_once('/').unwrap_or_default();
            format!(
                "{}/{}",
                with_group(&owner_reference::KIND.get(owner).to_lowercase(), group),
                owner_reference::NAME.get(owner)
            )
        });
        vec![
            Column::new("CONTROLLER", controller.as_deref().unwrap_or("<none>")),
            Column::new("REVISION", cell(object, controller_revision::REVISION)),
        ]
    }
}
