//! Removes from an Ingress what routing does not read, before the ingress caches it.

use xebec_apimachinery::object::Object;
use xebec_model::{ingress, object_meta};
use xebec_service_routes::trimming::replace_metadata;

use crate::table_builder::routing_annotations;

/// The part of an Ingress that the ingress reads.
#[must_use]
pub fn trim_ingress(mut ingress: Object) -> Object {
    let annotations = routing_annotations(&ingress).collect();
    replace_metadata(&mut ingress, object_meta::ANNOTATIONS, annotations);
    ingress::STATUS.remove(&mut ingress);
    ingress
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn a_trimmed_ingress_is_small_and_stays_refused() {
        let filling = "x".repeat(260_000);
        let mut ingress =
            Object::from_typed(&json!({"metadata": {"name": "site", "labels": {"note": filling},
            "annotations": {"note": filling}, "managedFields": [{"manager": filling}]}}));
        for key in ["nginx.ingress.kubernetes.io/server-snippet", "ingress.xebec.io/read-timeout-seconds"] {
            ingress.set(&["metadata", "annotations", key], "x".repeat(100_000));
        }
        let trimmed = trim_ingress(ingress);
        assert!(trimmed.to_json().len() < 1000);
        assert_eq!(crate::unenforced_restrictions(&trimmed).len(), 1);
    }
}
