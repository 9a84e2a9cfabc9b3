//! The trust anchors of ClusterTrustBundles, for projected volumes. The node watches the bundles from the
//! first pod on that needs one, so containers restart without a master.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use pem::{EncodeConfig, LineEnding, Pem};
use tokio::time::timeout;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheSelection, Client};
use xebec_model::ClusterTrustBundleProjection;
use xebec_model::cluster_trust_bundle::{KIND as BUNDLES, spec};
use xebec_model::cluster_trust_bundle_projection::{LABEL_SELECTOR, NAME, OPTIONAL, SIGNER_NAME};

/// How long a start waits for the first list.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

/// Reads the ClusterTrustBundles of the cluster.
pub(super) struct TrustBundles {
    client: Client,
    cache: OnceLock<Arc<Cache>>,
}

impl TrustBundles {
    pub(super) fn new(client: Client) -> Self {
        Self { client, cache: OnceLock::new() }
    }

    /// The certificates of the selected bundles in PEM, sorted and each once.
    ///
    /// # Errors
    /// The bundles cannot be read, or none matches a projection that is not optional.
    pub(super) async fn anchors(&self, projection: &ClusterTrustBundleProjection) -> Result<Vec<u8>, String> {
        let start = || Cache::start(self.client.clone(), CacheSelection::all(BUNDLES)).0;
        let cache = self.cache.get_or_init(start);
        if timeout(SYNC_TIMEOUT, cache.synced()).await != Ok(true) {
            return Err("no master lists the ClusterTrustBundles: check that all masters are upgraded".into());
        }
        let selected = select(cache, projection);
        if selected.is_empty() && !OPTIONAL.get(projection) {
            return Err(describe_missing(projection));
        }
        Ok(merge(&selected).into_bytes())
    }
}

/// A signer without a label selector selects nothing.
fn select(cache: &Cache, projection: &ClusterTrustBundleProjection) -> Vec<Arc<Object>> {
    if let Some(name) = NAME.find(projection) {
        return Vec::from_iter(cache.get("", name));
    }
    let (Some(signer), Some(selector)) = (SIGNER_NAME.find(projection), LABEL_SELECTOR.find(projection))
    else {
        return Vec::new();
    };
    let selector = selector.parse();
    let mut bundles = cache.list();
    bundles.retain(|bundle| spec::SIGNER_NAME.get(bundle) == signer && selector.matches(bundle));
    bundles
}

fn describe_missing(projection: &ClusterTrustBundleProjection) -> String {
    let signer = SIGNER_NAME.get(projection);
    match NAME.find(projection) {
        Some(name) => format!("ClusterTrustBundle {name:?} not found: create it, or set optional"),
        None => format!(
            "no ClusterTrustBundle of the signer {signer:?} matches the labelSelector: \
             use `labelSelector: {{}}` for all of them, or set optional"
        ),
    }
}

fn merge(bundles: &[Arc<Object>]) -> String {
    let anchors: BTreeSet<Vec<u8>> = bundles
        .iter()
        // The API server has checked the text.
        .filter_map(|bundle| xebec_files::pem::certificates(spec::TRUST_BUNDLE.get(bundle).as_bytes()).ok())
        .flatten()
        .map(|anchor| anchor.to_vec())
        .collect();
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);
    anchors.into_iter().map(|anchor| pem::encode_config(&Pem::new("CERTIFICATE", anchor), config)).collect()
}
