//! The metrics of replicated volumes. A scrape decodes no other volume.

use std::fmt;

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use xebec_apimachinery::name::dns_subdomain;
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_model::VolumePhase;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume::{KIND as VOLUMES, status};
use xebec_state::{State, json_scan};
use xebec_volume_records::replication::{CopySide, CopyState, REPLICATION, ReplicatedVolume};

struct BoundVolume {
    namespace: String,
    claim: String,
    stored: ReplicatedVolume,
}

impl BoundVolume {
    fn from_volume(volume: &Object) -> Option<Self> {
        let stored = ReplicatedVolume::from_volume(volume)?;
        let namespace = claim_ref::NAMESPACE.get(volume);
        let claim = claim_ref::NAME.get(volume);
        // An administrator can write any text there, and the encoder does not escape it.
        let has_plain_names = [namespace, claim, &stored.primary().node, &stored.peer().node]
            .iter()
            .all(|name| dns_subdomain(name).is_ok());
        let is_shown = has_plain_names && status::PHASE.is(volume, VolumePhase::Bound);
        is_shown.then(|| Self { namespace: namespace.to_owned(), claim: claim.to_owned(), stored })
    }

    fn labels(&self) -> Vec<(&str, &str)> {
        vec![("namespace", &self.namespace), ("persistentvolumeclaim", &self.claim)]
    }
}

pub(super) fn encode(state: &State, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let entries = state.list(VOLUMES.plural, None).map(|(.., entry)| entry);
    let record_path = [ANNOTATIONS.path(), &[REPLICATION]].concat();
    let replicated = entries.filter(|entry| json_scan::find_rare(&entry.value, &record_path).is_some());
    let volumes =
        Vec::from_iter(replicated.filter_map(|entry| BoundVolume::from_volume(&decode_entry(entry)?)));

    let help = "1 for a current copy of a replicated volume, 0 for a stale one, and between for a resync";
    let mut family =
        encoder.encode_descriptor("xebec_volume_copy_synced_ratio", help, None, MetricType::Gauge)?;
    for volume in &volumes {
        for side in CopySide::BOTH {
            let ratio = match volume.stored.state(side) {
                CopyState::Current => 1.0,
                CopyState::Resyncing(percent) => f64::from(percent.min(99)) / 100.0,
                CopyState::Stale => 0.0,
            };
            let mut labels = volume.labels();
            labels.push(("node", &volume.stored.member(side).node));
            ConstGauge::new(ratio).encode(family.encode_family(&labels)?)?;
        }
    }
    let help = "How much the copies of a replicated volume have differed since their last repair";
    let mut family =
        encoder.encode_descriptor("xebec_volume_differing_bytes", help, None, MetricType::Gauge)?;
    for volume in &volumes {
        ConstGauge::new(volume.stored.comparison.differing_bytes as f64)
            .encode(family.encode_family(&volume.labels())?)?;
    }
    Ok(())
}
