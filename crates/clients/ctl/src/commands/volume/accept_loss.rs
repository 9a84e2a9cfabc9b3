//! `volume accept-loss`: ends the wait of a replicated volume for a copy that does not come back.

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::{condition, node};

use super::{fetch_replicated_volume, parse_claim_name};
use crate::output::Output;
use crate::session::Session;

#[derive(Args)]
pub(crate) struct AcceptLossArgs {
    /// The claim's name
    #[arg(value_parser = parse_claim_name)]
    claim: String,
    /// The node whose copy stays; the other copy is overwritten if it returns
    node: String,
}

pub(super) async fn run(session: &Session, args: &AcceptLossArgs, out: &mut Output) -> Result<()> {
    let AcceptLossArgs { claim: name, node } = args;
    let (mut volume, stored) = fetch_replicated_volume(session, name).await?;
    let accepted =
        stored.clone().accept_loss(node).with_context(|| format!("cannot go on with node {node:?}"))?;

    ensure!(
        is_ready(session, node).await?,
        "node {node} is not ready, so its copy may be gone too: start it"
    );
    let given_up = accepted.record.primary().peer();
    let other = stored.member(given_up);
    ensure!(
        !stored.can_recover_from(given_up) || !is_ready(session, &other.node).await?,
        "node {} is ready and has its copy, so nothing needs to be lost: see `xctl why pvc {name}`",
        other.node
    );
    accepted.set(&mut volume);
    session.client.update(VOLUMES, &volume).await?;
    Ok(out.line(format!(
        "persistentvolumeclaim/{name} goes on with the copy on node {node}; that on node {} is given up",
        other.node
    ))?)
}

async fn is_ready(session: &Session, name: &str) -> Result<bool> {
    let node = session.client.find(node::KIND, "", name).await?;
    Ok(node.is_some_and(|node| condition::is_true(&node, "Ready")))
}
