//! Writes the EndpointSlices of one owner.
//!
//! The name of a slice is derived from its owner, IP family, ports and index, so that an owner
//! never creates the same slice twice. Each slice has a label with its controller, and controllers
//! change only their own slices.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::json_size::{object_tree_bytes, tree_bytes};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::well_known::{HEADLESS_SERVICE, SERVICE_NAME};
use xebec_model::{AddressType, Endpoint, endpoint, endpoint_slice};
use xebec_service_routes::waking::SLEEPERS;

use super::{IpFamily, MANAGED_BY, PortGroup};
use crate::hash::{Fnv, suffix};
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;
use crate::resources::ENDPOINT_SLICES;
use crate::view::ClusterView;

/// The maximum number of endpoints per slice, which is Kubernetes' default. A change of one
/// endpoint sends the whole slice to every watcher.
const MAX_ENDPOINTS: usize = 100;
/// The limits for the slices of one owner: their number, and the memory of the labels and ports that each of
/// them repeats.
const MAX_SLICES: usize = 1000;
const MAX_REPEATED_BYTES: usize = 64 << 20;

/// Identifies an endpoint by its address and the uid of its pod.
type EndpointIdentity = (String, String);

/// The desired endpoints, by their IP family and their ports as text.
pub(crate) type SliceContents = BTreeMap<(IpFamily, String), PortGroup>;

/// The EndpointSlices of one owner.
pub(crate) struct SliceSet<'a> {
    /// The controller that manages the slices.
    pub(crate) manager: &'static str,
    /// The owner of the slices: a Service or an Endpoints object.
    pub(crate) owner: &'a Object,
    /// The name of the Service.
    pub(crate) service: &'a str,
    pub(crate) headless: bool,
    /// The workloads behind the Service that may sleep.
    pub(crate) sleepers: &'a [Object],
}

impl SliceSet<'_> {
    /// Creates and updates slices, then deletes those that are no longer needed.
    pub(crate) fn write(&self, view: &dyn ClusterView, contents: SliceContents, plan: &mut Plan) {
        // Selected by label, as clients do. This includes slices of a deleted Service with the same
        // name.
        let labeled = view.slices_for_service(self.owner.namespace(), self.service).into_iter();
        let managed = labeled.filter(|slice| metadata::LABELS.get(slice).text(MANAGED_BY) == self.manager);
        let mut stored: BTreeMap<String, Object> =
            managed.map(|slice| (slice.name().to_owned(), slice)).collect();
        let metadata_bytes = object_tree_bytes(&self.slice_metadata(None, ""));
        let mut count = 0;
        let mut repeated_bytes = 0;
        'groups: for ((family, ports_key), PortGroup { ports, endpoints }) in contents {
            let name = |index: usize| self.name(family, &ports_key, index);
            let members = |index: usize| Some((index, identities(stored.get(&name(index))?)));
            let members = (0..=stored.len()).filter_map(members).collect();
            // In reverse order, so that an endpoint which moves to another slice is added there
            // before it is removed from the old one.
            for (index, endpoints) in assign_to_slices(endpoints, &members).into_iter().rev() {
                if plan.is_cut_off() {
                    return;
                }
                if count >= MAX_SLICES || repeated_bytes >= MAX_REPEATED_BYTES {
                    self.warn_of_omissions(view, plan);
                    break 'groups;
                }
                count += 1;
                repeated_bytes += metadata_bytes + tree_bytes(&ports);
                let name = name(index);
                let old = stored.remove(&name);
                let mut new = self.slice_metadata(old.as_ref(), &name);
                endpoint_slice::ADDRESS_TYPE.set(&mut new, family.pick(AddressType::IPv4, AddressType::IPv6));
                endpoint_slice::PORTS.set(&mut new, ports.clone());
                endpoint_slice::ENDPOINTS.set(&mut new, endpoints);
                match old {
                    Some(old) if !old.is_terminating() => plan.update(&old, new),
                    Some(_) => {}
                    None => plan.create(new),
                }
            }
        }
        stored.values().for_each(|stale| plan.delete(ENDPOINT_SLICES, stale));
    }

    pub(crate) fn warn_of_omissions(&self, view: &dyn ClusterView, plan: &mut Plan) {
        let message = "some endpoints are left out, because the EndpointSlices would be too many or too large: \
                       use fewer ports and labels, and the same port numbers for all endpoints";
        plan.warn_once(view, self.manager, self.owner, "TooManyEndpointSlices", message.to_owned());
    }

    fn name(&self, family: IpFamily, ports: &str, index: usize) -> String {
        let mut hash = Fnv::default();
        for part in [self.owner.uid(), family.name(), ports, &index.to_string()] {
            hash.write(part.as_bytes());
            hash.write(&[0]);
        }
        let stem: String = self.service.chars().take(57).collect();
        format!("{stem}-{}", suffix(hash.finish(), 5))
    }

    /// The slice without its address type, ports and endpoints.
    fn slice_metadata(&self, old: Option<&Object>, name: &str) -> Object {
        let mut slice = old.cloned().unwrap_or_default();
        set_dependent_metadata(&mut slice, "discovery.k8s.io/v1", "EndpointSlice", name, self.owner);
        // Replaces all labels with those of the owner, which also removes outdated ones.
        metadata::LABELS.copy(self.owner, &mut slice);
        if self.headless {
            metadata::LABELS.insert(&mut slice, HEADLESS_SERVICE, "");
        } else {
            // Proxies would ignore the slice.
            metadata::LABELS.remove_key(&mut slice, HEADLESS_SERVICE);
        }
        metadata::LABELS.insert(&mut slice, SERVICE_NAME, self.service);
        metadata::LABELS.insert(&mut slice, MANAGED_BY, self.manager);
        if self.sleepers.is_empty() {
            metadata::ANNOTATIONS.remove_key(&mut slice, SLEEPERS);
        } else {
            let names = Vec::from_iter(self.sleepers.iter().map(|it| [it.kind(), it.name()].join("/")));
            metadata::ANNOTATIONS.insert(&mut slice, SLEEPERS, names.join(","));
        }
        slice
    }
}

