//! APIServices.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Integer};
use xebec_model::{ApiServiceSpec, api_service, api_service_spec as spec, object, service_reference};

use crate::Validation;
use crate::field_ref::FieldRef;

const MAX_PRIORITIES: [(Field<ApiServiceSpec, Integer>, i64); 2] =
    [(spec::GROUP_PRIORITY_MINIMUM, 20_000), (spec::VERSION_PRIORITY, 1000)];

/// The validation of APIServices.
pub(crate) struct ApiService;

impl Validation for ApiService {
    /// The name for the core group, `v1.`, is no DNS name.
    fn validate_name(&self, name: &str) -> RuleResult {
        name::path_segment(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, api_service::SPEC);
        let mut errors = Vec::new();
        let name = format!("{}.{}", spec.get(spec::VERSION), spec.get(spec::GROUP));
        if object.name() != name {
            let why = format!("must be `spec.version+\".\"+spec.group`: {name:?}");
            errors.push(FieldRef::in_object(object, object::metadata::NAME).invalid(&why));
        }
        if name != "v1." {
            spec.at(spec::GROUP).require(name::dns_subdomain, &mut errors);
        }
        spec.at(spec::VERSION).require(name::dns1035_label, &mut errors);
        for (field, max) in MAX_PRIORITIES {
            if !(1..=max).contains(&spec.get(field)) {
                errors.push(spec.at(field).invalid(&format!("must be positive and less than {max}")));
            }
        }
        validate_connection(&spec, &mut errors);
        errors
    }
}

fn validate_connection(spec: &FieldRef<'_, ApiServiceSpec>, errors: &mut Vec<FieldError>) {
    let service = spec.at(spec::SERVICE);
    let insecure = spec.at(spec::INSECURE_SKIP_TLS_VERIFY);
    let has_bundle = !spec.text_of(spec::CA_BUNDLE).is_empty();
    if !service.is_set() {
        errors.extend(
            has_bundle
                .then(|| spec.at(spec::CA_BUNDLE).forbidden("local APIServices may not have a caBundle")),
        );
        errors.extend(
            insecure
                .is_true()
                .then(|| insecure.invalid("local APIServices may not have insecureSkipTLSVerify")),
        );
        return;
    }
    service.at(service_reference::NAMESPACE).require_value(errors);
    service.at(service_reference::NAME).require_value(errors);
    service.at(service_reference::PORT).validate_port(errors);
    if insecure.is_true() && has_bundle {
        errors.push(insecure.invalid("may not be true if caBundle is present"));
    }
}
