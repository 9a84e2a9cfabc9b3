//! What ServiceCIDRs and IPAddresses mean for the allocation of ClusterIPs.

use ipnet::IpNet;
use xebec_apimachinery::object::Object;
use xebec_model::well_known::{IP_ALLOCATOR, IP_MANAGED_BY};
use xebec_model::{condition, object, service_cidr};
use xebec_state::State;

use crate::ApiServerSettings;
use crate::store::lookup;

/// The configured range, and then those of the ServiceCIDRs that are ready. These are decoded only
/// when the iterator gets to them.
pub(super) fn usable(state: &State, settings: &ApiServerSettings) -> impl Iterator<Item = IpNet> {
    let further =
        lookup::list(state, "networking.k8s.io/servicecidrs", None).flat_map(|cidr| ready_ranges(&cidr));
    settings.service_cidr.ranges().chain(further)
}

fn ready_ranges(cidr: &Object) -> Vec<IpNet> {
    if cidr.is_terminating() || !condition::is_true(cidr, "Ready") {
        return Vec::new();
    }
    service_cidr::spec::CIDRS.get(cidr).filter_map(|text| text.parse().ok()).collect()
}

/// Whether someone has set an address aside with an IPAddress of their own.
pub(super) fn is_taken_by_user(state: &State, ip: &str) -> bool {
    lookup::find(state, "networking.k8s.io/ipaddresses", "", ip)
        .is_some_and(|address| object::metadata::LABELS.get(&address).text(IP_MANAGED_BY) != IP_ALLOCATOR)
}
