//! ServiceCIDRs: one range, or one of each family. A range never changes.

use xebec_apimachinery::object::Object;
use xebec_model::service_cidr;

use super::cell_format::cell;
use crate::resource::{Column, Strategy};

/// The strategy of ServiceCIDRs.
pub(crate) struct ServiceCidr;

impl Strategy for ServiceCidr {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("CIDRS", cell(object, service_cidr::spec::CIDRS))]
    }
}
