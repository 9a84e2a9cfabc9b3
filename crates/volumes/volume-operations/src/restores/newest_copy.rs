//! A restored cluster's search for the data of a volume. See [`xebec_backup_rules::newest_copy`].

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apiserver::{ApiServer, FolderListings};
use xebec_backup_rules::newest_copy::{CopyChoice, CopyDoubt, CopyFacts, FoundCopy};
use xebec_controllers::EventType;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::well_known::LOCAL_PATH_ROOT;
use xebec_node_rpc::v1::ListFoldersRequest;
use xebec_rpc::v1::VolumeFolder;
use xebec_volume_records::lineage::{Generation, Lineage};
use xebec_volume_records::local_path::{EARLIER_CLAIM, folder_node};
use xebec_volume_records::replicated::is_replicated;
use xebec_volume_records::replication::ReplicatedVolume;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_move::{MOVES, place_on_node};
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder};

use super::VolumeRestore;
use crate::backups::catalog::TargetBackups;
use crate::backups::settings::BackupSettings;
use crate::backups::survey::{describe_data, find_node};
use crate::backups::target::BackupTarget;
use crate::tasks::pods_using;

/// All volumes ask at about the same time.
const MAX_SURVEY_AGE: Duration = Duration::from_secs(1);
/// A node that joined after the objects were saved registers again within this time.
const REGISTRATION_TIME: Duration = Duration::from_secs(60);
/// A pod whose data is in place waits no longer for a target that does not answer.
const TARGET_PATIENCE: Duration = Duration::from_secs(5);

/// The folders of all nodes, and when they answered.
#[derive(Default)]
pub(super) struct FolderSurvey(Mutex<Option<(Instant, Arc<FolderListings>)>>);

impl FolderSurvey {
    async fn take(&self, api: &ApiServer) -> Arc<FolderListings> {
        let mut last = self.0.lock().await;
        if let Some((_, listings)) = last.as_ref().filter(|(time, _)| time.elapsed() < MAX_SURVEY_AGE) {
            return listings.clone();
        }
        let listings = Arc::new(api.ask_all_for_folders(&ListFoldersRequest::default()).await);
        *last = Some((Instant::now(), listings.clone()));
        listings
    }
}

/// How a search ends.
#[derive(PartialEq, Eq)]
pub(super) enum SearchOutcome {
    /// The volume names the newest folder, or has never had data that anybody knows of.
    Settled,
    NeedsBackup,
}

impl VolumeRestore {
    pub(super) async fn search_data(&self, volume: &Object, order: &RestoreOrder) -> Result<SearchOutcome> {
        let has_own_copy = self.has_any_node_data(volume, order).await?;
        // The copies of a replicated volume have rules of their own, by which a person decides.
        if has_own_copy && is_replicated(volume) {
            return Ok(SearchOutcome::Settled);
        }
        let own = Generation::from_volume(volume);
        let mut facts = gather_facts(volume, has_own_copy, &*self.survey.take(self.writer.api()).await);
        if self.writer.term.since.elapsed() < REGISTRATION_TIME {
            let state = self.writer.api().state();
            let targets = facts.copies.iter().filter_map(|copy| copy.moved_to.clone());
            facts.silent_nodes.extend(targets.filter(|node| find_node(&state, node).is_none()));
        }
        facts.backup = match facts.choose(own) {
            CopyChoice::Wait(_) => None,
            CopyChoice::Folder(copy) if copy.is_current(own) => {
                let found = timeout(TARGET_PATIENCE, self.find_backup_generation(volume, order)).await;
                found.ok().and_then(Result::ok).flatten()
            }
            _ => self.find_backup_generation(volume, order).await?,
        };
        match facts.choose(own) {
            CopyChoice::Folder(copy) => self.adopt(volume, copy).await.map(|()| SearchOutcome::Settled),
            CopyChoice::Backup(generation) => {
                let raise = |volume: &mut Object| {
                    set_generation(volume, generation);
                    Ok(())
                };
                self.writer.edit(volume, raise).await?;
                Ok(SearchOutcome::NeedsBackup)
            }
            CopyChoice::Nothing => {
                // The restore then says that the backup is missing.
                let knows_backup = matches!(order.backup, BackupChoice::Named(_))
                    || BackupStatus::from_volume(volume).last.is_some();
                Ok(if knows_backup { SearchOutcome::NeedsBackup } else { SearchOutcome::Settled })
            }
            CopyChoice::Wait(doubt @ CopyDoubt::SilentNode(_)) => {
                Err(ApiError::new(Reason::ServiceUnavailable, doubt.to_string()).into())
            }
            CopyChoice::Wait(doubt) => Err(doubt.into()),
        }
    }

    /// One copy is enough for a replicated volume.
    async fn has_any_node_data(&self, volume: &Object, order: &RestoreOrder) -> Result<bool> {
        let first = self.ask_node(folder_node(volume).unwrap_or_default(), volume, order).await;
        if let Some(stored) = ReplicatedVolume::from_volume(volume)
            && !matches!(first, Ok(Some(true)))
            && self.ask_node(&stored.peer().node, volume, order).await? == Some(true)
        {
            return Ok(true);
        }
        Ok(first? == Some(true))
    }

