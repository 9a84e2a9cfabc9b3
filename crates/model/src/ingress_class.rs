//! Decides which Ingresses the built-in ingress serves.

use std::borrow::Borrow;

use xebec_api::object::Object;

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

/// Whether the built-in ingress serves an Ingress: by its class, by the legacy annotation, or, if it has
/// neither, because the default class is one of its own.
#[must_use]
pub fn is_served<O: Borrow<Object>>(ingress: &Object, classes: &[O]) -> bool {
    let is_adopted = |name: &str| {
        let own = classes.iter().map(Borrow::borrow).find(|class| class.name() == CLASS);
        own.and_then(|class| class.annotation(ALSO_SERVES))
            .is_some_and(|names| names.split(',').any(|it| it.trim() == name))
    };
    if let Some(class) = ingress.annotation(INGRESS_CLASS) {
        return class == CLASS || is_adopted(class);
    }
    let is_own_class = |class: &Object| spec::CONTROLLER.get(class) == CONTROLLER || is_adopted(class.name());
    let mut classes = classes.iter().map(Borrow::borrow);
    match ingress::spec::INGRESS_CLASS_NAME.get(ingress) {
        "" => classes
            .any(|class| class.annotation(IS_DEFAULT_INGRESS_CLASS) == Some("true") && is_own_class(class)),
        name => {
            classes.find(|class| class.name() == name).map_or(name == CLASS || is_adopted(name), is_own_class)
        }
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
