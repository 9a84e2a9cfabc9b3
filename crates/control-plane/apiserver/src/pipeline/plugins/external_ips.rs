//! Validates `externalIPs` of Services; replaces the admission plugin DenyServiceExternalIPs.
//!
//! A new address must be in the ranges of the masters' configuration, if there are any, and must
//! not be an address of a pod or a Service. Addresses that the Service already has may stay.

use std::collections::HashSet;
use std::net::IpAddr;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::service;

use crate::ApiServerSettings;
use crate::pipeline::{AdmissionContext, forbidden};

/// Refuses a Service with a new external address that is not allowed.
pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    if row.storage_name() != "services" {
        return Ok(());
    }
    let stored: HashSet<IpAddr> = old.into_iter().flat_map(addresses).collect();
    let added = addresses(new).filter(|address| !stored.contains(address));
    match added.filter_map(|address| refusal(admission.settings, address)).next() {
        Some(detail) => Err(forbidden(row, new.name(), &detail)),
        None => Ok(()),
    }
}

/// The valid addresses. Validation has already rejected the others.
fn addresses(service: &Object) -> impl Iterator<Item = IpAddr> {
    service::spec::EXTERNAL_IPS.get(service).filter_map(|address| address.parse().ok())
}

fn refusal(settings: &ApiServerSettings, address: IpAddr) -> Option<String> {
    if settings.pod_cidr.contains(address) || settings.service_cidr.contains(address) {
        return Some(format!("spec.externalIPs: {address} is in the cluster's pod or Service range"));
    }
    if settings.shared_addresses.contains(&address) {
        let owner = "cluster.virtual_ip or cluster.load_balancer_pool";
        return Some(format!("spec.externalIPs: {address} belongs to {owner}: use type LoadBalancer"));
    }
    let allowed = settings.external_ip_ranges.as_ref()?;
    if allowed.is_empty() {
        return Some("Use of external IPs is denied by admission control".to_owned());
    }
    let ranges: Vec<String> = allowed.iter().map(ToString::to_string).collect();
    let is_allowed = allowed.iter().any(|range| range.contains(address));
    (!is_allowed)
        .then(|| format!("spec.externalIPs: {address} is not in an allowed range: {}", ranges.join(", ")))
}