fn identity(endpoint: &Endpoint) -> EndpointIdentity {
    let address = endpoint::ADDRESSES.get(endpoint).next().unwrap_or_default();
    (address.to_owned(), endpoint::target_ref::UID.get(endpoint).to_owned())
}

fn identities(slice: &Object) -> BTreeSet<EndpointIdentity> {
    endpoint_slice::ENDPOINTS.get(slice).map(identity).collect()
}

/// Distributes endpoints over slices and returns them by slice index. An endpoint stays in its
/// slice, so that a change touches as few slices as possible. If this results in more than twice
/// the necessary slices, all endpoints are redistributed. Without endpoints there is one empty
/// slice.
fn assign_to_slices(
    endpoints: Vec<Endpoint>,
    members: &BTreeMap<usize, BTreeSet<EndpointIdentity>>,
) -> BTreeMap<usize, Vec<Endpoint>> {
    let mut unassigned: Vec<(EndpointIdentity, Endpoint)> =
        endpoints.into_iter().map(|endpoint| (identity(&endpoint), endpoint)).collect();
    let needed = unassigned.len().div_ceil(MAX_ENDPOINTS);
    let mut slices: BTreeMap<usize, Vec<(EndpointIdentity, Endpoint)>> = BTreeMap::new();
    for (index, members) in members {
        let (mut kept, others): (Vec<_>, Vec<_>) =
            unassigned.into_iter().partition(|(identity, _)| members.contains(identity));
        let overflow = kept.split_off(kept.len().min(MAX_ENDPOINTS));
        unassigned = others.into_iter().chain(overflow).collect();
        if !kept.is_empty() {
            slices.insert(*index, kept);
        }
    }
    if slices.len() > 2 * needed {
        unassigned.extend(std::mem::take(&mut slices).into_values().flatten());
    }
    unassigned.sort_by(|(a, _), (b, _)| a.cmp(b));
    let mut unassigned = unassigned.into_iter();
    for slice in slices.values_mut() {
        slice.extend(unassigned.by_ref().take(MAX_ENDPOINTS - slice.len()));
    }
    let mut index = 0;
    while !unassigned.as_slice().is_empty() || slices.is_empty() {
        slices.entry(index).or_insert_with(|| unassigned.by_ref().take(MAX_ENDPOINTS).collect());
        index += 1;
    }
    slices.into_iter().map(|(index, slice)| (index, sort_endpoints(slice))).collect()
}

fn sort_endpoints(mut endpoints: Vec<(EndpointIdentity, Endpoint)>) -> Vec<Endpoint> {
    endpoints.sort_by(|(a, _), (b, _)| a.cmp(b));
    endpoints.into_iter().map(|(_, endpoint)| endpoint).collect()
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    fn endpoints(numbers: impl IntoIterator<Item = usize>) -> Vec<Endpoint> {
        let endpoint =
            |number: usize| json!({"addresses": [format!("10.42.{}.{}", number / 100, number % 100)]}).into();
        numbers.into_iter().map(endpoint).collect()
    }

    fn members(slices: &BTreeMap<usize, Vec<Endpoint>>) -> BTreeMap<usize, BTreeSet<EndpointIdentity>> {
        slices.iter().map(|(index, slice)| (*index, slice.iter().map(identity).collect())).collect()
    }

    /// Returns the indices of changed slices and the new sizes of all slices.
    fn reassign(
        slices: &mut BTreeMap<usize, Vec<Endpoint>>,
        desired: Vec<Endpoint>,
    ) -> (Vec<usize>, Vec<usize>) {
        let count = desired.len();
        let new = assign_to_slices(desired, &members(slices));
        assert_eq!(new.values().map(Vec::len).sum::<usize>(), count);
        let indices: BTreeSet<usize> = new.keys().chain(slices.keys()).copied().collect();
        let changed = indices.into_iter().filter(|index| new.get(index) != slices.get(index)).collect();
        *slices = new;
        (changed, slices.values().map(Vec::len).collect())
    }

    #[test]
    fn endpoint_change_updates_one_slice() {
        let mut slices = BTreeMap::new();
        assert_eq!(reassign(&mut slices, Vec::new()), (vec![0], vec![0]), "one empty slice remains");
        assert_eq!(reassign(&mut slices, endpoints(0..250)), (vec![0, 1, 2], vec![100, 100, 50]));
        assert_eq!(reassign(&mut slices, endpoints(1..250)), (vec![0], vec![99, 100, 50]));
        assert_eq!(reassign(&mut slices, endpoints(1..251)), (vec![0], vec![100, 100, 50]));
        assert_eq!(reassign(&mut slices, endpoints(1..251)), (Vec::new(), vec![100, 100, 50]));
        assert_eq!(reassign(&mut slices, endpoints(101..251)), (vec![0, 1], vec![1, 99, 50]));
        let few = (101..111).chain([200, 250]);
        assert_eq!(
            reassign(&mut slices, endpoints(few)),
            (vec![0, 1, 2], vec![12]),
            "three slices are too many"
        );
        assert_eq!(reassign(&mut slices, Vec::new()), (vec![0], vec![0]));
    }
}
