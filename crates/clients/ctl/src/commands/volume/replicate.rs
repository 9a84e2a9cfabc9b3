//! `volume replicate`: asks the leader to move a claim into a replicated volume. That goes on without this command.

use anyhow::{Result, bail, ensure};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_client::Patch;
use xebec_json::json;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_model::storage::class_name;
use xebec_volume_records::replicated::{REPLICATED_CLASS, is_replicated};
use xebec_volume_records::volume_move::{MOVE_STATUS, MOVE_TO, MOVE_TO_CLASS};

use super::move_to_node::{
    ClaimSurroundings, check_controllers, claim_title, describe_failure, wait_for_end,
};
use super::parse_claim_name;
use crate::output::Output;
use crate::session::Session;

#[derive(Args)]
pub(crate) struct ReplicateVolumeArgs {
    /// The claim's name; the other claims of its pods are replicated too
    #[arg(value_parser = parse_claim_name)]
    claim: String,
    /// The class that the claim gets
    #[arg(long, default_value = REPLICATED_CLASS)]
    class: String,
    /// Also stop pods without a controller
    #[arg(long)]
    force: bool,
}

pub(super) async fn run(session: &Session, args: &ReplicateVolumeArgs, out: &mut Output) -> Result<()> {
    let surroundings = ClaimSurroundings::fetch(session, &args.claim).await?;
    let node = surroundings.node.as_str();
    let mut group = surroundings.find_group()?;
    group.volumes.retain(|volume| !is_replicated(volume));
    if group.volumes.is_empty() {
        return Ok(out.line(format!("persistentvolumeclaim/{} is replicated already", args.claim))?);
    }
    if !args.force {
        check_controllers(&group)?;
    }
    // A conversion that is under way goes on.
    let is_asked = |volume: &Object| {
        volume.annotation(MOVE_TO).is_some() && volume.annotation(MOVE_TO_CLASS) == Some(&args.class)
    };
    for volume in group.volumes.iter().filter(|volume| !is_asked(volume)) {
        if let Some(target) = volume.annotation(MOVE_TO) {
            bail!("{} is moving to node {target}: wait for that, or cancel it", claim_title(volume));
        }
    }
    for volume in group.volumes.iter().filter(|volume| !is_asked(volume)) {
        let patch = Patch::annotations(&json!({MOVE_TO: node, MOVE_TO_CLASS: args.class, MOVE_STATUS: null}));
        session.client.patch(VOLUMES, "", volume.name(), &patch).await?;
    }
    for volume in &group.volumes {
        let title = claim_title(volume);
        if let Some(unchanged) =
            wait_for_end(session, volume, volume.annotation(MOVE_TO).unwrap_or(node), out).await?
        {
            bail!("{title} stays as it is: {}", describe_failure(&unchanged));
        }
        let claim = session.client.get(CLAIMS, &session.namespace, claim_ref::NAME.get(volume)).await?;
        ensure!(class_name(&claim) == Some(&args.class), "{title} has lost its volume meanwhile");
        out.line(format!(
            "{title} has the class {}; `xctl volume list` shows when its second copy is current",
            args.class
        ))?;
    }
    Ok(out.note("A manifest that names the claim's earlier class is refused from now on: change its storageClassName.")?)
}
