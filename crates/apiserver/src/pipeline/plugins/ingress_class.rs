//! Gives a new Ingress without a class the default IngressClass. The Ingress keeps it when the
//! default changes. If there are several defaults, the newest is used, as in Kubernetes.
//!
//! The class also decides whether the writer is warned about the annotations of other controllers.

use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_dataplane::ingress::{annotation_warnings, is_served};
use xebec_model::well_known::{INGRESS_CLASS, IS_DEFAULT_INGRESS_CLASS};
use xebec_model::{ingress, object};

use crate::pipeline::AdmissionContext;
use crate::store::codec;

const CLASSES: &str = "networking.k8s.io/ingressclasses";

pub(crate) fn set_default(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let is_new = old.is_none() && admission.target.row.built_in_kind() == Some("Ingress");
    let named = ingress::spec::INGRESS_CLASS_NAME.is_set(new) || new.annotation(INGRESS_CLASS).is_some();
    if !is_new || named {
        return Ok(());
    }
    let mut newest: Option<Object> = None;
    for (_, _, entry) in admission.state.list(CLASSES, None) {
        let class = codec::decode(entry)?;
        // Sorted by name: the first of several classes from the same second is used.
        let is_newer = newest.as_ref().is_none_or(|newest| created(&class) > created(newest));
        if class.annotation(IS_DEFAULT_INGRESS_CLASS) == Some("true") && is_newer {
            newest = Some(class);
        }
    }
    if let Some(class) = newest {
        ingress::spec::INGRESS_CLASS_NAME.set(new, class.name());
    }
    Ok(())
}

/// Warns about the annotations that have no effect, if the built-in ingress serves the Ingress.
pub(crate) fn warn_about_annotations(admission: &AdmissionContext<'_>, new: &Object) -> Result<(), ApiError> {
    let is_ingress = admission.target.row.built_in_kind() == Some("Ingress");
    if !is_ingress || !admission.target.subresource.is_empty() || !admission.ctx.wants_warnings() {
        return Ok(());
    }
    let classes = admission.state.list(CLASSES, None).map(|(_, _, entry)| codec::decode(entry));
    if is_served(new, &classes.collect::<Result<Vec<Object>, _>>()?) {
        annotation_warnings(new).into_iter().for_each(|text| admission.ctx.warnings.add(text));
    }
    Ok(())
}

/// RFC 3339 timestamps in UTC with whole seconds sort as strings.
fn created(class: &Object) -> &str {
    object::metadata::CREATION_TIMESTAMP.text(class)
}
