//! `volume compare`: has the copies of a replicated claim compared now. That goes on without this command.

use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use indicatif::HumanBytes;
use tokio::time::sleep;
use xebec_client::Reason;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_volume_records::replication::ComparisonTask;

use super::{fetch_replicated_volume, parse_claim_name};
use crate::output::Output;
use crate::session::Session;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Args)]
pub(crate) struct CompareCopiesArgs {
    /// The claim's name
    #[arg(value_parser = parse_claim_name)]
    claim: String,
    /// First overwrite the blocks that the last comparison has found, with those of the primary
    #[arg(long)]
    repair: bool,
}

pub(super) async fn run(session: &Session, args: &CompareCopiesArgs, out: &mut Output) -> Result<()> {
    let name = &args.claim;
    request(session, name, if args.repair { ComparisonTask::Repair } else { ComparisonTask::Compare })
        .await?;
    let mut progress = out.progress();
    let stored = loop {
        let (_, stored) = fetch_replicated_volume(session, name).await?;
        if stored.comparison.request.is_none() {
            break stored;
        }
        let activity =
            if stored.record.is_redundant() { "comparing" } else { "waiting until both copies are current" };
        progress.update(out, format!("persistentvolumeclaim/{name}: {activity}"))?;
        sleep(POLL_INTERVAL).await;
    };
    progress.finish();
    let nodes = format!("nodes {} and {}", stored.primary().node, stored.peer().node);
    match stored.comparison.differing_bytes {
        0 => Ok(out.line(format!("persistentvolumeclaim/{name} has equal copies on {nodes}"))?),
        bytes => {
            bail!("the copies on {nodes} have differed in {}: see `xctl why pvc {name}`", HumanBytes(bytes))
        }
    }
}

async fn request(session: &Session, name: &str, task: ComparisonTask) -> Result<()> {
    loop {
        let (mut volume, mut stored) = fetch_replicated_volume(session, name).await?;
        if stored.comparison.request != Some(ComparisonTask::Repair) {
            stored.comparison.request = Some(task);
        }
        stored.set(&mut volume);
        match session.client.update(VOLUMES, &volume).await {
            Err(error) if error.reason == Reason::Conflict => sleep(POLL_INTERVAL).await,
            updated => return Ok(updated.map(drop)?),
        }
    }
}
