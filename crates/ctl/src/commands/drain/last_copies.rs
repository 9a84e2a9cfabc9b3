//! Holds up a drain while the node has the only current copy of a replicated volume.

use anyhow::Result;
use tokio::time::sleep;
use xebec_api::object::Object;
use xebec_client::{ListParams, Reason};
use xebec_model::VolumePhase;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume::{KIND as VOLUMES, status};
use xebec_model::replicated::copy_selector;
use xebec_replication::ReplicatedVolume;

use super::POLL_INTERVAL;
use crate::output::Output;
use crate::session::Session;

/// Returns once each claim with a current copy on the node has another one. A dry run only says what it would wait for.
pub(super) async fn wait_for_peers(
    session: &Session,
    node: &str,
    is_dry_run: bool,
    out: &mut Output,
) -> Result<()> {
    let params = ListParams { label_selector: copy_selector(node), ..ListParams::default() };
    let mut shown = String::new();
    loop {
        let volumes = match session.client.list(VOLUMES, "", &params).await {
            // The right to drain has never included that to volumes.
            Err(error) if error.reason == Reason::Forbidden => {
                return Ok(out.note("Warning: you may not list volumes, so replicated ones are not checked")?);
            }
            listed => listed?.items,
        };
        let Some(obstacle) = volumes.iter().find_map(|volume| describe_last_copy(volume, node)) else {
            return Ok(());
        };
        if obstacle != shown {
            out.note(&obstacle)?;
            shown = obstacle;
        }
        if is_dry_run {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn describe_last_copy(volume: &Object, node: &str) -> Option<String> {
    let stored = ReplicatedVolume::from_volume(volume)?;
    let side = stored.side_on(node)?;
    let is_last = stored.record.is_current(side) && !stored.record.is_redundant();
    (is_last && status::PHASE.is(volume, VolumePhase::Bound)).then(|| {
        format!(
            "waiting for claim {}/{}, whose copy on node {} is {} (use --force to override)",
            claim_ref::NAMESPACE.get(volume),
            claim_ref::NAME.get(volume),
            stored.member(side.peer()).node,
            stored.state(side.peer())
        )
    })
}
