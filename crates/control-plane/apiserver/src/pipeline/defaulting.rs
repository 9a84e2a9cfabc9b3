//! Stage 6: brings the object into the normal form and sets the default values of its kind.

use xebec_apimachinery::object::Object;

use super::AdmissionContext;

pub(crate) fn run(admission: &AdmissionContext<'_>, object: &mut Object) {
    admission.target.row.normalize(object);
    admission.target.row.strategy.default_fields(object);
}
