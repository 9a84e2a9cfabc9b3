//! ServiceCIDR: says whether a range can give addresses to Services, and keeps it while one needs it.
//!
//! The API server allocates only from the configured range and from those that are `Ready`.

use std::net::IpAddr;

use ipnet::IpNet;
use jiff::Timestamp;
use xebec_apimachinery::ip::{IpFamily, overlaps};
use xebec_apimachinery::object::Object;
use xebec_model::ConditionStatus::{False, True};
use xebec_model::{node, node_address, service_cidr};

use crate::conditions::{self, NewCondition};
use crate::controller::{Controller, ObjectKey};
use crate::finalizers::{has_finalizer, with_finalizer, without_finalizer};
use crate::network::ip_address::cluster_ips;
use crate::plan::Plan;
use crate::resources::{IP_ADDRESSES, NODES, SERVICE_CIDRS, SERVICES};
use crate::view::ClusterView;

const FINALIZER: &str = "networking.k8s.io/service-cidr-finalizer";
const READY: &str = "Ready";
/// "This network", loopback, link-local, and multicast with all above it.
const SPECIAL_RANGES: [&str; 6] =
    ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3", "::/8", "fe00::/7"];

/// The ServiceCIDR controller.
pub(crate) struct ServiceCidr;

impl Controller for ServiceCidr {
    fn name(&self) -> &'static str {
        "service-cidr"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        if !matches!(resource, SERVICE_CIDRS | IP_ADDRESSES | NODES) {
            return Vec::new();
        }
        let is_affected = |cidr: &&Object| match resource {
            NODES => ranges(cidr).any(|range| has_address_in(object, range)),
            IP_ADDRESSES => cidr.is_terminating(),
            _ => true,
        };
        let all = view.list(SERVICE_CIDRS, None);
        all.iter().filter(is_affected).map(|cidr| ObjectKey::from_object(SERVICE_CIDRS, cidr)).collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(cidr) = view.get(SERVICE_CIDRS, "", &key.name) else { return plan };
        match (cidr.is_terminating(), has_finalizer(&cidr, FINALIZER)) {
            (false, false) => plan.update(&cidr, with_finalizer(&cidr, FINALIZER)),
            (true, true) if !is_needed(view, &cidr) => {
                plan.update(&cidr, without_finalizer(&cidr, FINALIZER))
            }
            _ => {
                let mut new = cidr.clone();
                conditions::replace(&mut new, &readiness(view, &cidr), now);
                plan.update_status(&cidr, new);
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(SERVICE_CIDRS)
    }
}

fn ranges(cidr: &Object) -> impl Iterator<Item = IpNet> {
    service_cidr::spec::CIDRS.get(cidr).filter_map(|text| text.parse().ok())
}

fn has_address_in(node: &Object, range: IpNet) -> bool {
    let mut addresses = node::status::ADDRESSES
        .get(node)
        .filter_map(|it| node_address::ADDRESS.get(it).parse::<IpAddr>().ok());
    addresses.any(|address| range.contains(&address))
}

/// Whether a Service has an address that no other range covers.
fn is_needed(view: &dyn ClusterView, cidr: &Object) -> bool {
    let own: Vec<IpNet> = ranges(cidr).collect();
    let all = view.list(SERVICE_CIDRS, None);
    let staying = all.iter().filter(|other| !other.is_terminating()).flat_map(ranges);
    let others: Vec<IpNet> = staying.chain(view.settings().service_cidr.ranges()).collect();
    let services = view.list(SERVICES, None);
    let mut addresses = services.iter().flat_map(cluster_ips);
    addresses.any(|address| {
        own.iter().any(|range| range.contains(&address))
            && !others.iter().any(|other| other.contains(&address))
    })
}

fn readiness(view: &dyn ClusterView, cidr: &Object) -> NewCondition<'static> {
    match find_obstacle(view, cidr) {
        Some((reason, message)) => NewCondition { kind: READY, status: False, reason, message },
        None => NewCondition {
            kind: READY,
            status: True,
            reason: READY,
            message: "Kubernetes Service CIDR is ready".into(),
        },
    }
}

