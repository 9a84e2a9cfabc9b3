//! Decides which Ingresses this controller serves.

use std::borrow::Borrow;

use xebec_api::object::{Object, list};
use xebec_model::well_known::{INGRESS_CLASS, IS_DEFAULT_INGRESS_CLASS};

/// The `spec.controller` of IngressClasses that this controller serves.
pub const CONTROLLER: &str = "xebec.io/ingress-controller";
/// The class that exists in every cluster.
const CLASS: &str = "xebec";

/// Whether this controller serves an Ingress: by its class, by the legacy annotation, or, if it has
/// neither, because the default class is one of this controller's.
#[must_use]
pub fn is_served<O: Borrow<Object>>(ingress: &Object, classes: &[O]) -> bool {
    if let Some(class) = ingress.annotation(INGRESS_CLASS) {
        return class == CLASS;
    }
    let is_own_class = |class: &Object| class.text(&["spec", "controller"]) == CONTROLLER;
    let mut classes = classes.iter().map(Borrow::borrow);
    match ingress.text(&["spec", "ingressClassName"]) {
        "" => classes
            .any(|class| class.annotation(IS_DEFAULT_INGRESS_CLASS) == Some("true") && is_own_class(class)),
        name => classes.find(|class| class.name() == name).map_or(name == CLASS, is_own_class),
    }
}

/// Whether this field manager wrote the addresses in the status of an Ingress.
#[must_use]
pub fn has_status_from(ingress: &Object, manager: &str) -> bool {
    list(ingress, &["metadata", "managedFields"]).any(|entry| {
        entry["manager"] == manager && entry.pointer("/fieldsV1/f:status/f:loadBalancer/f:ingress").is_some()
    })
}
