//! Decides which Ingresses the built-in ingress serves, and for which controller each was written.

use std::borrow::Borrow;

use xebec_apimachinery::object::Object;

pub use crate::generated::ingress_class::*;
use crate::managed_fields_entry::{FIELDS_V1, MANAGER};
use crate::well_known::{INGRESS_CLASS, IS_DEFAULT_INGRESS_CLASS};
use crate::{ingress, object};

/// The `spec.controller` of IngressClasses that the built-in ingress serves.
pub const CONTROLLER: &str = "xebec.io/ingress-controller";
/// The class that exists in every cluster.
const CLASS: &str = "xebec";
/// Its annotation with the names of other classes to serve, separated by commas.
const ALSO_SERVES: &str = "ingress.xebec.io/also-serves";

/// The controller whose defaults and annotations an Ingress counts on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IngressDialect {
    /// The built-in ingress, or a controller that it knows nothing of.
    Own,
    /// ingress-nginx.
    Nginx,
    /// Traefik.
    Traefik,
}

/// Whether the built-in ingress serves an Ingress.
#[must_use]
pub fn is_served<O: Borrow<Object>>(ingress: &Object, classes: &[O]) -> bool {
    served_dialect(ingress, classes).is_some()
}

/// The dialect of an Ingress, if the built-in ingress serves it: by its class, by the legacy annotation, or, if it
/// has neither, because the default class is one of its own.
#[must_use]
pub fn served_dialect<O: Borrow<Object>>(ingress: &Object, classes: &[O]) -> Option<IngressDialect> {
    let is_adopted = |name: &str| adopted_names(classes).any(|adopted| adopted == name);
    if let Some(name) = ingress.annotation(INGRESS_CLASS) {
        return (name == CLASS || is_adopted(name)).then(|| dialect_of_class(name, classes));
    }
    let is_own_class = |class: &Object| spec::CONTROLLER.get(class) == CONTROLLER || is_adopted(class.name());
    let is_default = |class: &Object| class.annotation(IS_DEFAULT_INGRESS_CLASS) == Some("true");
    let name = match ingress::spec::INGRESS_CLASS_NAME.get(ingress) {
        "" => {
            classes.iter().map(Borrow::borrow).find(|class| is_default(class) && is_own_class(class))?.name()
        }
        name => name,
    };
    let is_served = find_class(name, classes).map_or(name == CLASS || is_adopted(name), is_own_class);
    is_served.then(|| dialect_of_class(name, classes))
}

/// Whether the built-in ingress stands in for this controller.
#[must_use]
pub fn has_adopted<O: Borrow<Object>>(dialect: IngressDialect, classes: &[O]) -> bool {
    adopted_names(classes).any(|name| dialect_of_class(name, classes) == dialect)
}

fn adopted_names<O: Borrow<Object>>(classes: &[O]) -> impl Iterator<Item = &str> {
    let names = find_class(CLASS, classes).and_then(|class| class.annotation(ALSO_SERVES));
    names.into_iter().flat_map(|names| names.split(',')).map(str::trim)
}

fn find_class<'a, O: Borrow<Object>>(name: &str, classes: &'a [O]) -> Option<&'a Object> {
    classes.iter().map(Borrow::borrow).find(|class| class.name() == name)
}

/// Removing a controller usually removes its class. Then only the name is left to tell.
fn dialect_of_class<O: Borrow<Object>>(name: &str, classes: &[O]) -> IngressDialect {
    let hint = find_class(name, classes).map_or(name, |class| spec::CONTROLLER.get(class));
    if hint.contains("nginx") && !hint.starts_with("nginx.org/") {
        IngressDialect::Nginx
    } else if hint.contains("traefik") {
        IngressDialect::Traefik
    } else {
        IngressDialect::Own
    }
}

/// Whether this field manager wrote the addresses in the status of an Ingress.
#[must_use]
#[allow(clippy::disallowed_methods, reason = "`fieldsV1` is a set of paths, not a type of the schema")]
pub fn has_status_from(ingress: &Object, manager: &str) -> bool {
    object::metadata::MANAGED_FIELDS.get(ingress).any(|entry| {
        MANAGER.find(entry) == Some(manager)
            && FIELDS_V1.get(entry).pointer("/f:status/f:loadBalancer/f:ingress").is_some()
    })
}
