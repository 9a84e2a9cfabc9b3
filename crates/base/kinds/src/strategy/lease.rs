//! Leases.

use xebec_apimachinery::object::Object;
use xebec_model::lease;

use super::cell_format::or_none;
use crate::resource::{Column, Strategy};

/// The strategy of Leases.
pub(crate) struct Lease;

impl Strategy for Lease {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("HOLDER", or_none(lease::spec::HOLDER_IDENTITY.get(object)))]
    }
}
