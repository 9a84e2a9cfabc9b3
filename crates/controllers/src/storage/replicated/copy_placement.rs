//! Chooses the node of a volume's second copy.
//!
//! The volumes of a pod can only fail over together. They are placed at the same time by plans that do not see each
//! other, so all of them rank the nodes in the same order.

use std::cmp::Reverse;

use sha2::{Digest as _, Sha256};
use xebec_api::object::Object;
use xebec_model::local_disk::has_disk_on;
use xebec_model::node::spec::UNSCHEDULABLE;
use xebec_model::object::metadata::LABELS;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::pod::is_terminal;
use xebec_model::replicated::ReplicationSupport;
use xebec_model::storage::{capacity_bytes, claim_names};
use xebec_model::storage_class::ALLOWED_TOPOLOGIES;
use xebec_model::topology_selector_label_requirement::{KEY, VALUES};
use xebec_model::topology_selector_term::MATCH_LABEL_EXPRESSIONS;
use xebec_model::volume_group::find_pod_obstacle;
use xebec_model::well_known::LOCAL_PATH_ROOT;
use xebec_replication::{CopyMember, ReplicatedVolume};

use super::volumes_of_pod;
use crate::nodes::node_health::is_ready;
use crate::plan::{Action, Plan};
use crate::resources::NODES;
use crate::storage::local_disk::check_room;
use crate::storage::storage_link::StorageLink;
use crate::view::ClusterView;

const ZONE: &str = "topology.kubernetes.io/zone";

#[derive(Debug, thiserror::Error)]
pub(in crate::storage) enum PlacementError {
    #[error("node {node} cannot have replicated volumes: {cure}")]
    Unsupported { node: String, cure: &'static str },
    #[error("a replicated volume needs a second node: join one, or use the class local-disk")]
    OnlyNode,
    #[error("no second node can have a copy, such as {node}: {obstacle}")]
    NoPeer { node: String, obstacle: String },
}

/// Describes the copies in a new volume, and has the plan prepare the masters for it.
pub(in crate::storage) fn give_copies(
    view: &dyn ClusterView,
    volume: &mut Object,
    primary: &Object,
    class: &Object,
    plan: &mut Plan,
) -> Result<(), PlacementError> {
    if let Some(cure) = ReplicationSupport::from_node(primary).cure() {
        return Err(PlacementError::Unsupported { node: primary.name().to_owned(), cure });
    }
    let peer = choose_peer(view, volume, primary, Some(class))?;
    ReplicatedVolume::new(new_member(primary), peer).set(volume);
    plan.push(Action::EnableReplication);
    Ok(())
}

/// Prefers the node of the pods' other volumes, then one that suits the pods, then another zone.
pub(super) fn choose_peer(
    view: &dyn ClusterView,
    volume: &Object,
    primary: &Object,
    class: Option<&Object>,
) -> Result<CopyMember, PlacementError> {
    let namespace = claim_ref::NAMESPACE.get(volume);
    let claim = claim_ref::NAME.get(volume);
    let mut pods = view.linked(&StorageLink::PodsOfClaim(namespace.into(), claim.into()));
    pods.retain(|pod| !is_terminal(pod));
    let companions = Vec::from_iter(pods.iter().flat_map(|pod| volumes_of_pod(view, pod)));
    let first_claim = pods.iter().flat_map(claim_names).min().unwrap_or_else(|| claim.to_owned());
    let rank = |node: &Object| NodeRank {
        companions: Reverse(companions.iter().filter(|other| has_disk_on(other, node.name())).count()),
        excludes_pod: pods.iter().any(|pod| find_pod_obstacle(pod, node).is_some()),
        shares_zone: LABELS.get(node).text(ZONE) == LABELS.get(primary).text(ZONE),
        lot: Sha256::digest(format!("{namespace}/{first_claim}/{}", node.name())).into(),
    };
    let mut best: Option<(NodeRank, CopyMember)> = None;
    let mut refusal = PlacementError::OnlyNode;
    for node in view.scan(NODES, None).filter(|node| node.name() != primary.name()) {
        if let Some(obstacle) = find_obstacle(view, volume, &node, class) {
            refusal = PlacementError::NoPeer { node: node.name().to_owned(), obstacle };
            continue;
        }
        let rank = rank(&node);
        if best.as_ref().is_none_or(|(other, _)| rank < *other) {
            best = Some((rank, new_member(&node)));
        }
    }
    best.map(|(_, member)| member).ok_or(refusal)
}

/// The least is the best.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NodeRank {
    companions: Reverse<usize>,
    excludes_pod: bool,
    shares_zone: bool,
    /// Spreads the copies of different pods.
    lot: [u8; 32],
}

fn new_member(node: &Object) -> CopyMember {
    CopyMember::new(node.name(), node.annotation(LOCAL_PATH_ROOT).unwrap_or_default())
}

fn find_obstacle(
    view: &dyn ClusterView,
    volume: &Object,
    node: &Object,
    class: Option<&Object>,
) -> Option<String> {
    if let Some(cure) = ReplicationSupport::from_node(node).cure() {
        return Some(cure.to_owned());
    }
    if !is_ready(node) || UNSCHEDULABLE.get(node) {
        return Some("it is not ready, or cordoned".to_owned());
    }
    if class.is_some_and(|class| !allows_topology(class, node)) {
        return Some("the allowedTopologies of the class exclude it".to_owned());
    }
    check_room(view, node.name(), capacity_bytes(volume)).err().map(|lack| lack.to_string())
}

fn allows_topology(class: &Object, node: &Object) -> bool {
    let labels = LABELS.get(node);
    let mut terms = ALLOWED_TOPOLOGIES.get(class).peekable();
    terms.peek().is_none()
        || terms.any(|term| {
            MATCH_LABEL_EXPRESSIONS.get(term).all(|it| VALUES.get(it).contains(labels.text(KEY.get(it))))
        })
}
