//! How many pods each controller has in each zone. Terminating pods do not count.

use std::collections::BTreeMap;

use crate::PodInfo;
use crate::node_info::NodeInfo;

/// By the uid of a controller, then by zone. Nodes without a zone form the zone `""`.
#[derive(Debug, Default)]
pub(crate) struct ZoneCounts(BTreeMap<String, BTreeMap<String, i128>>);

impl ZoneCounts {
    /// Counts a pod that has joined (1) or left (-1) a node.
    pub(super) fn adjust(&mut self, pod: &PodInfo, node: &NodeInfo, change: i128) {
        if pod.owner_uid.is_empty() || pod.is_terminating {
            return;
        }
        let zones = self.0.entry(pod.owner_uid.clone()).or_default();
        *zones.entry(node.zone.clone()).or_default() += change;
        debug_assert!(zones.values().all(|count| *count >= 0), "only a counted pod leaves a zone");
        zones.retain(|_, count| *count != 0);
        if zones.is_empty() {
            self.0.remove(&pod.owner_uid);
        }
    }

    /// The zones with pods of the same controller, and their numbers.
    pub(crate) fn siblings(&self, pod: &PodInfo) -> Option<&BTreeMap<String, i128>> {
        self.0.get(&pod.owner_uid)
    }
}
