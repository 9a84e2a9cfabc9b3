//! Sets what follows from all containers of a pod, once nothing changes them any more: the defaults of
//! `spec.resources`, and the QoS class.

use xebec_apimachinery::object::Object;
use xebec_kinds::admission::pod_level_resources::set_defaults;
use xebec_model::pod;
use xebec_model::resources::qos_class;
use xebec_validation::object_part::ObjectPart;

use crate::pipeline::AdmissionContext;

pub(crate) fn set(admission: &AdmissionContext<'_>, new: &mut Object, old: Option<&Object>) {
    if admission.target.row.built_in_kind() != Some(pod::KIND.name) {
        return;
    }
    // Any other update must leave the resources as they are, also if an earlier release gave them fewer defaults.
    let is_resize = admission.target.part() == Some(ObjectPart::Resize);
    set_defaults(new, if is_resize { None } else { old });
    if old.is_none() {
        let class = qos_class(new);
        pod::status::QOS_CLASS.set(new, class);
    }
}
