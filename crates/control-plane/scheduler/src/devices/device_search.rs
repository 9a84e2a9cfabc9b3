//! A depth-first search for devices that meet all requests of a pod's claims on one node.
//!
//! Selectors run once for each request and device, before the search. The search ends after a fixed
//! number of steps, so that no claim can stall the scheduler.

use std::rc::Rc;

use xebec_apimachinery::object::Object;
use xebec_model::DeviceConstraint;
use xebec_model::device_constraint::{DISTINCT_ATTRIBUTE, MATCH_ATTRIBUTE, REQUESTS};
use xebec_model::resource_claim::spec;
use xebec_model::well_known::MAX_DEVICES_PER_CLAIM;

use super::inventory::{DeviceInventory, NodeDevices};
use super::request_options::{RequestOption, request_options};
use super::resource_slice::PublishedDevice;
use crate::FilterFailure;

const MAX_STEPS: usize = 20_000;
/// Bounds the depth of the search.
const MAX_DEVICES_PER_POD: usize = 256;
const NO_FIT: &str = "cannot allocate all claims";

/// A device, and the request that it meets.
pub(super) struct DeviceChoice<'a> {
    claim_index: usize,
    pub(super) option: Rc<RequestOption<'a>>,
    pub(super) device: &'a PublishedDevice,
}

/// An option of a request, with the devices that it could take.
struct CandidateDevices<'a> {
    claim_index: usize,
    option: Rc<RequestOption<'a>>,
    count: usize,
    devices: Vec<&'a PublishedDevice>,
}

pub(super) struct DeviceSearch<'a> {
    inventory: &'a DeviceInventory,
    claims: &'a [&'a Object],
    chosen: Vec<DeviceChoice<'a>>,
    steps: usize,
    /// Why a device that matched was left out, if a user could not tell.
    obstacle: Option<String>,
}

impl<'a> DeviceSearch<'a> {
    /// The devices for each claim.
    pub(super) fn run(
        inventory: &'a DeviceInventory,
        claims: &'a [&'a Object],
        node: &NodeDevices<'a>,
    ) -> Result<Vec<Vec<DeviceChoice<'a>>>, FilterFailure> {
        let mut search = Self { inventory, claims, chosen: Vec::new(), steps: 0, obstacle: None };
        let mut requests = Vec::new();
        for (index, claim) in claims.iter().enumerate() {
            for options in request_options(inventory, claim).map_err(FilterFailure::DeviceClaim)? {
                let candidates =
                    options.into_iter().map(|option| search.find_candidates(index, option, node));
                // A selector that fails on one node is wrong. Placing the pod elsewhere would hide that.
                requests.push(candidates.collect::<Result<Vec<_>, _>>().map_err(FilterFailure::DeviceClaim)?);
            }
        }
        if !search.meet(&requests) {
            let gave_up =
                (search.steps > MAX_STEPS).then(|| "there are too many combinations to try".to_owned());
            let message =
                gave_up.or(search.obstacle).map_or(NO_FIT.to_owned(), |why| format!("{NO_FIT}: {why}"));
            return Err(FilterFailure::Devices(message));
        }
        let mut by_claim: Vec<Vec<_>> = claims.iter().map(|_| Vec::new()).collect();
        search.chosen.into_iter().for_each(|choice| by_claim[choice.claim_index].push(choice));
        Ok(by_claim)
    }

    fn find_candidates(
        &mut self,
        claim_index: usize,
        option: RequestOption<'a>,
        node: &NodeDevices<'a>,
    ) -> Result<CandidateDevices<'a>, String> {
        let mut selected = 0;
        let mut devices = Vec::new();
        for device in node.devices.iter().copied() {
            let is_available = option.has_admin_access() || !self.inventory.is_held(&device.id);
            if !is_available && option.count.is_some() {
                continue;
            }
            if !option.selects(device).map_err(|error| format!("request {}: {error}", option.name))? {
                continue;
            }
            selected += 1;
            if let Some(field) = device.unsupported_field {
                self.obstacle = Some(format!("devices with {field} are not supported"));
            } else if let Some(taint) = self.inventory.taints(device).find(|taint| !option.tolerates(taint)) {
                self.obstacle = Some(format!("a device has the untolerated taint {}", taint.key));
            } else if is_available {
                devices.push(device);
            }
        }
        if let Some((driver, _)) = node.incomplete_pool {
            self.obstacle = Some(format!("driver {driver} has not published all slices of a pool"));
            devices.retain(|_| option.count.is_some());
        }
        let count = option.count.unwrap_or(selected).max(1);
        Ok(CandidateDevices { claim_index, option: Rc::new(option), count, devices })
    }

    /// Meets the requests in order, each with its first option that leaves the rest possible.
    fn meet(&mut self, requests: &[Vec<CandidateDevices<'a>>]) -> bool {
        let Some((options, rest)) = requests.split_first() else { return true };
        options.iter().any(|candidates| self.pick(candidates, &candidates.devices, candidates.count, rest))
    }

    /// Picks `count` of `devices`, and then meets the remaining requests.
    fn pick(
        &mut self,
        candidates: &CandidateDevices<'a>,
        devices: &[&'a PublishedDevice],
        count: usize,
        rest: &[Vec<CandidateDevices<'a>>],
    ) -> bool {
        if count == 0 {
            return self.meet(rest);
        }
        let CandidateDevices { claim_index, option, .. } = candidates;
        for (position, device) in devices.iter().copied().enumerate() {
            self.steps += 1;
            if devices.len() - position < count || self.steps > MAX_STEPS {
                break;
            }
            let choice = DeviceChoice { claim_index: *claim_index, option: option.clone(), device };
            if self.fits(&choice) {
                self.chosen.push(choice);
                if self.pick(candidates, &devices[position + 1..], count - 1, rest) {
                    return true;
                }
                self.chosen.pop();
            }
        }
        false
    }

    fn fits(&self, choice: &DeviceChoice<'a>) -> bool {
        let siblings = || self.chosen.iter().filter(|other| other.claim_index == choice.claim_index);
        let may_share = |other: &DeviceChoice<'_>| {
            other.claim_index != choice.claim_index
                && (other.option.has_admin_access() || choice.option.has_admin_access())
        };
        let mut constraints = spec::devices::CONSTRAINTS.get(self.claims[choice.claim_index]);
        self.chosen.len() < MAX_DEVICES_PER_POD
            && siblings().count() < MAX_DEVICES_PER_CLAIM
            && self.chosen.iter().all(|other| other.device.id != choice.device.id || may_share(other))
            && constraints.all(|constraint| {
                let requests = REQUESTS.get(constraint);
                let bound = siblings().filter(|other| other.option.is_among(requests.clone()));
                !choice.option.is_among(requests.clone())
                    || satisfies(constraint, choice.device, bound.map(|other| other.device))
            })
    }
}

/// Whether a device has the attribute of a constraint, with the value of the others or with a distinct one.
fn satisfies<'a>(
    constraint: &DeviceConstraint,
    device: &PublishedDevice,
    mut others: impl Iterator<Item = &'a PublishedDevice>,
) -> bool {
    let (name, must_match) = match MATCH_ATTRIBUTE.find(constraint) {
        Some(name) => (name, true),
        None => (DISTINCT_ATTRIBUTE.get(constraint), false),
    };
    let own = device.attribute(name);
    own.is_some() && others.all(|other| (other.attribute(name) == own) == must_match)
}