    /// A backup that says nothing of this data's generation counts as that of the objects.
    async fn find_backup_generation(
        &self,
        volume: &Object,
        order: &RestoreOrder,
    ) -> Result<Option<Generation>> {
        if BackupSettings::load(&self.writer.api().state()).is_none() {
            return Ok(None);
        }
        let master = &self.writer.term.master;
        let backups = TargetBackups::list(master, &BackupTarget::load(master)?).await?;
        let Ok(chosen) = self.choose_backup(&backups, volume, order) else { return Ok(None) };
        let is_of_data = describe_data(&self.writer.api().state(), volume).owns(chosen.backup);
        Ok(Some(match &chosen.backup.lineage {
            Some(lineage) if is_of_data => lineage.generation,
            _ => Generation::from_volume(volume),
        }))
    }

    /// Makes the volume name a folder. Its node then puts that in place, as after a move or an undo.
    async fn adopt(&self, volume: &Object, copy: &FoundCopy) -> Result<()> {
        let earlier_node = folder_node(volume).unwrap_or_default();
        let is_of_claim = copy.claim_uid == claim_ref::UID.get(volume);
        if copy.node == earlier_node && is_of_claim && copy.generation == Generation::from_volume(volume) {
            return Ok(());
        }
        let node = find_node(&self.writer.api().state(), &copy.node);
        let root = node.as_ref().and_then(|node| node.annotation(LOCAL_PATH_ROOT));
        let root =
            root.with_context(|| format!("node {} has no folder for volumes: start its agent", copy.node))?;
        // Only an order that names the node lets the API take the change.
        let mut placed = self.edit_order(|order| order.node = Some(copy.node.clone())).await?;
        set_generation(&mut placed, copy.generation);
        place_on_node(&mut placed, &copy.node, root);
        if !is_of_claim {
            ANNOTATIONS.insert(&mut placed, EARLIER_CLAIM, copy.claim_uid.as_str());
        }
        let placed = self.writer.update(placed).await?;
        if copy.node != earlier_node {
            self.writer.evict(&pods_using(&self.writer.api().state(), earlier_node, volume)).await;
        }
        tracing::info!(
            volume = volume.name(),
            ?copy,
            "found the data of a volume elsewhere than its objects say"
        );
        let message =
            format!("The claim has the newest copy of its data that is left, on node {}", copy.node);
        let kind = if copy.moved_to.is_none() { EventType::Normal } else { EventType::Warning };
        self.record(&placed, kind, "DataFound", message).await;
        Ok(())
    }
}

fn set_generation(volume: &mut Object, generation: Generation) {
    Lineage { earlier_volumes: generation.earlier_volumes, ..Lineage::from_volume(volume) }.set(volume);
    ANNOTATIONS.insert(volume, MOVES, generation.moves.to_string());
}

/// `has_own_copy` is the word of the volume's node, which also knows a folder without a lineage.
fn gather_facts(volume: &Object, has_own_copy: bool, listings: &FolderListings) -> CopyFacts {
    let origin_uid = Lineage::from_volume(volume).origin_uid;
    let own_node = folder_node(volume).unwrap_or_default();
    let moved_to = |folder: &VolumeFolder| Some(folder.moved_to.clone()).filter(|node| !node.is_empty());
    let read = |node: &str, folder: &VolumeFolder| {
        let lineage = folder.lineage.as_ref().filter(|it| it.origin_uid == origin_uid && !it.is_arriving)?;
        let is_candidate = folder.namespace == claim_ref::NAMESPACE.get(volume)
            && folder.claim == claim_ref::NAME.get(volume)
            && !folder.is_replaced
            && (!is_replicated(volume) || lineage.is_replicated && folder.volume != volume.name());
        is_candidate.then(|| FoundCopy {
            node: node.to_owned(),
            claim_uid: folder.claim_uid.clone(),
            generation: Generation { earlier_volumes: lineage.earlier_volumes, moves: lineage.moves },
            moved_to: moved_to(folder),
            is_replicated: lineage.is_replicated,
        })
    };
    let mut facts = CopyFacts::default();
    for (node, listing) in listings {
        match listing {
            Ok(folders) => facts.copies.extend(folders.iter().filter_map(|folder| read(node, folder))),
            Err(_) => facts.silent_nodes.push(node.clone()),
        }
    }
    let generation = Generation::from_volume(volume);
    let is_listed = facts.copies.iter().any(|copy| copy.node == own_node && copy.generation >= generation);
    if has_own_copy
        && !is_listed
        && let Some(Ok(folders)) = listings.get(own_node)
    {
        // A folder in place comes first, as it does for the node.
        let of_volume = folders.iter().filter(|folder| folder.volume == volume.name());
        facts.copies.push(FoundCopy {
            node: own_node.to_owned(),
            claim_uid: claim_ref::UID.get(volume).to_owned(),
            generation,
            moved_to: of_volume.min_by_key(|folder| !folder.kept_until.is_empty()).and_then(moved_to),
            is_replicated: false,
        });
    }
    facts
}
