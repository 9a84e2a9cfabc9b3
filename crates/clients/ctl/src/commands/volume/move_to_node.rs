//! `volume move`: asks the leader for a move, and shows its progress. The move goes on without this command.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use indicatif::HumanBytes;
use tokio::time::sleep;
use xebec_apimachinery::object::Object;
use xebec_client::{ListParams, Patch};
use xebec_json::json;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, spec};
use xebec_model::{deployment, node, pod, stateful_set};
use xebec_volume_records::local_path::{LOCAL_PATH_NODE, folder_node};
use xebec_volume_records::volume_move::{MOVE_STATUS, MOVE_TO, MOVE_TO_CLASS, MovePhase, MoveStatus};
use xebec_volume_rules::sleeping_pods::list_sleeping_pods;
use xebec_volume_rules::volume_group::VolumeGroup;

use super::parse_claim_name;
use crate::output::Output;
use crate::session::Session;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Args)]
pub(crate) struct MoveVolumeArgs {
    /// The claim's name; the other claims of its pods move too
    #[arg(value_parser = parse_claim_name)]
    claim: String,
    /// The new node
    #[arg(required_unless_present = "cancel")]
    node: Option<String>,
    /// Also stop pods without a controller, and use a node that does not seem to suit the pods
    #[arg(long)]
    force: bool,
    /// End a move that is under way; the data stays where it was
    #[arg(long, conflicts_with_all = ["node", "force"])]
    cancel: bool,
}

pub(super) async fn run(session: &Session, args: &MoveVolumeArgs, out: &mut Output) -> Result<()> {
    let name = &args.claim;
    let surroundings = ClaimSurroundings::fetch(session, name).await?;
    let source = surroundings.node.as_str();
    let group = surroundings.find_group()?;
    let Some(target) = &args.node else { return cancel(session, &group, out).await };
    if source == target {
        if group.volumes.iter().any(|volume| volume.annotation(MOVE_TO).is_some()) {
            return cancel(session, &group, out).await;
        }
        return Ok(out.line(format!("persistentvolumeclaim/{name} is on node {target} already"))?);
    }
    let node = session.client.get(node::KIND, "", target).await?;
    if !args.force {
        if let Some(obstacle) = group.find_obstacle(&node, &surroundings.volumes) {
            bail!("node {target} cannot take claim {name:?}: {obstacle} (use --force to override)");
        }
        check_controllers(&group)?;
    }
    move_group(session, &group, target, out).await
}

/// A claim of a built-in class, and what else a move of it concerns.
pub(super) struct ClaimSurroundings {
    claim: Object,
    pub(super) node: String,
    volumes: Vec<Object>,
    pods: Vec<Object>,
}

impl ClaimSurroundings {
    pub(super) async fn fetch(session: &Session, name: &str) -> Result<Self> {
        let claim = session.client.get(CLAIMS, &session.namespace, name).await?;
        let volume = spec::VOLUME_NAME.non_empty(&claim);
        let volume = volume.with_context(|| {
            format!("claim {name:?} has no volume yet: it gets one on the node of its first pod")
        })?;
        let volumes = list_built_in_volumes(session).await?;
        let node = volumes.iter().find(|it| it.name() == volume).and_then(folder_node).map(str::to_owned);
        let node =
            node.with_context(|| format!("claim {name:?} is not of a built-in class, so it is on no node"))?;
        let mut pods =
            session.client.list(pod::KIND, &session.namespace, &ListParams::default()).await?.items;
        pods.extend(fetch_sleeping_pods(session, &session.namespace, &volumes).await?);
        Ok(Self { claim, node, volumes, pods })
    }

    pub(super) fn find_group(&self) -> Result<VolumeGroup<'_>> {
        let volume = spec::VOLUME_NAME.get(&self.claim);
        let mut groups = VolumeGroup::divide(&self.node, &self.volumes, &self.pods).into_iter();
        let group = groups.find(|group| group.volumes.iter().any(|it| it.name() == volume));
        group.with_context(|| format!("claim {:?} is not bound, or ends with its pod", self.claim.name()))
    }
}

pub(super) fn check_controllers(group: &VolumeGroup<'_>) -> Result<()> {
    match group.pods.iter().find(|pod| pod.controller_uid().is_none()) {
        Some(pod) => bail!(
            "pod {} has no controller, so nothing would start it again (use --force to override)",
            pod.name()
        ),
        None => Ok(()),
    }
}

