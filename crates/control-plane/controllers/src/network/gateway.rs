//! Writes the statuses of the Gateway API, and what the ingress pods need from the leader to serve it.
//!
//! Routes of all namespaces meet in a Gateway, so a single key stands for all objects. The Gateways' Services have a
//! controller of their own, [`services`]: a quota may refuse them, and their endpoints must not wait for this pass.

pub(crate) mod classes;
mod exposure;
mod ingress_inputs;
pub(crate) mod services;
mod stored_references;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::SHARED_GATEWAY;
use xebec_ingress_routes::gateway::{
    GatewayKind, GatewayObjects, GatewayResource, GatewayStatus, abandoned_status, orphaned_set_status,
};
use xebec_kinds::custom::DEFINITIONS;
use xebec_model::well_known::GATEWAY_GROUP;
use xebec_service_routes::ServiceCatalog;

use self::stored_references::{StoredReferences, is_bundle_change};
use crate::controller::{Controller, ObjectKey};
use crate::network::edge_nodes::is_edge_change;
use crate::network::ingress::is_tls_secret;
use crate::network::system_components::ingress_service;
use crate::plan::Plan;
use crate::resources::{CONFIG_MAPS, GATEWAYS, NAMESPACES, NODES, SECRETS, SERVICES};
use crate::view::ClusterView;

/// The controller of the Gateway API.
pub(crate) struct Gateway;

impl Controller for Gateway {
    fn name(&self) -> &'static str {
        "gateway"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let is_in_use = || has_served_gateway(view);
        let is_relevant = match resource {
            DEFINITIONS => object.name().ends_with(GATEWAY_GROUP),
            SERVICES | NAMESPACES => is_in_use(),
            SECRETS => is_tls_secret(object) && is_in_use(),
            CONFIG_MAPS => {
                ingress_inputs::is_input(object) || (is_in_use() && is_bundle_change(view, object))
            }
            NODES => is_in_use() && is_edge_change(view, object),
            _ => resource.starts_with(GATEWAY_GROUP),
        };
        if is_relevant { self.initial_keys(view) } else { Vec::new() }
    }

    fn reconcile(&self, view: &dyn ClusterView, _key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let kinds = GatewayKind::ALL.map(|kind| (kind, storage_name(kind)));
        let stored = || {
            kinds
                .iter()
                .flat_map(|(kind, resource)| view.scan(resource, None).map(move |object| (*kind, object)))
        };
        let resources: Vec<_> =
            stored().filter_map(|(_, object)| GatewayResource::from_object(&object)).collect();
        let objects = GatewayObjects::new(&resources);
        let services: Vec<_> = objects
            .service_names()
            .into_iter()
            .filter_map(|(namespace, name)| view.get(SERVICES, namespace, name))
            .collect();
        let services = ServiceCatalog::new(&services, []);
        let references = StoredReferences::new(view);
        let compiled = objects.compile(&services, &references);

        let ingress = ingress_service(view);
        let held = ingress_inputs::stored_ports(view);
        let ports =
            compiled.assign_ports(&held, ingress.as_ref().and_then(|it| it.annotation(SHARED_GATEWAY)));
        let mut statuses = compiled.statuses(|namespace, name| {
            view.get(GATEWAYS, namespace, name)
                .map(|gateway| exposure::find(view, &gateway, &ports))
                .unwrap_or_default()
        });
        let is_any_served = !statuses.is_empty();
        ingress_inputs::write(view, is_any_served.then_some(&ports), references.used_bundles(), &mut plan);

        for (kind, object) in stored() {
            // An object that is not served loses the status that this controller gave it earlier.
            let withdrawal = || match held.of_gateway(object.uid()) {
                [] if kind == GatewayKind::ListenerSet => {
                    orphaned_set_status(&object, |namespace, name| view.get(GATEWAYS, namespace, name))
                }
                [] => kind.has_shared_status().then(GatewayStatus::default),
                _ => Some(abandoned_status()),
            };
            if let Some(status) = statuses.remove(object.uid()).or_else(withdrawal) {
                write_status(&object, status, now, &mut plan);
            }
        }
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        vec![ObjectKey::new(GATEWAYS, "", "*")]
    }
}

pub(super) fn has_served_gateway(view: &dyn ClusterView) -> bool {
    ingress_inputs::stored_ports_map(view).is_some()
}

fn storage_name(kind: GatewayKind) -> String {
    format!("{GATEWAY_GROUP}/{}", kind.plural())
}

fn write_status(object: &Object, status: GatewayStatus, now: Timestamp, plan: &mut Plan) {
    if let Some(new) = status.apply(object, &format!("{now:.0}")) {
        plan.offer_status(new);
    }
}
