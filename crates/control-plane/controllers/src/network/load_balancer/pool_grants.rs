//! Gives load balancers addresses of the pool. A Service keeps what it has until it asks for something else, whatever becomes of
//! the pool.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_model::service::spec;
use xebec_service_routes::load_balancer::{declared_ports, granted_ports, pool_addresses};

use super::address_pool::AddressPool;
use super::has_local_policy;
use crate::network::edge_nodes::describe_service;
use crate::network::endpoint_slice::ip_families;

/// The annotations by which manifests ask other load balancers for addresses, separated by commas.
const ADDRESS_ANNOTATIONS: [&str; 4] = [
    "metallb.io/loadBalancerIPs",
    "metallb.universe.tf/loadBalancerIPs",
    "kube-vip.io/loadbalancerIPs",
    "lbipam.cilium.io/ips",
];
/// Those that choose among several pools.
const POOL_ANNOTATIONS: [&str; 2] = ["metallb.io/address-pool", "metallb.universe.tf/address-pool"];

/// Why a Service gets no address.
#[derive(Debug, thiserror::Error)]
pub(super) enum PoolRefusal {
    #[error("every address of the pool is in use: enlarge cluster.load_balancer_pool")]
    Exhausted,
    #[error("{0} cannot be shared with {1}: choose another spec.loadBalancerIP")]
    Taken(IpAddr, String),
}

pub(super) struct PoolGrants<'a> {
    pool: AddressPool,
    holders: BTreeMap<IpAddr, Vec<&'a Object>>,
    requested: BTreeSet<IpAddr>,
}

impl<'a> PoolGrants<'a> {
    /// `balanced` are those of the `services` that this controller serves. Only they can reserve an address.
    pub(super) fn new(pool: AddressPool, services: &'a [Object], balanced: &[&Object]) -> Self {
        let mut holders = BTreeMap::<_, Vec<_>>::new();
        for service in services {
            let external = spec::EXTERNAL_IPS.get(service).filter_map(|text| text.parse().ok());
            for address in pool_addresses(service).into_iter().chain(external) {
                holders.entry(address).or_default().push(service);
            }
        }
        let requested = balanced.iter().flat_map(|service| {
            requested_address(service)
                .into_iter()
                .chain(annotated_addresses(service))
                .filter(|address| ip_families(service).contains(&IpFamily::of(*address)))
        });
        Self { pool, holders, requested: requested.collect() }
    }

    /// Returns no address for a Service that the nodes' own addresses serve. Call this for the oldest Service first.
    pub(super) fn grant(&mut self, service: &'a Object) -> Result<Vec<IpAddr>, PoolRefusal> {
        let held = pool_addresses(service);
        let requested = requested_address(service);
        let is_of_pool =
            |address: IpAddr| held.contains(&address) || self.pool.addresses().any(|it| it == address);
        let annotated = Vec::from_iter(annotated_addresses(service).filter(|address| is_of_pool(*address)));
        if !requested.map_or(!annotated.is_empty() || granted_ports(service).is_empty(), is_of_pool) {
            return Ok(Vec::new());
        }
        let mut granted = Vec::new();
        for family in ip_families(service) {
            granted.extend(
                match requested
                    .iter()
                    .chain(&annotated)
                    .chain(&held)
                    .copied()
                    .find(|address| family.has(*address))
                {
                    Some(address) => Some(self.check_sharing(address, service)?),
                    // A second family that is exhausted must not cost the first.
                    None => self
                        .free_address(family)
                        .or_else(|refusal| if granted.is_empty() { Err(refusal) } else { Ok(None) })?,
                },
            );
        }
        granted.iter().for_each(|address| self.holders.entry(*address).or_default().push(service));
        Ok(granted)
    }

    /// `None` if the pool lacks the family.
    fn free_address(&self, family: IpFamily) -> Result<Option<IpAddr>, PoolRefusal> {
        let mut addresses = self.pool.addresses().filter(|address| family.has(*address)).peekable();
        if addresses.peek().is_none() {
            return Ok(None);
        }

        addresses
            .find(|address| !self.holders.contains_key(address) && !self.requested.contains(address))
            .map(Some)
            .ok_or(PoolRefusal::Exhausted)
    }

    /// Services of one namespace share an address if their ports differ, and the same nodes can serve them.
    fn check_sharing(&self, address: IpAddr, service: &Object) -> Result<IpAddr, PoolRefusal> {
        let conflicts = |other: &&&Object| {
            other.namespace() != service.namespace()
                || !have_same_nodes(other, service)
                || declared_ports(other)
                    .any(|(taken, _)| declared_ports(service).any(|(port, _)| port == taken))
        };
        let mut others =
            self.holders.get(&address).into_iter().flatten().filter(|other| other.uid() != service.uid());
        others
            .find(conflicts)
            .map_or(Ok(address), |other| Err(PoolRefusal::Taken(address, describe_service(other))))
    }
}

pub(super) fn requested_address(service: &Object) -> Option<IpAddr> {
    spec::LOAD_BALANCER_IP.get(service).parse().ok()
}

fn have_same_nodes(one: &Object, other: &Object) -> bool {
    let selector = spec::SELECTOR.untyped();
    match [one, other].map(has_local_policy) {
        [false, false] => true,
        [true, true] => spec::SELECTOR.is_set(one) && selector.get(one) == selector.get(other),
        _ => false,
    }
}

fn annotated_addresses(service: &Object) -> impl Iterator<Item = IpAddr> {
    let list = ADDRESS_ANNOTATIONS.iter().find_map(|key| service.annotation(key)).unwrap_or_default();
    list.split(',').take(IpFamily::BOTH.len()).flat_map(|text| text.trim().parse())
}

/// Says which annotation asks for something else than the `granted` addresses.
pub(super) fn describe_unmet_annotation(service: &Object, granted: &[IpAddr]) -> Option<String> {
    let is_met =
        |list: &str| list.split(',').all(|text| text.trim().parse().is_ok_and(|it| granted.contains(&it)));
    if let Some(key) =
        ADDRESS_ANNOTATIONS.iter().find(|key| service.annotation(key).is_some_and(|it| !is_met(it)))
    {
        return Some(format!(
            "the annotation {key} has no effect: name addresses of cluster.load_balancer_pool in it"
        ));
    }
    let key = POOL_ANNOTATIONS.iter().find(|key| service.annotation(key).is_some())?;
    Some(format!(
        "the annotation {key} has no effect, because there is one pool: set spec.loadBalancerIP instead"
    ))
}
