//! Explains a PersistentVolume by its phase: who holds it, or why no claim can take it.

use xebec_apimachinery::object::Object;
use xebec_model::persistent_volume::{spec, status};
use xebec_model::{ReclaimPolicy, VolumePhase};

use super::generic;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;

/// Explains the state of a PersistentVolume.
pub(crate) fn explain(facts: &ClusterFacts, volume: &Object) -> Explanation {
    let name = volume.name();
    let claim = [spec::claim_ref::NAMESPACE, spec::claim_ref::NAME].map(|field| field.get(volume)).join("/");
    let healthy = |state: &str| Explanation::healthy(volume, format!("is healthy: it {state}."));
    let policy = spec::PERSISTENT_VOLUME_RECLAIM_POLICY;
    match status::PHASE.find(volume) {
        Some(VolumePhase::Bound) => healthy(&format!("is bound to the claim {claim}")),
        Some(VolumePhase::Available) => healthy("waits for a claim"),
        Some(VolumePhase::Released) if policy.is(volume, ReclaimPolicy::Retain) => {
            let patch = r#"'{"spec":{"claimRef":null}}'"#;
            let summary = format!("keeps the data of the deleted claim {claim}, so no other claim gets it.");
            Explanation::unhealthy(volume, summary)
                .fix(format!("To offer it again with that data, run `xctl patch pv {name} -p {patch}`."))
        }
        Some(VolumePhase::Released) => {
            let summary = format!("waits for its deletion, because its claim {claim} is gone.");
            Explanation::unhealthy(volume, summary)
                .fix("Check that its driver runs or, for a folder, that its node is up.")
        }
        Some(VolumePhase::Failed) => {
            let policy = policy.text(volume);
            let summary = format!("has lost its claim {claim}, and nothing carries out its policy {policy}.");
            Explanation::unhealthy(volume, summary).fix("Remove its data by hand, then delete the volume.")
        }
        _ => generic::explain(facts, volume),
    }
}
