//! IngressClasses.

use xebec_apimachinery::object::Object;
use xebec_model::ingress_class::spec::parameters;
use xebec_model::{ingress_class, ingress_class_spec};

use super::cell_format::{or_none, with_group};
use crate::resource::{Column, Strategy};

/// The strategy of IngressClasses.
pub(crate) struct IngressClass;

impl Strategy for IngressClass {
    fn default_fields(&self, object: &mut Object) {
        let spec = ingress_class::SPEC.ensure(object);
        if ingress_class_spec::PARAMETERS.is_set(spec) {
            ingress_class_spec::parameters::SCOPE.set_default(spec, "Cluster");
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let kind = with_group(parameters::KIND.get(object), parameters::API_GROUP.get(object));
        let reference = parameters::NAME.find(object).map(|name| format!("{kind}/{name}"));
        vec![
            Column::new("CONTROLLER", or_none(ingress_class::spec::CONTROLLER.get(object))),
            Column::new("PARAMETERS", reference.as_deref().unwrap_or("<none>")),
        ]
    }
}
