//! ServiceCIDRs: one range, or one of each family. A range never changes.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::service_cidr;

use crate::Validation;
use crate::address::network;
use crate::field_ref::FieldRef;

/// The validation of ServiceCIDRs.
pub(crate) struct ServiceCidr;

impl Validation for ServiceCidr {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let field = FieldRef::in_object(object, service_cidr::spec::CIDRS);
        let ranges = field.elements();
        let mut errors = Vec::new();
        ranges.iter().for_each(|range| range.validate(network, &mut errors));
        match ranges.as_slice() {
            [] => errors.push(field.required("at least one CIDR required")),
            [_] => {}
            [one, other] if one.text().contains(':') != other.text().contains(':') => {}
            _ => errors.push(field.invalid("may specify no more than one IP for each IP family")),
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let [new, old] = [new, old].map(|object| FieldRef::in_object(object, service_cidr::spec::CIDRS));
        let now = new.elements();
        let before = old.elements();
        let is_kept =
            before.len() <= now.len() && before.iter().zip(&now).all(|(old, new)| old.text() == new.text());
        if is_kept { Vec::new() } else { vec![new.invalid("field is immutable")] }
    }
}
