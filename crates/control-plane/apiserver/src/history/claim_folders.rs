//! Asks the nodes which deleted claims still have their folders, so that the plan of an undo tells the truth.
//!
//! A silent node counts as having the folder. The claim's pods then wait, and never start on an empty volume.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::object::Object;
use xebec_history::{ClaimFolder, data_owner_uid};
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, spec};
use xebec_model::storage::{EXTERNAL_PROVISIONER, SELECTED_NODE};
use xebec_node_rpc::v1::ListFoldersRequest;
use xebec_rpc::v1::VolumeFolder;
use xebec_rpc::v1::volume_folder::State as FolderState;
use xebec_state::{Key, State};
use xebec_volume_records::local_path::{EARLIER_CLAIM, local_path_node_label};

use super::reader::{HistoryReader, RewoundObjects};
use crate::volume_folders::{FolderListings, HostVolumes, node_names};

struct DeletedClaim {
    data_owner: String,
    /// `None` if any node may have its folder.
    node: Option<String>,
    /// Whether it seems to have had a local-path volume.
    is_local: bool,
}

pub(super) async fn find(reader: &HistoryReader<'_>, past: &RewoundObjects) -> BTreeMap<Key, ClaimFolder> {
    let state = &*reader.state;
    let is_deleted_claim = |key: &Key| *key.resource == *CLAIMS.plural && state.get(key).is_none();
    if !past.known.keys().any(is_deleted_claim) {
        return BTreeMap::new();
    }
    let volumes = HostVolumes::read(state);
    let mut claims = Vec::new();
    for (key, json) in &past.known {
        if is_deleted_claim(key)
            && let Some(json) = json
            && let Some(claim) = DeletedClaim::new(&Object::from_json_lossy(json), state, &volumes)
        {
            claims.push((key, claim));
        }
    }
    let asked = BTreeSet::from_iter(claims.iter().map(|(_, claim)| claim.node.as_deref()));
    let nodes =
        Vec::from_iter(node_names(state).filter(|it| asked.contains(&None) || asked.contains(&Some(it))));
    let namespace = reader.query.namespace.clone().unwrap_or_default();
    let listings =
        reader.server.ask_for_folders(nodes, &ListFoldersRequest { namespace, with_sizes: false }).await;
    claims
        .into_iter()
        .filter_map(|(key, claim)| Some((key.clone(), claim.locate(&listings, &volumes)?)))
        .collect()
}

impl DeletedClaim {
    fn new(claim: &Object, state: &State, volumes: &HostVolumes) -> Option<Self> {
        let data_owner = data_owner_uid(claim)?.to_owned();
        let volume = spec::VOLUME_NAME.get(claim);
        // The volume stays for as long as its node is away.
        if let Some(label) = volumes.node_label(volume) {
            let node = node_names(state).find(|node| local_path_node_label(node) == label)?;
            return Some(Self { data_owner, node: Some(node), is_local: true });
        }
        let is_provisioned = volume.ends_with(claim.uid()) || claim.annotation(EARLIER_CLAIM).is_some();
        let node = claim.annotation(SELECTED_NODE).map(str::to_owned);
        let is_external = claim.annotation(EXTERNAL_PROVISIONER).is_some();
        // The claim of a CSI driver is not worth a question to every node.
        if is_external && node.is_none() {
            return None;
        }
        Some(Self { data_owner, node, is_local: is_provisioned && !is_external })
    }

    fn locate(&self, listings: &FolderListings, volumes: &HostVolumes) -> Option<ClaimFolder> {
        let mut found = None;
        let mut unconfirmed = None;
        for (node, listing) in
            listings.iter().filter(|(node, _)| self.node.as_ref().is_none_or(|own| own == *node))
        {
            let is_own = |folder: &VolumeFolder| {
                // An administrator may have given the folder to another claim since.
                let mut users = volumes.within(node, &folder.path).peekable();
                let has_owner = folder.claim_uid == self.data_owner || users.peek().is_some();
                has_owner
                    && folder.moved_to.is_empty()
                    && !folder.is_replaced
                    && users.all(|volume| volume.claim_uid == self.data_owner && !volume.node.is_empty())
            };
            match listing {
                // The former primary of a replicated volume may still have a stale folder in place.
                Ok(folders) if folders.iter().any(|it| is_own(it) && it.state() == FolderState::Kept) => {
                    return Some(ClaimFolder { node: node.clone(), is_confirmed: true });
                }
                Ok(folders) if folders.iter().any(is_own) => {
                    found.get_or_insert_with(|| ClaimFolder { node: node.clone(), is_confirmed: true });
                }
                Err(_) if self.is_local => {
                    unconfirmed = Some(ClaimFolder { node: node.clone(), is_confirmed: false });
                }
                _ => {}
            }
        }
        found.or(unconfirmed)
    }
}
