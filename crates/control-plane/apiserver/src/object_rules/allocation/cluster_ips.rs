//! Gives a Service a ClusterIP of each of its IP families.

use std::net::IpAddr;

use ipnet::IpNet;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::ip::{IpFamily, address_at, to_bits};
use xebec_apimachinery::object::Object;
use xebec_model::ServiceType;
use xebec_model::service::is_headless;
use xebec_model::service::spec;

use super::{AllocationPlanner, address_key, ip_families, service_ranges};

/// Addresses that are reserved for these Services: offset in the range, namespace and name.
const RESERVED: &[(u32, &str, &str)] = &[(1, "default", "kubernetes"), (10, "kube-system", "kube-dns")];

impl AllocationPlanner<'_> {
    pub(super) fn cluster_ips(&self, new: &mut Object, old: Option<&Object>) -> Result<(), FieldError> {
        if spec::TYPE.is(new, ServiceType::ExternalName) {
            spec::CLUSTER_IP.remove(new);
            spec::CLUSTER_IPS.remove(new);
            spec::IP_FAMILIES.remove(new);
            spec::IP_FAMILY_POLICY.remove(new);
            return Ok(());
        }
        let old = old.filter(|old| !spec::CLUSTER_IP.get(old).is_empty());
        // Earlier releases stored families that the cluster does not have.
        if old.is_some_and(|old| ip_families::is_unchanged(new, old)) {
            return Ok(());
        }
        let families = ip_families::choose(new, old, self.settings.service_cidr)?;
        if is_headless(new) {
            spec::CLUSTER_IPS.set(new, ["None"]);
            return Ok(());
        }
        let allocate = |(index, family): (usize, IpFamily)| {
            let kept = old.and_then(|old| spec::CLUSTER_IPS.get(old).nth(index));
            let address = match spec::CLUSTER_IPS.get(new).nth(index).or(kept) {
                Some(requested) if kept.is_some_and(|kept| kept != requested) => {
                    Err(format!("Invalid value: {requested:?}: may not change once set"))
                }
                Some(requested) => self
                    .check_requested_ip(requested, family, new)
                    .map_err(|why| format!("Invalid value: {requested:?}: {why}")),
                None => {
                    self.free_ip(family).ok_or_else(|| "the service range has no free address".to_owned())
                }
            };
            let field = if index == 0 {
                spec::CLUSTER_IP.to_string()
            } else {
                format!("{}[{index}]", spec::CLUSTER_IPS)
            };
            address.map(|address| address.to_string()).map_err(|detail| FieldError::invalid(field, detail))
        };
        let addresses: Vec<String> =
            families.into_iter().enumerate().map(allocate).collect::<Result<_, _>>()?;
        spec::CLUSTER_IP.set(new, &addresses[0]);
        spec::CLUSTER_IPS.set(new, addresses);
        Ok(())
    }

    /// The first free address after a random offset, in the first range that has one.
    fn free_ip(&self, family: IpFamily) -> Option<IpAddr> {
        service_ranges::usable(self.state, self.settings).filter(|range| family.has(range.addr())).find_map(
            |range| {
                let count =
                    u64::from(u32::try_from(to_bits(range.hostmask())).unwrap_or(u32::MAX).saturating_sub(1));
                let offsets = (0..count).map(|step| 1 + (self.seed % count + step) % count);
                offsets
                    .map(|offset| address_at(range, offset as u32))
                    .find(|ip| self.reserved_for(*ip).is_none() && self.is_free_ip(*ip))
            },
        )
    }

    fn is_free_ip(&self, ip: IpAddr) -> bool {
        self.is_free(&address_key(ip)) && !service_ranges::is_taken_by_user(self.state, &ip.to_string())
    }

    /// The namespace and name of the Service that an address is reserved for.
    fn reserved_for(&self, ip: IpAddr) -> Option<(&'static str, &'static str)> {
        let range = self.settings.service_cidr.primary();
        RESERVED
            .iter()
            .find(|(offset, ..)| address_at(range, *offset) == ip)
            .map(|(_, namespace, name)| (*namespace, *name))
    }

    fn check_requested_ip(
        &self,
        requested: &str,
        family: IpFamily,
        service: &Object,
    ) -> Result<IpAddr, String> {
        let ip = family
            .parse_address(requested)
            .ok_or_else(|| format!("expected an {} value as indicated by `ipFamilies`", family.name()))?;
        if self.allocated.contains(&address_key(ip)) {
            return Ok(ip);
        }
        let has_host = |range: IpNet| range.network() < ip && ip < range.broadcast();
        if !service_ranges::usable(self.state, self.settings).any(has_host) {
            let valid = self.settings.service_cidr;
            return Err(format!(
                "failed to allocate IP {ip}: the provided IP is not in the valid range {valid}"
            ));
        }
        if let Some((namespace, name)) = self.reserved_for(ip)
            && (service.namespace(), service.name()) != (namespace, name)
        {
            return Err(format!("reserved for the Service {namespace}/{name}"));
        }
        if !self.is_free_ip(ip) {
            return Err(format!("failed to allocate IP {ip}: provided IP is already allocated"));
        }
        Ok(ip)
    }
}
