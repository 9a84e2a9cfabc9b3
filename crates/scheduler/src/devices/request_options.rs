//! The requests of a claim. Each has one way to be met, or with `firstAvailable` several.

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_model::taint::{Taint, Toleration};

use super::device_selector::DeviceSelector;
use super::inventory::{DeviceClass, DeviceInventory};
use super::resource_slice::PublishedDevice;
use super::{items, text};

/// One way to meet a request.
pub(super) struct RequestOption<'a> {
    /// `REQUEST` or `REQUEST/SUBREQUEST`.
    pub(super) name: String,
    pub(super) spec: &'a Value,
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
    let options = |request: &'a Value| {
        let name = text(&request["name"]);
        let exact = request.get("exactly").map(|spec| (name.to_owned(), spec));
        let ranked = items(&request["firstAvailable"])
            .iter()
            .map(|spec| (format!("{name}/{}", text(&spec["name"])), spec));
        let parse = |(name, spec): (String, &'a Value)| {
            let context = format!("claim {}, request {name}", claim.name());
            RequestOption::new(inventory, name, spec).map_err(|error| format!("{context}: {error}"))
        };
        exact.into_iter().chain(ranked).map(parse).collect()
    };
    list(claim, &["spec", "devices", "requests"]).map(options).collect()
}

impl<'a> RequestOption<'a> {
    fn new(inventory: &'a DeviceInventory, name: String, spec: &'a Value) -> Result<Self, String> {
        let unsupported = [
            ("adminAccess", spec["adminAccess"] == true),
            ("capacity", spec["capacity"]["requests"].is_object()),
            ("derivedAttributes", !items(&spec["derivedAttributes"]).is_empty()),
        ];
        if let Some((field, _)) = unsupported.iter().find(|(_, is_used)| *is_used) {
            return Err(format!("{field} is not supported"));
        }
        let class_name = text(&spec["deviceClassName"]);
        let class =
            inventory.class(class_name).ok_or_else(|| format!("device class {class_name} does not exist"))?;
        let count = spec["count"].as_u64().map_or(1, |count| usize::try_from(count).unwrap_or(usize::MAX));
        let count = (spec["allocationMode"] != "All").then_some(count);
        Ok(Self { name, spec, class, count, selector: DeviceSelector::parse(&spec["selectors"])? })
    }

    pub(super) fn selects(&self, device: &PublishedDevice) -> Result<bool, String> {
        let of_class = self.class.selector.as_ref().map_err(Clone::clone)?;
        Ok(of_class.matches(&device.properties)? && self.selector.matches(&device.properties)?)
    }

    pub(super) fn tolerates(&self, taint: &Taint) -> bool {
        let matches = |toleration: &Value| {
            let [key, operator, value, effect] =
                ["key", "operator", "value", "effect"].map(|it| text(&toleration[it]).to_owned());
            Toleration { key, operator, value, effect, seconds: None }.tolerates(taint)
        };
        !matches!(taint.effect.as_str(), "NoSchedule" | "NoExecute")
            || items(&self.spec["tolerations"]).iter().any(matches)
    }

    /// Whether a constraint or a configuration applies: its `requests` are empty or name this option.
    pub(super) fn is_named_by(&self, rule: &Value) -> bool {
        let request = self.name.split('/').next().unwrap_or_default();
        let names = items(&rule["requests"]);
        names.is_empty() || names.iter().any(|name| *name == self.name || name == request)
    }
}
