//! IPAddresses, whose name is the address.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::RuleResult;
use xebec_apimachinery::object::Object;
use xebec_model::ip_address;
use xebec_model::ip_address::spec::parent_ref;

use super::cell_format::{or_none, with_group};
use crate::address;
use crate::field_ref::validate_unchanged;
use crate::resource::{Column, Strategy};

/// The strategy of IPAddresses.
pub(crate) struct IpAddress;

impl Strategy for IpAddress {
    fn validate_name(&self, name: &str) -> RuleResult {
        let canonical = address::parse(name)?.to_string();
        if canonical == name { Ok(()) } else { Err(format!("must be in canonical form (\"{canonical}\")")) }
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[ip_address::spec::PARENT_REF])
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let resource =
            with_group(parent_ref::RESOURCE.get(object), parent_ref::GROUP.get(object)).to_lowercase();
        let mut parts =
            vec![resource.as_str(), parent_ref::NAMESPACE.get(object), parent_ref::NAME.get(object)];
        parts.retain(|part| !part.is_empty());
        vec![Column::new("NAME", object.name()), Column::new("PARENTREF", or_none(&parts.join("/")))]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_a_canonical_address() {
        let names = ["10.0.0.1", "fe80::1", "fe80:0::1", "web"];
        assert_eq!(names.map(|name| IpAddress.validate_name(name).is_ok()), [true, true, false, false]);
    }
}
