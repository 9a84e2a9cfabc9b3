//! Holds up a drain while the node has the only current copy of a replicated volume.

use anyhow::Result;
use tokio::time::sleep;
use xebec_client::Reason;
use xebec_ctl_core::drain::find_last_copy;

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
    let mut shown = String::new();
    loop {
        let last_copy = match find_last_copy(session, node).await {
            // The right to drain has never included that to volumes.
            Err(error) if error.reason == Reason::Forbidden => {
                return Ok(out.note("Warning: you may not list volumes, so replicated ones are not checked")?);
            }
            found => found?,
        };
        let Some(obstacle) = last_copy else {
            return Ok(());
        };
        if obstacle != shown {
            out.note(format!("waiting for {obstacle} (use --force to override)"))?;
            shown = obstacle;
        }
        if is_dry_run {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
}
