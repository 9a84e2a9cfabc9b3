//! Creates the GatewayClass `xebec` once its CRD is installed, and accepts each class that names this controller.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::gateway::{GATEWAY_CONTROLLER, GatewayKind, class_status};
use xebec_json::json;
use xebec_kinds::custom::DEFINITIONS;
use xebec_model::well_known::GATEWAY_GROUP;

use super::ingress_inputs::is_installed;
use super::write_status;
use crate::controller::{Controller, ObjectKey};
use crate::ensure::object;
use crate::plan::Plan;
use crate::resources::GATEWAY_CLASSES;
use crate::view::ClusterView;

const BUILT_IN: &str = "xebec";

/// The controller of GatewayClasses.
pub(crate) struct GatewayClasses;

impl Controller for GatewayClasses {
    fn name(&self) -> &'static str {
        "gateway-class"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            GATEWAY_CLASSES => vec![ObjectKey::from_object(resource, object)],
            DEFINITIONS if object.name().ends_with(GATEWAY_GROUP) => self.initial_keys(view),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(class) = view.get(GATEWAY_CLASSES, "", &key.name) {
            if let Some(status) = class_status(&class) {
                write_status(&class, status, now, &mut plan);
            }
        } else if key.name == BUILT_IN && is_installed(view, GatewayKind::GatewayClass) {
            plan.create(object(json!({
                "apiVersion": format!("{GATEWAY_GROUP}/v1"), "kind": "GatewayClass",
                "metadata": {"name": BUILT_IN}, "spec": {"controllerName": GATEWAY_CONTROLLER},
            })));
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        [view.object_keys(GATEWAY_CLASSES), vec![ObjectKey::new(GATEWAY_CLASSES, "", BUILT_IN)]].concat()
    }
}
