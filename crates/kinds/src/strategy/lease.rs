//! Leases.

use xebec_api::object::Object;
use xebec_model::lease;

use super::cell_format::or_none;
use crate::resource::{Column, Strategy};
use crate::unsupported::drop_disabled_fields;

/// The strategy of Leases.
pub(crate) struct Lease;

impl Strategy for Lease {
    fn prepare_create(&self, object: &mut Object) {
        drop_disabled_fields("coordination.v1.LeaseSpec", object, None);
    }

    fn prepare_update(&self, new: &mut Object, old: &Object) {
        drop_disabled_fields("coordination.v1.LeaseSpec", new, Some(old));
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("HOLDER", or_none(lease::spec::HOLDER_IDENTITY.get(object)))]
    }
}
