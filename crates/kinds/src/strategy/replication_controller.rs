//! ReplicationControllers, the predecessor of ReplicaSets.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;

use super::defaults::{map_mut, set_default, set_default_if_empty, spec};
use super::pod_spec::PodOwner;
use super::pod_template::{self, number, wide_cells};
use super::replica_set::ReplicaSet;
use crate::field_ref::FieldRef;
use crate::metadata;
use crate::resource::{Column, Strategy};

/// The strategy of ReplicationControllers.
pub(crate) struct ReplicationController;

impl Strategy for ReplicationController {
    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        set_default(spec, "replicas", 1);
        let template = map_mut(spec, "template").and_then(|template| map_mut(template, "metadata"));
        let labels = template.and_then(|metadata| metadata.get("labels").cloned());
        if let Some(labels) = labels.filter(Value::is_object) {
            set_default_if_empty(spec, "selector", labels);
        }
        pod_template::default_fields(spec);
        pod_template::default_own_labels(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        spec.key("replicas").validate_not_negative(&mut errors);
        spec.key("minReadySeconds").validate_not_negative(&mut errors);
        if spec.key("selector").is_empty() {
            errors.push(spec.key("selector").required(""));
        }
        metadata::validate_labels(&spec.key("selector"), &mut errors);
        let labels = spec.key("template").key("metadata").key("labels");
        let selector = LabelSelector::from_pairs(object.text_map(&["spec", "selector"]));
        let pairs = object.text_map(&["spec", "template", "metadata", "labels"]);
        if !selector.matches_labels(pairs) {
            errors.push(labels.invalid("`selector` does not match template `labels`"));
        }
        errors.extend(pod_template::validate(&spec.key("template"), PodOwner::LongRunning));
        errors
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        ReplicaSet.selectable_field(object, field)
    }

    fn columns(&self) -> &'static [Column] {
        ReplicaSet.columns()
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let counts = [["spec", "replicas"], ["status", "replicas"], ["status", "readyReplicas"]];
        let counts = counts.map(|path| number(object, &path).to_string());
        let [names, images, _] = wide_cells(object);
        let selector = LabelSelector::from_pairs(object.text_map(&["spec", "selector"])).to_string();
        counts.into_iter().chain([names, images, selector]).collect()
    }
}
