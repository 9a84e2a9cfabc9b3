//! What the leader prepares for the ingress: the ports of Gateways, copies of CAs and password hashes, the owners
//! of hosts, and ACME challenges.

use std::collections::BTreeMap;
use std::sync::Arc;

use xebec_client::{Cache, CacheGroup, CacheSelection, Client};
use xebec_ingress_routes::IngressTable;
use xebec_ingress_routes::access::CredentialCopies;
use xebec_ingress_routes::acme::CHALLENGES;
use xebec_ingress_routes::gateway::{BUNDLE_KEY, PORTS_CONFIG_MAP, PORTS_KEY, PodPorts};
use xebec_model::built_in_ingress::{INPUT_LABEL, INPUT_NAMESPACE};
use xebec_model::{ResourceName, config_map, secret};

pub(crate) type ConfigMapData = BTreeMap<String, Arc<str>>;

#[derive(Clone)]
pub(crate) struct LeaderInputs {
    config_maps: Arc<Cache<ConfigMapData>>,
    credentials: Arc<Cache<CredentialCopies>>,
}

impl LeaderInputs {
    pub(crate) fn start(group: &CacheGroup, client: &Client) -> Self {
        let read_data =
            |object| config_map::DATA.get(&object).map(|(key, text)| (key.to_owned(), text.into())).collect();
        Self {
            config_maps: group.start_unowned(client, selection(config_map::KIND), read_data),
            credentials: group.start_unowned(client, selection(secret::KIND), CredentialCopies::from_secret),
        }
    }

    /// Waits for the first lists, also while a master refuses them; the caches log why. Without the owners of hosts,
    /// the ingress could serve a host for the wrong namespace.
    pub(crate) async fn synced(&self) {
        self.config_maps.synced().await;
        self.credentials.synced().await;
    }

    /// The ConfigMaps with the ports of Gateways, and with the copies of their CAs.
    pub(crate) fn for_gateways(&self) -> Vec<Arc<ConfigMapData>> {
        let mut all = self.config_maps.list();
        all.retain(|data| data.contains_key(PORTS_KEY) || data.contains_key(BUNDLE_KEY));
        all
    }

    /// `None` while the leader serves no Gateway.
    pub(crate) fn pod_ports(&self) -> Option<PodPorts> {
        serde_json::from_str(&self.text(PORTS_CONFIG_MAP, PORTS_KEY)?).ok()
    }

    pub(crate) fn text(&self, config_map: &str, key: &str) -> Option<Arc<str>> {
        self.config_maps.get(INPUT_NAMESPACE, config_map)?.get(key).cloned()
    }

    pub(crate) fn add_to(&self, table: &mut IngressTable) {
        table.credentials.extend(self.credentials.list().into_iter().map(|it| (it.namespace.clone(), it)));
        let challenges = self.text(CHALLENGES, CHALLENGES);
        table.acme_challenges =
            challenges.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default();
    }
}

fn selection(resource: impl Into<ResourceName>) -> CacheSelection {
    let namespace = INPUT_NAMESPACE.to_owned();
    let label_selector = INPUT_LABEL.to_owned();
    CacheSelection { namespace, label_selector, ..CacheSelection::all(resource) }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;
    use xebec_client::fake::{FakeMaster, Fault, client_for};
    use xebec_client::{ApiError, ListState, Reason};

    use super::*;

    #[tokio::test]
    async fn a_refused_list_does_not_count_as_empty() {
        let master = FakeMaster::start().await;
        for _ in 0..1000 {
            master.fail_next(Fault::Refuse(ApiError::new(Reason::Forbidden, "not for the ingress")));
        }
        let inputs = LeaderInputs::start(&CacheGroup::default(), &client_for(&[&master]));
        for mut state in [inputs.config_maps.list_state(), inputs.credentials.list_state()] {
            state.wait_for(|state| matches!(state, ListState::Failed(_))).await.expect("it runs");
        }
        timeout(Duration::ZERO, inputs.synced()).await.expect_err("it still waits");
    }
}
