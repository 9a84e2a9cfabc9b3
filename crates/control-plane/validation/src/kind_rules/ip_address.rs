//! IPAddresses, whose name is the address.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::RuleResult;
use xebec_apimachinery::object::Object;
use xebec_model::ip_address;

use crate::field_ref::validate_unchanged;
use crate::{Validation, address};

/// The validation of IPAddresses.
pub(crate) struct IpAddress;

impl Validation for IpAddress {
    fn validate_name(&self, name: &str) -> RuleResult {
        let canonical = address::parse(name)?.to_string();
        if canonical == name { Ok(()) } else { Err(format!("must be in canonical form (\"{canonical}\")")) }
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[ip_address::spec::PARENT_REF])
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
