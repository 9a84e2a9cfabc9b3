//! Namespaces.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::{NamespacePhase, namespace, object};

use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};

const NAME_LABEL: &str = "kubernetes.io/metadata.name";

/// The strategy of Namespaces.
pub(crate) struct Namespace;

impl Strategy for Namespace {
    fn prepare_create(&self, object: &mut Object) {
        if !namespace::spec::FINALIZERS.get(object).contains("kubernetes") {
            namespace::spec::FINALIZERS.push(object, "kubernetes");
        }
        namespace::STATUS.set(object, json!({"phase": NamespacePhase::Active}));
    }

    fn prepare_update(&self, new: &mut Object, old: &Object) {
        // Only the subresource `finalize` removes these finalizers.
        if namespace::spec::FINALIZERS.is_set(old) {
            namespace::spec::FINALIZERS.copy(old, new);
        }
    }

    fn default_fields(&self, object: &mut Object) {
        if !object.name().is_empty() {
            let name = object.name().to_owned();
            object::metadata::LABELS.insert(object, NAME_LABEL, name);
        }
        namespace::status::PHASE.set_default(object, NamespacePhase::Active);
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        selected_text(object, field, &[namespace::status::PHASE])
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let phase = namespace::status::PHASE.json(object).and_then(Value::as_str).unwrap_or("Active");
        vec![Column::new("STATUS", if object.is_terminating() { "Terminating" } else { phase })]
    }
}
