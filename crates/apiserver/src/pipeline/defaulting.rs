//! Stage 6: brings the object into the normal form and sets the default values of its kind.

use xebec_api::object::Object;
use xebec_schema::equality::is_same_template;

use super::AdmissionContext;

pub(crate) fn run(admission: &AdmissionContext<'_>, object: &mut Object) {
    admission.target.row.normalize(object);
    admission.target.row.strategy.default_fields(object);
}

/// Keeps a stored pod template that would only gain defaults which an earlier release did not set. Any
/// change of a template replaces its pods.
pub(crate) fn keep_template(admission: &AdmissionContext<'_>, new: &mut Object, old: &Object) {
    let path = &["spec", "template"];
    if matches!(admission.target.row.built_in_kind(), Some("Deployment" | "DaemonSet" | "ReplicaSet"))
        && let (Some(stored), Some(written)) = (old.get(path), new.get(path))
        && stored != written
    {
        let mut defaulted = old.clone();
        run(admission, &mut defaulted);
        if defaulted.get(path).is_some_and(|template| is_same_template(template, written)) {
            new.set(path, stored.clone());
        }
    }
}
