//! Keeps the claims of a sleeping workload from moving. It has no pod that would show which claims belong together, and
//! which nodes suit them.

use anyhow::{Result, bail};
use xebec_apimachinery::object::Object;
use xebec_client::ListParams;
use xebec_model::ordinals::split_ordinal;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::sleep_names::{SLEEP_AFTER, is_asleep};
use xebec_model::storage::uses_claim;
use xebec_model::{deployment, pod, stateful_set};
use xebec_volume_rules::volume_group::VolumeGroup;

use crate::session::Session;

pub(crate) async fn refuse_sleeping_user(session: &Session, group: &VolumeGroup<'_>) -> Result<()> {
    let Some(first) = group.volumes.first() else { return Ok(()) };
    let namespace = claim_ref::NAMESPACE.get(first);
    for kind in [deployment::KIND, stateful_set::KIND] {
        let workloads = session.client.list(kind, namespace, &ListParams::default()).await?.items;
        for workload in workloads.iter().filter(|workload| is_asleep(workload)) {
            let mut claims = group.volumes.iter().map(|volume| claim_ref::NAME.get(volume));
            let Some(claim) = claims.find(|claim| will_use(workload, claim)) else { continue };
            let name = format!("{}/{}", workload.kind().to_lowercase(), workload.name());
            bail!(
                "claim {claim:?} belongs to {name}, which is asleep: keep it awake for the move with \
                 `xctl annotate -n {namespace} {name} {SLEEP_AFTER}-` (use --force to override)"
            );
        }
    }
    Ok(())
}

/// The claim of a StatefulSet's pod is named `TEMPLATE-SET-ORDINAL`.
fn will_use(workload: &Object, claim: &str) -> bool {
    let is_of_set = workload.kind() == "StatefulSet"
        && split_ordinal(claim).is_some_and(|(stem, _)| stem.ends_with(&format!("-{}", workload.name())));
    is_of_set || uses_claim(&pod::from_workload(workload), claim)
}
