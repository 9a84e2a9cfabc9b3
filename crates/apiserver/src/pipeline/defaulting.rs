//! Stage 6: sets the default values of the kind.

use xebec_api::object::Object;

use super::AdmissionContext;

pub(crate) fn run(admission: &AdmissionContext<'_>, object: &mut Object) {
    admission.target.row.strategy.default_fields(object);
}
