//! Asks a driver again for its limit of volumes, as often as its CSIDriver says. The limit changes where other
//! devices, such as network cards, use the same slots.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheSelection};
use xebec_host::wakeups::next_tick;
use xebec_model::csi_driver;

use super::CsiVolumes;

/// The shortest period that Kubernetes allows.
const MIN_PERIOD: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl CsiVolumes {
    /// Never returns. A node without drivers watches nothing.
    pub(crate) async fn follow_volume_limits(&self) {
        let mut drivers = self.drivers.subscribe();
        let _ = drivers.wait_for(|drivers| !drivers.is_empty()).await;
        let selection = CacheSelection::all(csi_driver::KIND);
        let (settings, _) = Cache::start(self.client.clone(), selection);
        let mut asked_at = BTreeMap::new();
        loop {
            next_tick(CHECK_INTERVAL).await;
            let names: Vec<String> = drivers.borrow().keys().cloned().collect();
            asked_at.retain(|name, _| names.contains(name));
            for name in names {
                let Some(period) = settings.get("", &name).and_then(|it| update_period(&it)) else {
                    continue;
                };
                if asked_at.get(&name).is_none_or(|time: &Instant| time.elapsed() >= period) {
                    self.drivers.update_limit(&name).await;
                    asked_at.insert(name, Instant::now());
                }
            }
        }
    }
}

/// How often a CSIDriver wants its limit read, if at all.
pub(super) fn update_period(settings: &Object) -> Option<Duration> {
    let seconds =
        u64::try_from(csi_driver::spec::NODE_ALLOCATABLE_UPDATE_PERIOD_SECONDS.get(settings)).ok()?;
    (seconds > 0).then(|| Duration::from_secs(seconds).max(MIN_PERIOD))
}
