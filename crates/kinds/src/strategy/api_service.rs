//! APIServices.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;
use xebec_model::untyped::pod::condition;

use super::defaults::{map_mut, set_default, spec};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const MAX_PRIORITIES: [(&str, i64); 2] = [("groupPriorityMinimum", 20_000), ("versionPriority", 1000)];

/// The strategy of APIServices.
pub(crate) struct ApiService;

impl Strategy for ApiService {
    fn default_fields(&self, object: &mut Object) {
        if let Some(service) = spec(object).and_then(|spec| map_mut(spec, "service")) {
            set_default(service, "port", 443);
        }
    }

    /// The name for the core group, `v1.`, is no DNS name.
    fn validate_name(&self, name: &str) -> Result<(), String> {
        name::path_segment(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let (spec, mut errors) = (FieldRef::field(object, "spec"), Vec::new());
        let name = format!("{}.{}", spec.text_of("version"), spec.text_of("group"));
        if object.name() != name {
            let why = format!("must be `spec.version+\".\"+spec.group`: {name:?}");
            errors.push(FieldRef::field(object, "metadata").key("name").invalid(&why));
        }
        if name != "v1." {
            spec.key("group").require(name::dns_subdomain, &mut errors);
        }
        spec.key("version").require(name::dns1035_label, &mut errors);
        for (field, max) in MAX_PRIORITIES {
            if !spec.key(field).int().is_some_and(|priority| (1..=max).contains(&priority)) {
                errors.push(spec.key(field).invalid(&format!("must be positive and less than {max}")));
            }
        }
        validate_connection(&spec, &mut errors);
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("SERVICE"), Column::new("AVAILABLE")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let service = match object.text(&["spec", "service", "name"]) {
            "" => "Local".to_owned(),
            name => format!("{}/{name}", object.text(&["spec", "service", "namespace"])),
        };
        let text = |key: &str| condition(object, "Available").and_then(|available| available[key].as_str());
        let available = match (text("status").unwrap_or("Unknown"), text("reason")) {
            (status, Some(reason)) if status != "True" => format!("{status} ({reason})"),
            (status, _) => status.to_owned(),
        };
        vec![service, available]
    }
}

fn validate_connection(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (service, insecure) = (spec.key("service"), spec.key("insecureSkipTLSVerify"));
    let has_bundle = !spec.text_of("caBundle").is_empty();
    if !service.is_set() {
        errors.extend(
            has_bundle.then(|| spec.key("caBundle").forbidden("local APIServices may not have a caBundle")),
        );
        errors.extend(
            insecure
                .is_true()
                .then(|| insecure.invalid("local APIServices may not have insecureSkipTLSVerify")),
        );
        return;
    }
    let missing = ["namespace", "name"].into_iter().filter(|field| service.text_of(field).is_empty());
    errors.extend(missing.map(|field| service.key(field).required("")));
    service.key("port").validate_port(errors);
    if insecure.is_true() && has_bundle {
        errors.push(insecure.invalid("may not be true if caBundle is present"));
    }
}
