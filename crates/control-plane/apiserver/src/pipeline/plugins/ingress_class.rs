//! Gives a new Ingress without a class the default IngressClass. The Ingress keeps it when the
//! default changes. If there are several defaults, the newest is used, as in Kubernetes.
//!
//! The class also decides whether the writer is warned about the annotations of other controllers.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::built_in_ingress::TRAEFIK_SERVICE_PREFIX;
use xebec_model::ingress_class::{IngressDialect, has_adopted, served_dialect};
use xebec_model::well_known::{INGRESS_CLASS, IS_DEFAULT_INGRESS_CLASS};
use xebec_model::{ingress, object};

use crate::pipeline::AdmissionContext;
use crate::store::lookup;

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
    let classes = lookup::try_list(admission.state, CLASSES, None)?;
    let defaults = classes.iter().filter(|class| class.annotation(IS_DEFAULT_INGRESS_CLASS) == Some("true"));
    // Sorted by name: the first of several classes from the same second is used.
    if let Some(class) = defaults.min_by(|one, other| created(other).cmp(created(one))) {
        ingress::spec::INGRESS_CLASS_NAME.set(new, class.name());
    }
    Ok(())
}

/// Warns about the annotations of an Ingress or a Service that have no effect under the built-in ingress.
pub(crate) fn warn_about_annotations(admission: &AdmissionContext<'_>, new: &Object) -> Result<(), ApiError> {
    let Some(rules) = &admission.settings.ingress_rules else { return Ok(()) };
    if !admission.target.subresource.is_empty() || !admission.ctx.is_from_client() {
        return Ok(());
    }
    let classes = || lookup::try_list(admission.state, CLASSES, None);
    let warnings = match admission.target.row.built_in_kind() {
        Some("Ingress") => {
            served_dialect(new, &classes()?).map(|dialect| rules.annotation_warnings(new, dialect))
        }
        Some("Service") if new.annotations().any(|(key, _)| key.starts_with(TRAEFIK_SERVICE_PREFIX)) => {
            let dialect = IngressDialect::Traefik;
            has_adopted(dialect, &classes()?).then(|| rules.service_warnings(new, dialect))
        }
        _ => None,
    };
    warnings.into_iter().flatten().for_each(|text| admission.ctx.warnings.add(text));
    Ok(())
}

/// RFC 3339 timestamps in UTC with whole seconds sort as strings.
fn created(class: &Object) -> &str {
    object::metadata::CREATION_TIMESTAMP.text(class)
}
