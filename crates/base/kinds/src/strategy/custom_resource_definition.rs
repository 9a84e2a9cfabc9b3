//! CustomResourceDefinitions. [`crate::custom`] makes rows of them.

mod stored_versions;

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::field::is_empty;
use xebec_model::{
    custom_resource_definition as crd, custom_resource_definition_spec as spec,
    custom_resource_definition_version as version, object, service_reference,
};

use crate::custom::is_established;
use crate::resource::{Column, Strategy};

/// The strategy of CustomResourceDefinitions.
pub(crate) struct CustomResourceDefinition;

impl Strategy for CustomResourceDefinition {
    /// Generated clients require these fields.
    fn prepare_create(&self, object: &mut Object) {
        crd::status::ACCEPTED_NAMES.set(object, json!({"kind": "", "plural": ""}));
    }

    fn default_fields(&self, object: &mut Object) {
        stored_versions::record(object);
        let spec = crd::SPEC.ensure(object);
        spec::conversion::STRATEGY.set_default(spec, "None");
        if spec::conversion::WEBHOOK.json(spec).is_some_and(is_empty) {
            spec::conversion::WEBHOOK.remove(spec);
        }
        if let Some(service) = spec::conversion::webhook::client_config::SERVICE.find_mut(spec) {
            service_reference::PORT.set_default(service, 443);
        }
        spec::NAMES.ensure(spec);
        if let Some(kind) = spec::names::KIND.non_empty(spec).map(str::to_owned) {
            spec::names::SINGULAR.set_default(spec, kind.to_lowercase());
            spec::names::LIST_KIND.set_default(spec, format!("{kind}List"));
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let served = crd::spec::VERSIONS.get(object).filter(|it| version::SERVED.get(it));
        let mark = |it| if version::STORAGE.get(it) { "(storage)" } else { "" };
        let mut versions: Vec<_> =
            served.map(|it| format!("{}{}", version::NAME.get(it), mark(it))).collect();
        versions.sort();
        vec![
            Column::new("NAME", object.name()),
            Column::new("SCOPE", crd::spec::SCOPE.text(object)),
            Column::new("VERSIONS", versions.join(",")),
            Column::new("CREATED AT", object::metadata::CREATION_TIMESTAMP.text(object)),
            Column::wide("GROUP", crd::spec::GROUP.get(object)),
            Column::wide("KIND", crd::spec::names::KIND.get(object)),
            Column::wide(
                "SHORTNAMES",
                crd::spec::names::SHORT_NAMES.get(object).collect::<Vec<_>>().join(","),
            ),
            Column::wide("ESTABLISHED", is_established(object).to_string()),
        ]
    }
}
