//! Keeps an IPAddress for each ClusterIP, for users to read. The allocation itself is part of the
//! Service's write, so it does not depend on these objects.

use std::collections::BTreeSet;
use std::net::IpAddr;

use jiff::Timestamp;
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::well_known::{IP_ALLOCATOR, IP_MANAGED_BY};
use xebec_model::{ServiceType, ip_address, service};

use crate::controller::{Controller, ObjectKey};
use crate::ensure;
use crate::plan::Plan;
use crate::resources::{IP_ADDRESSES, SERVICES};
use crate::view::ClusterView;

/// The name of the key that checks every address.
const ALL_ADDRESSES: &str = "";

/// The IPAddress controller. The key of a Service creates, and the key of an address deletes.
pub(crate) struct IpAddress;

impl Controller for IpAddress {
    fn name(&self) -> &'static str {
        "ip-address"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            // It may have had an address, which the changed Service no longer names.
            SERVICES if service::spec::TYPE.is(object, ServiceType::ExternalName) => {
                vec![ObjectKey::new(IP_ADDRESSES, "", ALL_ADDRESSES)]
            }
            SERVICES if !cluster_ips(object).is_empty() => {
                let previous = view.previous(SERVICES, object.namespace(), object.name());
                let addresses: BTreeSet<IpAddr> =
                    previous.iter().chain([object]).flat_map(cluster_ips).collect();
                addresses
                    .iter()
                    .map(|address| ObjectKey::new(IP_ADDRESSES, "", address.to_string()))
                    .chain([ObjectKey::from_object(SERVICES, object)])
                    .collect()
            }
            IP_ADDRESSES if is_managed(object) => {
                vec![ObjectKey::from_object(IP_ADDRESSES, object), parent_key(object)]
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        match view.get(&key.resource, &key.namespace, &key.name) {
            Some(service) if key.resource == SERVICES => cluster_ips(&service)
                .into_iter()
                .for_each(|address| publish(view, &service, address, &mut plan)),
            Some(address) if is_stale(view, &address) => plan.delete(IP_ADDRESSES, &address),
            None if key.name == ALL_ADDRESSES => {
                for address in view.list(IP_ADDRESSES, None).iter().filter(|it| is_stale(view, it)) {
                    plan.delete(IP_ADDRESSES, address);
                }
            }
            _ => {}
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        [IP_ADDRESSES, SERVICES].into_iter().flat_map(|resource| view.object_keys(resource)).collect()
    }
}

pub(crate) fn cluster_ips(service: &Object) -> BTreeSet<IpAddr> {
    service::spec::CLUSTER_IPS
        .get(service)
        .chain([service::spec::CLUSTER_IP.get(service)])
        .filter_map(|text| text.parse().ok())
        .collect()
}

fn is_managed(address: &Object) -> bool {
    metadata::LABELS.get(address).text(IP_MANAGED_BY) == IP_ALLOCATOR
}

fn parent_key(address: &Object) -> ObjectKey {
    ObjectKey::new(
        SERVICES,
        ip_address::spec::parent_ref::NAMESPACE.get(address),
        ip_address::spec::parent_ref::NAME.get(address),
    )
}

fn is_stale(view: &dyn ClusterView, address: &Object) -> bool {
    let parent = parent_key(address);
    let service = view.get(SERVICES, &parent.namespace, &parent.name);
    is_managed(address)
        && service
            .is_none_or(|service| cluster_ips(&service).iter().all(|own| own.to_string() != address.name()))
}

fn publish(view: &dyn ClusterView, service: &Object, address: IpAddr, plan: &mut Plan) {
    let name = address.to_string();
    let family = IpFamily::of(address).name();
    match view.get(IP_ADDRESSES, "", &name) {
        Some(stored) if is_stale(view, &stored) => plan.delete(IP_ADDRESSES, &stored),
        Some(_) => return,
        None => {}
    }
    // Unchecked keys: labels.
    let labels = json!({IP_MANAGED_BY: IP_ALLOCATOR, "ipaddress.kubernetes.io/ip-family": family});
    let parent =
        json!({"group": "", "resource": SERVICES, "namespace": service.namespace(), "name": service.name()});
    plan.create(ensure::object(json!({"apiVersion": "networking.k8s.io/v1", "kind": "IPAddress",
        "metadata": {"name": name, "labels": labels}, "spec": {"parentRef": parent}})));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::TestCluster;

    #[test]
    fn addresses_follow_their_services() {
        let mut cluster = TestCluster::new();
        let service = |name: &str, address: &str| {
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": name},
                "spec": {"clusterIP": address}})
        };
        let parents = |cluster: &mut TestCluster| {
            cluster.run_by_events(&[Box::new(IpAddress)]);
            let all = cluster.list(IP_ADDRESSES, None);
            all.iter()
                .map(|address| format!("{}={}", address.name(), parent_key(address).name))
                .collect::<Vec<_>>()
        };
        cluster.put(json!({"apiVersion": "networking.k8s.io/v1", "kind": "IPAddress", "metadata": {"name": "10.43.0.2"}}));
        cluster.put(service("headless", "None"));
        cluster.put(service("old", "10.43.0.7"));
        assert_eq!(parents(&mut cluster), ["10.43.0.2=", "10.43.0.7=old"]);
        cluster.delete(SERVICES, "default", "old", None);
        cluster.put(service("new", "10.43.0.7"));
        assert_eq!(parents(&mut cluster), ["10.43.0.2=", "10.43.0.7=new"]);
        cluster.edit_unchecked(SERVICES, "default", "new", |it| {
            it.set(&["spec"], json!({"type": "ExternalName"}))
        });
        assert_eq!(parents(&mut cluster), ["10.43.0.2="]);
    }
}
