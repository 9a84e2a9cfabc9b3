//! `drain --move-volumes`: moves the node's built-in volumes away, and with them their pods. One group moves at a
//! time, so that only one application is stopped.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use xebec_apimachinery::object::Object;
use xebec_client::ListParams;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::pod::node_name;
use xebec_model::storage::capacity_bytes;
use xebec_model::{node, pod};
use xebec_volume_records::local_disk::has_disk_on;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::replicated::is_replicated;
use xebec_volume_records::volume_move::{MOVE_TO, place_on_node};
use xebec_volume_rules::volume_group::VolumeGroup;

use super::DrainArgs;
use crate::commands::volume::move_to_node::{fetch_sleeping_pods, list_built_in_volumes, move_group};
use crate::output::Output;
use crate::session::Session;

/// `evicted` are the pods that the drain may stop. A volume that any other pod has stays.
pub(super) async fn run(
    session: &Session,
    args: &DrainArgs,
    source: &str,
    evicted: &[&Object],
    out: &mut Output,
) -> Result<()> {
    let volumes = list_built_in_volumes(session).await?;
    let mut pods = Vec::new();
    // A pod without a node needs its volumes together too.
    for node in [source, ""] {
        let params = ListParams { field_selector: format!("spec.nodeName={node}"), ..ListParams::default() };
        pods.extend(session.client.list(pod::KIND, "", &params).await?.items);
    }
    // A selector chooses among the pods that run.
    if args.pod_selector.is_none() {
        pods.extend(fetch_sleeping_pods(session, "", &volumes).await?);
    }
    let mut nodes = session.client.list(node::KIND, "", &ListParams::default()).await?.items;
    nodes.retain(|node| node.name() != source);

    // All targets are chosen first, so that a drain that cannot end stops no pod.
    let mut placed = volumes.clone();
    let mut moves = Vec::new();
    let mut groups = VolumeGroup::divide(source, &volumes, &pods);
    // Those change sides by themselves.
    groups.retain(|group| !group.volumes.iter().all(|volume| is_replicated(volume)));
    for group in join_unused(groups) {
        let claim = format!(
            "{}/{}",
            claim_ref::NAMESPACE.get(group.volumes[0]),
            claim_ref::NAME.get(group.volumes[0])
        );
        let stays =
            |pod: &&&Object| node_name(pod).is_some() && evicted.iter().all(|it| it.uid() != pod.uid());
        let staying = group.pods.iter().find(stays);
        if let Some(pod) = staying {
            out.note(format!("Warning: claim {claim} stays, because its pod {} does", pod.name()))?;
        } else if !group.pods.is_empty() || args.pod_selector.is_none() {
            let target = choose_target(&group, &claim, &nodes, &placed)?;
            for volume in placed.iter_mut().filter(|it| group.volumes.iter().any(|own| own.uid() == it.uid()))
            {
                place_on_node(volume, target, "");
            }
            moves.push((group, claim, target));
        }
    }
    for (group, claim, target) in moves {
        out.line(format!("moving claim {claim} to node {target}{}", args.dry_run.suffix()))?;
        if !args.dry_run.is_enabled() {
            move_group(session, &group, target, out).await?;
        }
    }
    Ok(())
}

/// Nothing tells which claims without a pod belong together, so those of a namespace stay together.
fn join_unused(groups: Vec<VolumeGroup<'_>>) -> Vec<VolumeGroup<'_>> {
    let mut unused = BTreeMap::<&str, Vec<&Object>>::new();
    let mut joined = Vec::new();
    for group in groups {
        if group.pods.is_empty() {
            unused.entry(claim_ref::NAMESPACE.get(group.volumes[0])).or_default().extend(group.volumes);
        } else {
            joined.push(group);
        }
    }
    joined.extend(unused.into_values().map(|volumes| VolumeGroup { volumes, pods: Vec::new() }));
    joined
}

/// The node of a move that is under way, or else that of a replicated volume's other copy, or else the suitable one whose volumes are the smallest.
fn choose_target<'a>(
    group: &VolumeGroup<'_>,
    claim: &str,
    nodes: &'a [Object],
    volumes: &[Object],
) -> Result<&'a str> {
    let rank = |node: &&Object| {
        let is_under_way = group.volumes.iter().any(|volume| volume.annotation(MOVE_TO) == Some(node.name()));
        let on_node = volumes.iter().filter(|volume| folder_node(volume) == Some(node.name()));
        let has_copy = group.volumes.iter().any(|volume| has_disk_on(volume, node.name()));
        (!is_under_way, !has_copy, on_node.map(capacity_bytes).sum::<i128>())
    };
    let suitable = nodes.iter().filter(|node| group.find_obstacle(node, volumes).is_none());
    if let Some(node) = suitable.min_by_key(rank) {
        return Ok(node.name());
    }
    let example = nodes
        .iter()
        .find_map(|node| Some(format!("{}: {}", node.name(), group.find_obstacle(node, volumes)?)));
    bail!("no other node can take claim {claim} ({})", example.as_deref().unwrap_or("there is none"))
}
