//! Where a volume goes whose data is lost. Pure.

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use sha2::{Digest as _, Sha256};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::persistent_volume::spec::{claim_ref, local};
use xebec_model::well_known::LOCAL_PATH_ROOT;
use xebec_model::{node, pod};
use xebec_state::State;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::replication::{CopyMember, ReplicatedVolume};
use xebec_volume_records::volume_move::after_move;
use xebec_volume_rules::volume_group::VolumeGroup;

use crate::backups::survey::find_node;

pub(super) struct VolumePlace {
    pub(super) node: String,
    /// The node's folder of volumes.
    pub(super) root: String,
}

impl VolumePlace {
    pub(super) fn apply_to(&self, volume: &Object) -> Object {
        let mut placed = after_move(volume, &self.node, &self.root);
        if let Some(stored) = ReplicatedVolume::from_volume(volume) {
            stored.with_lost_data(CopyMember::new(&self.node, &self.root)).set(&mut placed);
        }
        placed
    }
}

/// `None` if the volume stays as it is: its node exists, has the same data folder, and no other one is `wanted`. A
/// replicated one must also have given up its other copy.
pub(super) fn find_new_place(
    state: &State,
    volume: &Object,
    wanted: Option<&str>,
) -> Result<Option<VolumePlace>> {
    let current = folder_node(volume).context("only volumes of the built-in classes are restored")?;
    let node = match find_node(state, wanted.unwrap_or(current)) {
        Some(node) => node,
        None => choose_node(state, volume, current)?,
    };
    let root = node.annotation(LOCAL_PATH_ROOT).filter(|root| !root.is_empty());
    let Some(root) = root else { bail!("node {} has no folder for volumes: start its agent", node.name()) };
    let is_there = node.name() == current
        && Path::new(local::PATH.get(volume)).starts_with(Path::new(root).join(volume.name()))
        && ReplicatedVolume::from_volume(volume).is_none_or(|stored| stored.is_alone_on(current));
    Ok((!is_there).then(|| VolumePlace { node: node.name().to_owned(), root: root.to_owned() }))
}

/// All volumes of a lost node try the others in the same order. So those of one pod stay together, room permitting.
fn choose_node(state: &State, volume: &Object, lost: &str) -> Result<Object> {
    let list = |resource, namespace| {
        Vec::from_iter(state.list(resource, namespace).filter_map(|(.., it)| decode_entry(it)))
    };
    let volumes = list(VOLUMES.plural, None);
    let pods = list(pod::KIND.plural, Some(claim_ref::NAMESPACE.get(volume)));
    let mut groups = VolumeGroup::divide(lost, &volumes, &pods).into_iter();
    let group = groups.find(|group| group.volumes.iter().any(|it| it.name() == volume.name()));
    let group = group.unwrap_or_else(|| VolumeGroup { volumes: vec![volume], pods: Vec::new() });
    let mut nodes = list(node::KIND.plural, None);
    nodes.sort_by_cached_key(|node| Sha256::digest(format!("{lost}/{}", node.name())));
    let suits = |node: &Object| group.find_obstacle(node, &volumes).is_none();
    let none_suits = || {
        let message = format!(
            "node {lost} is gone, and no other one is ready, suits its pods and has room: add a node"
        );
        ApiError::new(Reason::ServiceUnavailable, message).into()
    };
    nodes.into_iter().find(suits).ok_or_else(none_suits)
}
