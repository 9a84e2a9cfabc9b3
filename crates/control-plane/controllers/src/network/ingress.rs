//! Writes the status of Ingresses, and warning events for their problems.
//!
//! The ingress pods serve the requests. They use the same function as this controller to build the
//! routes (`xebec_ingress_routes`), and write nothing. Rules of different Ingresses can
//! conflict, so a single key stands for all of them.

pub(crate) mod certificates;
pub(crate) mod credentials;
pub(super) mod entry_points;
mod host_owners;

use std::collections::BTreeSet;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::access::AccessPolicy;
use xebec_ingress_routes::{
    DISABLED_MESSAGE, HOST_OWNERS, HostOwners, IngressSources, IngressTable, SHARED_GATEWAY, access_policy,
    build_ingress_table,
};
use xebec_model::built_in_ingress::{INPUT_NAMESPACE, is_disabled, needs_true_peers};
use xebec_model::ingress_class::{has_status_from, is_served};
use xebec_model::object::metadata;
use xebec_model::tls_secret::{TLS_SECRET_TYPE, tls_secret_names};
use xebec_model::trusted_proxies::TRUSTED_PROXIES;
use xebec_model::{ingress, secret};
use xebec_service_routes::ServiceCatalog;
use xebec_service_routes::load_balancer::IN_USE_SINCE;

use crate::controller::{Controller, ObjectKey};
use crate::network::edge_nodes::is_edge_change;
use crate::network::load_balancer::PORT_CONFLICT;
use crate::network::system_components::ingress_service;
use crate::object_link::ObjectLink;
use crate::plan::Plan;
use crate::resources::{CONFIG_MAPS, INGRESS_CLASSES, INGRESSES, NODES, SECRETS, SERVICES};
use crate::view::ClusterView;
use entry_points::EntryPoints;

const COMPONENT: &str = "ingress-controller";

/// The Ingress controller.
pub(crate) struct Ingress;

impl Controller for Ingress {
    fn name(&self) -> &'static str {
        "ingress"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            INGRESSES | INGRESS_CLASSES | SERVICES => self.initial_keys(view),
            CONFIG_MAPS if (object.namespace(), object.name()) == (INPUT_NAMESPACE, HOST_OWNERS) => {
                self.initial_keys(view)
            }
            NODES if is_edge_change(view, object) => self.initial_keys(view),
            SECRETS if is_tls_secret(object) => self.initial_keys(view),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, _key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let ingresses = view.list(INGRESSES, None);
        let classes = view.list(INGRESS_CLASSES, None);
        let (served, others): (Vec<&Object>, Vec<&Object>) =
            ingresses.iter().partition(|ingress| is_served(ingress, &classes));
        let policies: Vec<_> = served.iter().filter_map(|ingress| access_policy(ingress)).collect();
        record_use(
            view,
            !served.is_empty(),
            policies.iter().any(AccessPolicy::has_source_ranges),
            now,
            &mut plan,
        );
        if ingresses.is_empty() {
            host_owners::record(view, &HostOwners::new(), &mut plan);
            return plan;
        }
        let entry_points = EntryPoints::new(view, &view.related(&ObjectLink::EdgeServices));
        let others_named = policies.iter().filter_map(AccessPolicy::check_namespace).chain(["kube-system"]);
        let namespaces: BTreeSet<&str> =
            served.iter().map(|ingress| ingress.namespace()).chain(others_named).collect();
        let services: Vec<_> =
            namespaces.into_iter().flat_map(|namespace| view.scan(SERVICES, Some(namespace))).collect();
        for ingress in served {
            let mut new = ingress.clone();
            ingress::status::LOAD_BALANCER.set(&mut new, entry_points.status());
            plan.update_status(ingress, new);
            if entry_points.is_disabled {
                plan.warn_once(view, COMPONENT, ingress, "IngressDisabled", DISABLED_MESSAGE.to_owned());
            }
            for message in entry_points.conflicts.values() {
                plan.warn_once(view, COMPONENT, ingress, PORT_CONFLICT, message.clone());
            }
        }
        // An Ingress that has changed its class loses these addresses, or they would look like those of its
        // new controller.
        for ingress in others.into_iter().filter(|ingress| has_status_from(ingress, self.name())) {
            let mut new = ingress.clone();
            ingress::status::LOAD_BALANCER.set(&mut new, xebec_json::json!({}));
            plan.update_status(ingress, new);
        }
        let table = build_table(view, &ingresses, &classes, &services);
        host_owners::record(view, &table.host_owners(), &mut plan);
        for problem in table.problems {
            // All problems are found again in each reconcile.
            if let Some(ingress) = view.get(INGRESSES, &problem.namespace, &problem.ingress) {
                plan.warn_once(view, COMPONENT, &ingress, &problem.reason.to_string(), problem.message);
            }
        }
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        vec![ObjectKey::new(INGRESSES, "", "*")]
    }
}

/// Notes on the ingress's Service since when it has Ingresses or a Gateway to serve. From then on, no other
/// Service gets its ports of the nodes.
fn record_use(
    view: &dyn ClusterView,
    in_use: bool,
    has_source_ranges: bool,
    now: Timestamp,
    plan: &mut Plan,
) {
    let Some(service) = ingress_service(view) else { return };
    let mut new = service.clone();
    // A client that appeared with a node's address could pass a source range.
    if has_source_ranges && !needs_true_peers(&service) {
        metadata::ANNOTATIONS.insert(&mut new, TRUSTED_PROXIES, "");
    }
    if is_disabled(&service) || (!in_use && service.annotation(SHARED_GATEWAY).is_none()) {
        metadata::ANNOTATIONS.remove_key(&mut new, IN_USE_SINCE);
    } else if service.annotation(IN_USE_SINCE).is_none() {
        metadata::ANNOTATIONS.insert(&mut new, IN_USE_SINCE, format!("{now:.0}"));
    }
    plan.update(&service, new);
}

fn build_table(
    view: &dyn ClusterView,
    ingresses: &[Object],
    classes: &[Object],
    services: &[Object],
) -> IngressTable {
    let served = ingresses.iter().filter(|ingress| is_served(ingress, classes));
    // Each Secret is read once, however many Ingresses name it.
    let names: BTreeSet<(&str, &str)> = served.flat_map(tls_secret_names).collect();
    let secrets: Vec<_> = names
        .into_iter()
        .filter(|(namespace, name)| view.get(SECRETS, namespace, name).is_some_and(|it| is_tls_secret(&it)))
        .map(|(namespace, name)| (namespace.to_owned(), name.to_owned()))
        .collect();
    let owners = &host_owners::recorded(view);
    // Problems do not depend on ready endpoints.
    let services = &ServiceCatalog::new(services, []);
    build_ingress_table(&IngressSources { ingresses, classes, services, secrets: &secrets, owners })
}

pub(super) fn is_tls_secret(secret: &Object) -> bool {
    secret::TYPE.get(secret) == TLS_SECRET_TYPE
}

#[cfg(test)]
mod tests;
