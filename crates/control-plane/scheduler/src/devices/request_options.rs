//! The requests of a claim. Each has one way to be met, or with `firstAvailable` several.

use xebec_apimachinery::object::Object;
use xebec_model::exact_device_request::{
    ADMIN_ACCESS, ALLOCATION_MODE, CAPACITY, COUNT, DERIVED_ATTRIBUTES, DEVICE_CLASS_NAME, SELECTORS,
    TOLERATIONS, capacity,
};
use xebec_model::field::{Items, Text};
use xebec_model::resource_claim::spec;
use xebec_model::taint::{Taint, Toleration};
use xebec_model::{
    AllocationMode, DeviceRequest, ExactDeviceRequest, device_request, device_sub_request, device_toleration,
};

use super::device_selector::DeviceSelector;
use super::inventory::{DeviceClass, DeviceInventory};
use super::resource_slice::PublishedDevice;
use crate::filter::blocks_scheduling;

/// One way to meet a request.
pub(super) struct RequestOption<'a> {
    /// `REQUEST` or `REQUEST/SUBREQUEST`.
    pub(super) name: String,
    pub(super) spec: &'a ExactDeviceRequest,
    pub(super) class: &'a DeviceClass,
    /// `None` for all matching devices.
    pub(super) count: Option<usize>,
    selector: DeviceSelector,
}

/// The options of each request of a claim, the preferred one first.
pub(super) fn request_options<'a>(
    inventory: &'a DeviceInventory,
    claim: &'a Object,
) -> Result<Vec<Vec<RequestOption<'a>>>, String> {
    let options = |request: &'a DeviceRequest| {
        let name = device_request::NAME.get(request);
        let exact = device_request::EXACTLY.find(request).map(|spec| (name.to_owned(), spec));
        let ranked = device_request::FIRST_AVAILABLE.get(request).map(|subrequest| {
            // Apart from its name, a subrequest has only fields of an exact request.
            let spec = ExactDeviceRequest::from_json(subrequest.json());
            (format!("{name}/{}", device_sub_request::NAME.get(subrequest)), spec)
        });
        let parse = |(name, spec): (String, &'a ExactDeviceRequest)| {
            let context = format!("claim {}, request {name}", claim.name());
            RequestOption::new(inventory, name, spec).map_err(|error| format!("{context}: {error}"))
        };
        exact.into_iter().chain(ranked).map(parse).collect()
    };
    spec::devices::REQUESTS.get(claim).map(options).collect()
}

impl<'a> RequestOption<'a> {
    fn new(
        inventory: &'a DeviceInventory,
        name: String,
        spec: &'a ExactDeviceRequest,
    ) -> Result<Self, String> {
        let unsupported = [
            (CAPACITY.name(), capacity::REQUESTS.is_set(spec)),
            (DERIVED_ATTRIBUTES.name(), !DERIVED_ATTRIBUTES.get(spec).is_empty()),
        ];
        if let Some((field, _)) = unsupported.iter().find(|(_, is_used)| *is_used) {
            return Err(format!("{field} is not supported"));
        }
        let class_name = DEVICE_CLASS_NAME.get(spec);
        let class =
            inventory.class(class_name).ok_or_else(|| format!("device class {class_name} does not exist"))?;
        let count = COUNT.find(spec).and_then(|count| usize::try_from(count).ok()).unwrap_or(1);
        let count = (!ALLOCATION_MODE.is(spec, AllocationMode::All)).then_some(count);
        Ok(Self { name, spec, class, count, selector: DeviceSelector::parse(SELECTORS.get(spec))? })
    }

    /// Such a request shares devices with other claims.
    pub(super) fn has_admin_access(&self) -> bool {
        ADMIN_ACCESS.get(self.spec)
    }

    pub(super) fn selects(&self, device: &PublishedDevice) -> Result<bool, String> {
        let of_class = self.class.selector.as_ref().map_err(Clone::clone)?;
        Ok(of_class.matches(&device.properties)? && self.selector.matches(&device.properties)?)
    }

    pub(super) fn tolerates(&self, taint: &Taint) -> bool {
        let matches = |toleration| {
            let fields = [
                device_toleration::KEY,
                device_toleration::OPERATOR,
                device_toleration::VALUE,
                device_toleration::EFFECT,
            ];
            let [key, operator, value, effect] = fields.map(|field| field.get(toleration).to_owned());
            Toleration { key, operator, value, effect, seconds: None }.tolerates(taint)
        };
        !blocks_scheduling(taint) || TOLERATIONS.get(self.spec).any(matches)
    }

    /// Whether the `requests` of a constraint or a configuration name this option. An empty list names all.
    pub(super) fn is_among(&self, mut requests: Items<'_, Text>) -> bool {
        let request = self.name.split('/').next().unwrap_or_default();
        requests.is_empty() || requests.any(|name| name == self.name || name == request)
    }
}
