//! Pod templates, which all workloads share.

use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Items, Parent};
use xebec_model::sleep_names::is_asleep;
use xebec_model::{Container, PodTemplateSpec, container, object, pod_template, pod_template_spec, workload};

use super::cell_format::label_list;
use super::pod_spec;
use crate::resource::{Column, Strategy};

/// The strategy of PodTemplates.
pub(crate) struct PodTemplate;

impl Strategy for PodTemplate {
    fn default_fields(&self, object: &mut Object) {
        default_fields(object, pod_template::TEMPLATE);
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let [names, images] = container_cells(&pod_template::template::spec::CONTAINERS.get(object));
        vec![
            Column::new("NAME", object.name()),
            Column::new("CONTAINERS", names),
            Column::new("IMAGES", images),
            Column::new("POD LABELS", label_list(pod_template::template::metadata::LABELS.get(object))),
        ]
    }
}

/// Sets the defaults of a template, if the parent has it.
pub(super) fn default_fields<P: Parent>(parent: &mut P, template: Field<P, PodTemplateSpec>) {
    if let Some(template) = template.find_mut(parent) {
        pod_spec::default_fields(pod_template_spec::SPEC.ensure(template));
    }
}

/// Copies the labels of the template to a workload without labels.
pub(super) fn default_own_labels(object: &mut Object) {
    let labels = workload::spec::template::metadata::LABELS;
    if object.labels().next().is_none() && !labels.get(object).is_empty() {
        let labels = labels.json(object).cloned().unwrap_or_default();
        object::metadata::LABELS.set(object, labels);
    }
}

/// The column `READY` of a workload that may sleep.
pub(super) fn ready_column(object: &Object, ready: i64, desired: i64) -> Column {
    Column::new("READY", if is_asleep(object) { "asleep".to_owned() } else { format!("{ready}/{desired}") })
}

/// The columns of `-o wide`: container names, images and the selector.
pub(super) fn wide_columns(object: &Object) -> [Column; 3] {
    let [names, images] = container_cells(&workload::spec::template::spec::CONTAINERS.get(object));
    let selector = workload::spec::SELECTOR.get(object).parse();
    let selector = if selector.is_empty() { "<none>".to_owned() } else { selector.to_string() };
    [Column::wide("CONTAINERS", names), Column::wide("IMAGES", images), Column::wide("SELECTOR", selector)]
}

/// The names and the images of containers.
fn container_cells(containers: &Items<'_, Container>) -> [String; 2] {
    [container::NAME, container::IMAGE].map(|field| {
        containers.clone().filter_map(|container| field.find(container)).collect::<Vec<_>>().join(",")
    })
}
