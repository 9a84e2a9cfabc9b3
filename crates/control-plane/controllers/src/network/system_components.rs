//! Maintains the objects that every cluster has: the system namespaces, the Service
//! `default/kubernetes` with the available masters as endpoints, the proxy's DaemonSet, the DNS servers and
//! the ingress. A single key stands for all of them.
//!
//! Masters are not API objects, so the controller polls them every few seconds.

mod dns_servers;
mod ingress_servers;
mod manifests;
mod node_spread;
mod pod_templates;
mod privileges;
mod second_family;

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::well_known::SERVICE_NAME;

use self::pod_templates::ensure_workload;
use crate::api::garbage_collector::FOREGROUND;
use crate::controller::{Controller, ObjectKey};
use crate::ensure::ensure;
use crate::finalizers::without_finalizer;
use crate::plan::Plan;
use crate::resources::{
    CONFIG_MAPS, DAEMON_SETS, DEPLOYMENTS, ENDPOINT_SLICES, ENDPOINTS, NAMESPACES, SERVICE_ACCOUNTS,
    SERVICE_CIDRS, SERVICES,
};
use crate::view::ClusterView;

pub(crate) use ingress_servers::ingress_service;

const RESYNC_INTERVAL: Duration = Duration::from_secs(5);

/// The controller of the system components.
pub(crate) struct SystemComponents;

impl Controller for SystemComponents {
    fn name(&self) -> &'static str {
        "system-components"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let is_managed = match resource {
            NAMESPACES => manifests::NAMESPACES.contains(&object.name()),
            _ if ingress_servers::is_managed(resource, object) => true,
            CONFIG_MAPS => {
                object.namespace() == manifests::KUBE_SYSTEM && object.name() == manifests::MASTERS
            }
            DAEMON_SETS | SERVICE_ACCOUNTS if object.name() == manifests::PROXY => true,
            DEPLOYMENTS | SERVICES | SERVICE_ACCOUNTS if dns_servers::is_managed(object) => true,
            SERVICES | ENDPOINTS | ENDPOINT_SLICES => {
                object.namespace() == "default" && belongs_to_kubernetes_service(object)
            }
            _ => false,
        };
        if is_managed { self.initial_keys(view) } else { Vec::new() }
    }

    fn reconcile(&self, view: &dyn ClusterView, _key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        plan.requeue(RESYNC_INTERVAL);
        for name in manifests::NAMESPACES {
            ensure(view, NAMESPACES, manifests::namespace(name), &mut plan);
        }
        let masters = view.masters();
        if masters.is_empty() {
            return plan;
        }
        let settings = view.settings();
        ensure_kubernetes_service(view, &masters, &mut plan);
        ensure(view, CONFIG_MAPS, manifests::masters_config_map(&masters), &mut plan);
        ensure(view, SERVICE_ACCOUNTS, manifests::account(manifests::PROXY), &mut plan);
        ensure_workload(view, DAEMON_SETS, manifests::proxy_daemon_set(settings), &mut plan);
        release_deleted_proxy_set(view, &mut plan);
        let proxy_metrics = manifests::metrics_service(manifests::PROXY, manifests::PROXY_METRICS_PORT);
        ensure(view, SERVICES, proxy_metrics, &mut plan);
        dns_servers::ensure_all(view, now, &mut plan);
        ingress_servers::ensure_all(view, now, &mut plan);
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        vec![ObjectKey::new("", "", "system")]
    }
}

/// The part of [`SystemComponents`] that a cluster without nodes has too.
pub(crate) struct KubernetesService;

impl Controller for KubernetesService {
    fn name(&self) -> &'static str {
        "kubernetes-service"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        SystemComponents.keys(view, resource, object)
    }

    fn reconcile(&self, view: &dyn ClusterView, _key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        ensure_kubernetes_service(view, &view.masters(), &mut plan);
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        SystemComponents.initial_keys(view)
    }
}

/// Writes the Service `kubernetes`, its endpoints, and the ServiceCIDR of the same name.
fn ensure_kubernetes_service(view: &dyn ClusterView, masters: &[String], plan: &mut Plan) {
    let settings = view.settings();
    if let Some(service) = manifests::kubernetes_service(settings, masters) {
        ensure(view, SERVICES, service, plan);
    }
    let unavailable = view.unavailable_masters();
    ensure_kubernetes_slices(view, masters, &unavailable, plan);
    ensure(view, ENDPOINTS, manifests::kubernetes_endpoints(masters, &unavailable), plan);
    ensure(view, SERVICE_CIDRS, manifests::service_cidr(settings), plan);
}

/// A delete in the foreground would never end: the set waits for its pods, and they wait for those of the next set.
fn release_deleted_proxy_set(view: &dyn ClusterView, plan: &mut Plan) {
    let proxies = view.get(DAEMON_SETS, manifests::KUBE_SYSTEM, manifests::PROXY);
    if let Some(proxies) = proxies.filter(Object::is_terminating) {
        plan.update(&proxies, without_finalizer(&proxies, FOREGROUND));
    }
}

fn belongs_to_kubernetes_service(object: &Object) -> bool {
    let service = metadata::LABELS.get(object).text(SERVICE_NAME);
    object.name() == manifests::KUBERNETES || service == manifests::KUBERNETES
}

/// Writes one slice for each port that masters listen on.
fn ensure_kubernetes_slices(
    view: &dyn ClusterView,
    masters: &[String],
    unavailable: &[String],
    plan: &mut Plan,
) {
    let mut stale: BTreeMap<String, Object> = view
        .slices_for_service("default", manifests::KUBERNETES)
        .into_iter()
        .map(|slice| (slice.name().to_owned(), slice))
        .collect();
    let family = IpFamily::of(view.settings().service_cidr.primary().addr());
    for slice in manifests::kubernetes_slices(masters, unavailable, family) {
        stale.remove(slice.name());
        ensure(view, ENDPOINT_SLICES, slice, plan);
    }
    stale.values().for_each(|slice| plan.delete(ENDPOINT_SLICES, slice));
}

#[cfg(test)]
mod tests;
