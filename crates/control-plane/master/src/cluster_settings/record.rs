//! The cluster's settings as the store keeps them, and how a master's `[cluster]` changes them.
//!
//! The networks only ever gain a second IP family. Every other key has the value of the master that last started with it,
//! until that master starts without it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value};

use crate::config::ClusterConfig;

/// The keys that are fixed when the cluster is created.
const NETWORK_KEYS: [&str; 2] = ["pod_cidr", "service_cidr"];

/// The stored settings of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SettingsRecord {
    /// By their keys in `[cluster]`. Keys of a later release are kept and ignored.
    settings: BTreeMap<String, StoredSetting>,
    /// The masters that are older than this record and have not added their configuration yet. The
    /// cluster has been running on the networks in their configurations, so those replace the recorded ones.
    pending_masters: BTreeSet<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct StoredSetting {
    value: Value,
    /// The Raft id of the master that set the value. The networks belong to no master.
    owner: Option<u64>,
}

impl SettingsRecord {
    /// The first record of a cluster with these networks and masters.
    pub(super) fn new(networks: &ClusterConfig, pending_masters: BTreeSet<u64>) -> Self {
        let values = [networks.pod_cidr(), networks.service_cidr()];
        let values = values.map(|value| StoredSetting { value: value.into(), owner: None });
        Self { settings: NETWORK_KEYS.map(str::to_owned).into_iter().zip(values).collect(), pending_masters }
    }

    /// Makes the masters listen on all addresses, until one of them is configured otherwise.
    pub(super) fn listen_on_all_addresses(&mut self) {
        self.settings
            .insert("listen_on_all_addresses".to_owned(), StoredSetting { value: true.into(), owner: None });
    }

    /// The record after a master has started with this configuration.
    ///
    /// # Errors
    /// The configuration contradicts the cluster's networks.
    pub(super) fn merge(mut self, master: u64, configured: &ClusterConfig) -> Result<Self, String> {
        if !self.pending_masters.remove(&master) {
            configured.check_networks_match(&self.to_config()?)?;
        }
        self.settings.retain(|_, setting| setting.owner != Some(master));
        for (key, value) in to_fields(configured).into_iter().filter(|(_, value)| !value.is_null()) {
            let owner = (!NETWORK_KEYS.contains(&key.as_str())).then_some(master);
            let is_dual_stack = |value: &Value| value.as_str().is_some_and(|text| text.contains(','));
            if owner.is_none()
                && self.settings.get(key.as_str()).is_some_and(|stored| is_dual_stack(&stored.value))
            {
                continue;
            }
            self.settings.insert(key.into(), StoredSetting { value, owner });
        }
        Ok(self)
    }

    /// The settings to run with.
    pub(super) fn to_config(&self) -> Result<ClusterConfig, String> {
        let known_keys = to_fields(&ClusterConfig::default());
        let known = self.settings.iter().filter(|(key, _)| known_keys.keys().any(|known| known == *key));
        let fields = known.map(|(key, setting)| (key.clone(), setting.value.clone())).collect();
        xebec_json::from_value(&Value::Object(fields)).map_err(|error| unreadable_error(&error))
    }
}

pub(super) fn unreadable_error(error: &serde_json::Error) -> String {
    format!("the cluster's settings are from a newer Xebec ({error}): upgrade this master")
}

fn to_fields(config: &ClusterConfig) -> Map {
    Object::from_typed(config).as_map().clone()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PODS: &str = "pod_cidr = \"10.8.0.0/16\"";

    fn config(text: &str) -> ClusterConfig {
        xebec_files::config_text::parse(text, &[], &|_| None).expect("valid")
    }

    /// The settings after these starts, in a cluster that had masters 1 and 2 before it had a record.
    fn after(starts: &[(u64, &str)]) -> Result<ClusterConfig, String> {
        let first = SettingsRecord::new(&ClusterConfig::default(), [1, 2].into());
        starts
            .iter()
            .try_fold(first, |record, (master, text)| record.merge(*master, &config(text)))?
            .to_config()
    }

    #[test]
    fn setting_lasts_until_its_master_drops_it() {
        let timeout = |starts: &[_]| after(starts).expect("accepted").node_timeout_seconds;
        let seven = "node_timeout_seconds = 7";
        let nine = "node_timeout_seconds = 9";
        assert_eq!(timeout(&[(1, seven), (3, "external_ip_ranges = []")]), Some(7));
        assert_eq!(timeout(&[(1, seven), (1, "")]), None);
        assert_eq!(timeout(&[(1, seven), (2, nine), (1, "")]), Some(9));
    }

    #[test]
    fn networks_are_believed_once_from_masters_older_than_the_record() {
        assert_eq!(
            after(&[(2, ""), (1, PODS), (1, ""), (3, "")]).expect("accepted").pod_cidr(),
            "10.8.0.0/16"
        );
        let refusal = "cluster.pod_cidr = \"10.8.0.0/16\": this cluster uses 10.42.0.0/16, and its networks \
                       cannot change: remove the setting";
        assert_eq!(after(&[(3, PODS)]), Err(refusal.to_owned()));
        assert_eq!(after(&[(1, ""), (1, PODS)]), Err(refusal.to_owned()));
    }

    #[test]
    fn keys_of_a_later_release_are_kept_and_ignored() {
        let stored = r#"{"settings": {"later": {"value": 1, "owner": 2}}, "pendingMasters": []}"#;
        let record: SettingsRecord = serde_json::from_str(stored).expect("a record");
        assert_eq!(record.to_config(), Ok(ClusterConfig::default()));
        assert_eq!(record.clone().merge(1, &ClusterConfig::default()), Ok(record));
    }

    #[test]
    fn only_a_new_cluster_listens_on_all_addresses_by_itself() {
        assert_eq!(after(&[(1, "")]).expect("accepted").listen_on_all_addresses, None);
        let mut new = SettingsRecord::new(&ClusterConfig::default(), [].into());
        new.listen_on_all_addresses();
        for (text, expected) in [("", true), ("listen_on_all_addresses = false", false)] {
            let settings = new.clone().merge(1, &config(text)).and_then(|record| record.to_config());
            assert_eq!(settings.expect("accepted").listen_on_all_addresses, Some(expected));
        }
    }
}