fn find_obstacle(view: &dyn ClusterView, cidr: &Object) -> Option<(&'static str, String)> {
    if cidr.is_terminating() {
        return Some((
            "Terminating",
            "Services still have addresses in this range: delete them to finish".into(),
        ));
    }
    let mut usable = ranges(cidr)
        .filter(|range| view.settings().service_cidr.range(IpFamily::of(range.addr())).is_some())
        .peekable();
    if usable.peek().is_none() {
        return Some(("Unsupported", "cluster.service_cidr has no range of this IP family".into()));
    }
    usable.find_map(|range| check_range(view, range))
}

fn check_range(view: &dyn ClusterView, range: IpNet) -> Option<(&'static str, String)> {
    let family = IpFamily::of(range.addr());
    let (shortest, longest) = family.pick((8, 30), (64, 126));
    if !(shortest..=longest).contains(&range.prefix_len()) || range != range.trunc() {
        return Some((
            "Unsupported",
            format!("Services need an {} range between /{shortest} and /{longest}", family.name()),
        ));
    }
    let special = SPECIAL_RANGES.into_iter().filter_map(|text| text.parse().ok());
    let taken = special.chain(view.settings().pod_cidr.ranges()).find(|other| overlaps(*other, range));
    let taken = taken.map(|other| format!("the reserved network {other}")).or_else(|| {
        view.scan(NODES, None)
            .find(|node| has_address_in(node, range))
            .map(|node| format!("an address of node {}", node.name()))
    });
    taken.map(|taken| ("Overlapping", format!("{range} overlaps {taken}: choose another range")))
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;
    use crate::network::ip_address::IpAddress;
    use crate::tests::TestCluster;

    fn put(cluster: &mut TestCluster, name: &str, range: &str) {
        cluster.put(json!({"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR",
            "metadata": {"name": name}, "spec": {"cidrs": [range]}}));
    }

    fn reason(cluster: &mut TestCluster, name: &str) -> Option<String> {
        cluster.run_by_events(&[Box::new(ServiceCidr), Box::new(IpAddress)]);
        cluster.get(SERVICE_CIDRS, "", name).map(|cidr| conditions::reason(&cidr, READY).to_owned())
    }

    #[test]
    fn only_a_free_ipv4_range_is_ready() {
        let mut cluster = TestCluster::new();
        for (name, range, expected) in [
            ("free", "10.50.0.0/24", "Ready"),
            ("pods", "10.42.7.0/24", "Overlapping"),
            ("six", "fd00::/112", "Unsupported"),
        ] {
            put(&mut cluster, name, range);
            assert_eq!(reason(&mut cluster, name).as_deref(), Some(expected));
        }
        cluster.put_node("n1");
        cluster.edit_unchecked(NODES, "", "n1", |node| {
            node.set(&["status", "addresses"], json!([{"address": "10.50.0.9"}]))
        });
        assert_eq!(reason(&mut cluster, "free").as_deref(), Some("Overlapping"));
    }

    #[test]
    fn a_range_stays_while_a_service_needs_it() {
        let mut cluster = TestCluster::new();
        put(&mut cluster, "small", "10.50.0.0/24");
        cluster.put(
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": "web"},
            "spec": {"clusterIP": "10.50.0.7"}}),
        );
        reason(&mut cluster, "small");
        cluster.delete(SERVICE_CIDRS, "", "small", None);
        assert_eq!(reason(&mut cluster, "small").as_deref(), Some("Terminating"));
        put(&mut cluster, "large", "10.50.0.0/16");
        assert_eq!(reason(&mut cluster, "small"), None);
        cluster.delete(SERVICE_CIDRS, "", "large", None);
        assert_eq!(reason(&mut cluster, "large").as_deref(), Some("Terminating"));
        cluster.delete(SERVICES, "default", "web", None);
        assert_eq!(reason(&mut cluster, "large"), None);
    }
}