/// Of all namespaces, if that is empty.
pub(crate) async fn fetch_sleeping_pods(
    session: &Session,
    namespace: &str,
    volumes: &[Object],
) -> Result<Vec<Object>> {
    let mut workloads = Vec::new();
    for kind in [deployment::KIND, stateful_set::KIND] {
        workloads.extend(session.client.list(kind, namespace, &ListParams::default()).await?.items);
    }
    Ok(list_sleeping_pods(&workloads, volumes))
}

pub(crate) async fn list_built_in_volumes(session: &Session) -> Result<Vec<Object>> {
    let params = ListParams { label_selector: LOCAL_PATH_NODE.to_owned(), ..ListParams::default() };
    Ok(session.client.list(VOLUMES, "", &params).await?.items)
}

async fn cancel(session: &Session, group: &VolumeGroup<'_>, out: &mut Output) -> Result<()> {
    let moving = Vec::from_iter(group.volumes.iter().filter(|volume| volume.annotation(MOVE_TO).is_some()));
    ensure!(!moving.is_empty(), "the claim is not moving");
    for volume in moving {
        let patch = Patch::annotations(&json!({MOVE_TO: null, MOVE_TO_CLASS: null, MOVE_STATUS: null}));
        let volume = session.client.patch(VOLUMES, "", volume.name(), &patch).await?;
        out.line(format!(
            "{} stays on node {}",
            claim_title(&volume),
            folder_node(&volume).unwrap_or_default()
        ))?;
    }
    Ok(())
}

/// Returns when all volumes have arrived.
pub(crate) async fn move_group(
    session: &Session,
    group: &VolumeGroup<'_>,
    target: &str,
    out: &mut Output,
) -> Result<()> {
    // A move that is under way goes on.
    for volume in group.volumes.iter().filter(|volume| volume.annotation(MOVE_TO) != Some(target)) {
        let patch = Patch::annotations(&json!({MOVE_TO: target, MOVE_TO_CLASS: null, MOVE_STATUS: null}));
        session.client.patch(VOLUMES, "", volume.name(), &patch).await?;
    }
    for volume in &group.volumes {
        wait_for_arrival(session, volume, target, out).await?;
        out.line(format!("{} moved to node {target}", claim_title(volume)))?;
    }
    Ok(())
}

async fn wait_for_arrival(session: &Session, volume: &Object, target: &str, out: &mut Output) -> Result<()> {
    let title = claim_title(volume);
    let volume =
        wait_for_end(session, volume, target, out).await?.with_context(|| format!("{title} is deleted"))?;
    let node = folder_node(&volume).unwrap_or_default();
    ensure!(node == target, "{title} stays on node {node}: {}", describe_failure(&volume));
    Ok(())
}

/// Shows the progress of a move. Returns the volume as it is afterwards, unless it is gone.
pub(super) async fn wait_for_end(
    session: &Session,
    volume: &Object,
    target: &str,
    out: &mut Output,
) -> Result<Option<Object>> {
    let mut progress = out.progress();
    loop {
        let found = session.client.find(VOLUMES, "", volume.name()).await?;
        let Some(moving) = found.as_ref().filter(|it| it.annotation(MOVE_TO) == Some(target)) else {
            progress.finish();
            return Ok(found);
        };
        progress
            .update(out, format!("{}: {}", claim_title(volume), describe(MoveStatus::from_volume(moving))))?;
        sleep(POLL_INTERVAL).await;
    }
}

pub(super) fn describe_failure(volume: &Object) -> String {
    let failed = MoveStatus::from_volume(volume).filter(|status| status.phase == MovePhase::Failed);
    failed.map_or_else(|| "the move was canceled".to_owned(), |status| status.error)
}

fn describe(status: Option<MoveStatus>) -> String {
    let Some(MoveStatus { phase, copied_bytes, total_bytes, error, obstacle }) = status else {
        return "waiting for the leader".to_owned();
    };
    match phase {
        MovePhase::Parting => "giving up its secondary copy".to_owned(),
        MovePhase::Copied => "waiting for the other claims of its pods".to_owned(),
        MovePhase::Stopping => {
            obstacle.unwrap_or_else(|| "stopping its pods, and copying the rest".to_owned())
        }
        _ if total_bytes > 0 => format!("copied {} of {}", HumanBytes(copied_bytes), HumanBytes(total_bytes)),
        _ if !error.is_empty() => format!("trying again after: {error}"),
        _ => "copying".to_owned(),
    }
}

pub(super) fn claim_title(volume: &Object) -> String {
    format!("claim {}/{}", claim_ref::NAMESPACE.get(volume), claim_ref::NAME.get(volume))
}
