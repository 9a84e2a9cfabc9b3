//! IPAddresses, whose name is the address.

use xebec_apimachinery::object::Object;
use xebec_model::ip_address::spec::parent_ref;

use super::cell_format::{or_none, with_group};
use crate::resource::{Column, Strategy};

/// The strategy of IPAddresses.
pub(crate) struct IpAddress;

impl Strategy for IpAddress {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let resource =
            with_group(parent_ref::RESOURCE.get(object), parent_ref::GROUP.get(object)).to_lowercase();
        let mut parts =
            vec![resource.as_str(), parent_ref::NAMESPACE.get(object), parent_ref::NAME.get(object)];
        parts.retain(|part| !part.is_empty());
        vec![Column::new("NAME", object.name()), Column::new("PARENTREF", or_none(&parts.join("/")))]
    }
}
