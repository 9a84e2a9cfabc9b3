//! The resources of device plugins, and what each plugin offers now.
//!
//! The names are kept on disk. After a reboot, pods start before their plugin, and must know to wait for it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use tokio::sync::watch;
use xebec_files::write_durably;
use xebec_json::Value;

use super::DeviceError;
use super::plugin_client::PluginClient;

/// The latest list of a connected plugin.
pub(crate) struct DeviceOffer {
    pub(super) plugin: Arc<PluginClient>,
    pub(super) healthy: BTreeSet<String>,
    pub(super) total: usize,
}

/// By resource. `None` while its plugin is away.
pub(crate) type DeviceOffers = BTreeMap<String, Option<Arc<DeviceOffer>>>;

/// Clones share their content.
#[derive(Clone, Default)]
pub(crate) struct DeviceInventory {
    names_file: PathBuf,
    offers: watch::Sender<DeviceOffers>,
}

impl DeviceInventory {
    pub(super) fn open(names_file: PathBuf) -> Self {
        let names = std::fs::read_to_string(&names_file).unwrap_or_default();
        let offers = names.split_whitespace().map(|name| (name.to_owned(), None)).collect();
        Self { names_file, offers: watch::Sender::new(offers) }
    }

    pub(crate) fn changes(&self) -> watch::Receiver<DeviceOffers> {
        self.offers.subscribe()
    }

    /// Writes the counts into the lists of a Node's status.
    pub(crate) fn report(&self, capacity: &mut Value, allocatable: &mut Value) {
        for (resource, offer) in &*self.offers.borrow() {
            let (total, healthy) = offer.as_ref().map_or((0, 0), |offer| (offer.total, offer.healthy.len()));
            // The API stores 1000 as `1k`.
            let quantity = |count: usize| {
                xebec_apimachinery::quantity::Quantity::from_value(count as i64).to_string().into()
            };
            capacity[resource] = quantity(total);
            allocatable[resource] = quantity(healthy);
        }
    }

    pub(super) fn knows(&self, resource: &str) -> bool {
        self.offers.borrow().contains_key(resource)
    }

    pub(super) fn offer(&self, resource: &str) -> Result<Arc<DeviceOffer>, DeviceError> {
        self.offers.borrow().get(resource).cloned().flatten().ok_or(DeviceError::NotRegistered)
    }

    /// Records a resource before its first offer. Calls must not overlap.
    pub(super) fn add_resource(&self, resource: &str) -> Result<(), DeviceError> {
        if !self.knows(resource) {
            let names: Vec<String> =
                self.offers.borrow().keys().cloned().chain([format!("{resource}\n")]).collect();
            write_durably(&self.names_file, names.join("\n").as_bytes())
                .map_err(|error| DeviceError::Record(self.names_file.clone(), error))?;
            self.set_offer(resource, None);
        }
        Ok(())
    }

    /// Only other counts are a change: some plugins repeat their list every second.
    pub(super) fn set_offer(&self, resource: &str, offer: Option<Arc<DeviceOffer>>) {
        let counts = |offer: Option<Arc<DeviceOffer>>| offer.map(|it| (it.total, it.healthy.len()));
        self.offers.send_if_modified(|all| {
            counts(all.insert(resource.to_owned(), offer.clone()).flatten()) != counts(offer)
        });
    }
}
