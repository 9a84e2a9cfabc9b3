//! Looks after the folders of this node's local-path volumes: records whose each is, keeps that of a deleted claim
//! for a while, and brings it back for an undo. This is the only place where the agent removes the data of a claim.
//!
//! [`plan`] decides, and [`store`] changes the disk. Each step follows from the volumes and the folders as they are,
//! so the agent may end anywhere.

mod arrivals;
mod disk_room;
mod early_removal;
mod exports;
mod import_room;
pub(crate) mod imports;
mod moves;
mod plan;
mod removal_choice;
mod restores;
mod sizes;
pub(crate) mod store;
pub(crate) mod writer_pause;

use std::borrow::Borrow;
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use jiff::SignedDuration;
use tokio::sync::{Mutex, OnceCell, watch};
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_client::{Cache, CacheSelection, Client, DeleteParams, ListParams, Reason};
use xebec_files::create_folder;
use xebec_messages::oversized_claim::OversizedClaim;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_runtime::DiskUsage;
use xebec_volume_records::local_disk::FolderContent;
use xebec_volume_records::local_path::{LOCAL_PATH_NODE, local_path_node_label};
use xebec_volume_records::replicated::copy_selector;
use xebec_volume_records::replication::ReplicatedVolume;

use self::arrivals::VolumeArrivals;
use self::plan::{FolderInventory, FolderStep, LocalVolume};
use self::sizes::FolderSizes;
use self::store::{FolderStore, VolumeFolder, is_volume_name};
use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::config::eviction_thresholds::EvictionConfig;
use crate::data_dir::{DataDir, INCOMING};
use crate::events::EventRecorder;
use crate::host_mounts;
use crate::node::disk_room::DiskRoom;
use crate::node::host_resources::is_on_other_disk;
use crate::pod::volumes::{ExternalVolumes, VolumeError};

const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// How often the folders are checked while nothing changes.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(60);
/// The pause between two passes, which gathers the changes of a busy node.
const PAUSE: Duration = Duration::from_millis(100);
const MEBIBYTE: u64 = 1 << 20;

pub(crate) struct VolumeFolders {
    pub(crate) store: FolderStore,
    pub(crate) sizes: FolderSizes,
    pub(crate) retention: SignedDuration,
    pub(crate) disk_room: watch::Sender<DiskRoom>,
    pub(crate) eviction: EvictionConfig,
    label_selector: String,
    client: Client,
    clock: Clock,
    events: EventRecorder,
    node_name: String,
    pub(crate) own_node: Arc<Cache>,
    pub(crate) pod_volumes: Arc<ExternalVolumes>,
    /// The built-in volumes of this node.
    pub(crate) volumes: Arc<Cache>,
    /// The replicated volumes with a copy on this node, as [`crate::replication`] sees them.
    pub(crate) replicated_volumes: watch::Sender<Vec<Arc<Object>>>,
    /// Held from a look at the folders to the last change that follows from it.
    turn: Mutex<()>,
    /// Set once the unfinished copies of an earlier agent are gone.
    is_swept: OnceCell<()>,
    pub(crate) arrivals: VolumeArrivals,
    /// No pod writes to a kept folder, so each is measured once.
    kept_sizes: Mutex<HashMap<VolumeFolder, DiskUsage>>,
    /// What the last import of a volume has measured, by the volume's name.
    archive_sizes: std::sync::Mutex<HashMap<String, u64>>,
}

impl VolumeFolders {
    pub(crate) fn new(
        config: &AgentConfig,
        client: Client,
        clock: Clock,
        events: EventRecorder,
        own_node: Arc<Cache>,
        pod_volumes: Arc<ExternalVolumes>,
    ) -> Self {
        let label_selector = format!("{LOCAL_PATH_NODE}={}", local_path_node_label(&config.name));
        let selection =
            CacheSelection { label_selector: label_selector.clone(), ..CacheSelection::all(VOLUMES) };
        let (volumes, _) = Cache::start(client.clone(), selection);
        Self {
            store: FolderStore { root: DataDir::new(&config.data_dir).local_path_root() },
            sizes: FolderSizes::default(),
            retention: SignedDuration::from_hours(config.deleted_volume_hours.into()),
            disk_room: watch::Sender::default(),
            eviction: config.eviction.clone(),
            label_selector,
            client,
            clock,
            events,
            node_name: config.name.clone(),
            own_node,
            pod_volumes,
            volumes,
            replicated_volumes: watch::Sender::default(),
            turn: Mutex::default(),
            is_swept: OnceCell::new(),
            arrivals: VolumeArrivals::default(),
            kept_sizes: Mutex::default(),
            archive_sizes: std::sync::Mutex::default(),
        }
    }

    pub(crate) fn root(&self) -> &Path {
        &self.store.root
    }

    /// Never returns.
    pub(crate) async fn run(self: Arc<Self>) {
        if let Err(error) = self.pod_volumes.local_path.marks_complete_since() {
            tracing::warn!(%error, "failed to date the marks of local-path volumes");
        }
        self.sweep_once().await;
        let mut mounts = self.pod_volumes.records.subscribe();
        let mut copies = self.replicated_volumes.subscribe();
        let mut devices = self.pod_volumes.replicated_devices().subscribe();
        while self.volumes.synced().await {
            let mut changes = self.volumes.changes();
            mounts.mark_unchanged();
            let wait = match Box::pin(self.make_pass()).await {
                Ok(0) => EXPIRY_INTERVAL,
                Ok(_) => Duration::ZERO,
                Err(error) => {
                    tracing::warn!(%error, "failed to update the folders of volumes; retrying");
                    RETRY_INTERVAL
                }
            };
            // The end of a move to this node changes none of its volumes.
            let has_waiting_copy = Box::pin(self.remove_abandoned_copies()).await.unwrap_or_else(|error| {
                tracing::warn!(%error, "failed to remove an unfinished copy; retrying");
                true
            });
            let wait = if has_waiting_copy { wait.min(RETRY_INTERVAL) } else { wait };
            tokio::select! {
                () = self.arrivals.ended.notified() => {}
                _ = changes.recv() => {}
                _ = mounts.changed() => {}
                _ = copies.changed() => {}
                _ = devices.changed() => {}
                () = sleep(wait) => {}
            }
            sleep(PAUSE).await;
        }
    }

    /// Returns the number of steps.
    async fn make_pass(&self) -> Result<usize, VolumeError> {
        let inventory = self.take_inventory(self.cached_volumes()).await?;
        let is_in_order = inventory.plan(self.retention, self.clock.now()).is_empty();
        let outcome = if is_in_order { Ok(0) } else { self.reconcile().await };
        // After any step, the next pass follows at once.
        if !matches!(outcome, Ok(1..))
            && let Err(error) = self.update_disk_room(&inventory).await
        {
            tracing::warn!(%error, "failed to measure the room for local disks");
        }
        outcome
    }

    /// Gives `work` an empty folder on the disk of the volumes, and removes it with all its files and mounts.
    pub(crate) async fn with_scratch<T, E, F>(&self, work: impl FnOnce(PathBuf) -> F) -> Result<T, E>
    where
        E: From<VolumeError>,
        F: Future<Output = Result<T, E>>,
    {
        self.sweep_once().await;
        let scratch = self.on_disk(|store| create_scratch(&store.root)).await?;
        let outcome = Box::pin(work(scratch.clone())).await;
        if let Err(error) = blocking(move || host_mounts::unmount_and_remove(&scratch)).await {
            tracing::warn!(%error, "failed to remove the copies of a backup, an export or a conversion");
        }
        outcome
    }

    async fn sweep_once(&self) {
        let sweep = || async {
            if let Err(error) = self.on_disk(FolderStore::remove_incoming).await {
                tracing::warn!(%error, "failed to remove an unfinished copy of a volume");
            }
        };
        self.is_swept.get_or_init(sweep).await;
    }

    /// The claim that exceeds its request the most, among those on the disk that has `disk`.
    pub(crate) async fn find_oversized(&self, disk: &Path) -> Option<OversizedClaim> {
        let path = |volume: &LocalVolume| self.store.path(&volume.folder());
        let mut volumes = self.cached_volumes();
        volumes.retain(|volume| {
            volume.owner.content == FolderContent::Files && !is_on_other_disk(&path(volume), disk)
        });
        self.sizes.refresh(volumes.iter().map(path).collect()).await;
        let claims = volumes.iter().filter_map(|volume| {
            let used_bytes = self.sizes.used_bytes(&path(volume))? / MEBIBYTE * MEBIBYTE;
            Some(OversizedClaim {
                claim: format!("{}/{}", volume.owner.namespace, volume.owner.claim),
                used: Quantity::from_bytes(used_bytes.try_into().ok()?),
                requested: Quantity::from_bytes(volume.capacity_bytes.try_into().ok()?),
            })
        });
        claims.max_by_key(OversizedClaim::excess_bytes).filter(|claim| claim.excess_bytes() > 0)
    }

    pub(crate) async fn list(&self) -> Result<Vec<VolumeFolder>, VolumeError> {
        self.on_disk(FolderStore::list).await
    }

    /// Removes a folder for good. Returns `false` if none has this path, or if a pod or a volume needs it.
    pub(crate) async fn purge(&self, path: &Path) -> Result<bool, VolumeError> {
        let _turn = self.turn.lock().await;
        let inventory = self.take_inventory(self.fetch_volumes().await?).await?;
        let Some(folder) = inventory.unneeded().find(|folder| self.store.path(folder) == path) else {
            return Ok(false);
        };
        tracing::info!(?folder, "purging the folder of a volume");
        self.execute(FolderStep::Remove(folder.clone())).await.map(|()| true)
    }

    /// Returns the number of steps. One that fails does not hold up the others.
    async fn reconcile(&self) -> Result<usize, VolumeError> {
        let plan = |inventory: FolderInventory| inventory.plan(self.retention, self.clock.now());
        let _turn = self.turn.lock().await;
        let steps = plan(self.take_inventory(self.fetch_volumes().await?).await?);
        let mut outcome = Ok(steps.len());
        for (index, step) in steps.into_iter().enumerate() {
            // The steps before it may have taken minutes, in which an undo has asked for this folder.
            if index > 0
                && matches!(step, FolderStep::Remove(_))
                && !plan(self.take_inventory(self.fetch_volumes().await?).await?).contains(&step)
            {
                break;
            }
            tracing::info!(?step, "updating the folder of a volume");
            outcome = self.execute(step).await.and(outcome);
        }
        outcome
    }

    async fn execute(&self, step: FolderStep) -> Result<(), VolumeError> {
        match step {
            FolderStep::Record(folder) => self.on_disk(move |store| store.write_record(&folder)).await,
            FolderStep::Keep { from, to } => self.on_disk(move |store| store.keep(&from, &to)).await,
            FolderStep::BringBack { from, to } => self.on_disk(move |store| store.rename(&from, &to)).await,
            FolderStep::Remove(folder) => self.on_disk(move |store| store.remove(&folder)).await,
            FolderStep::DeleteVolume { name, uid } => {
                match self
                    .client
                    .delete(VOLUMES, "", &name, &DeleteParams { uid, ..DeleteParams::default() })
                    .await
                {
                    Err(error) if error.reason != Reason::NotFound => Err(error.into()),
                    _ => Ok(()),
                }
            }
        }
    }

    /// `None` for a volume that has this node's label, but a path elsewhere.
    fn read_volume(&self, volume: &Object) -> Option<LocalVolume> {
        if !is_volume_name(volume.name()) || self.pod_volumes.local_path.folder(volume).is_none() {
            return None;
        }
        Some(match ReplicatedVolume::from_volume(volume) {
            Some(stored) => LocalVolume::from_copy(volume, &stored, &self.node_name),
            None => LocalVolume::new(volume),
        })
    }

    /// The volume of a primary copy is in both lists.
    fn read_volumes<V: Borrow<Object>>(&self, labeled: &[V], copies: &[V]) -> Vec<LocalVolume> {
        let by_name = labeled.iter().chain(copies).map(V::borrow).map(|volume| (volume.name(), volume));
        BTreeMap::from_iter(by_name).into_values().filter_map(|volume| self.read_volume(volume)).collect()
    }

    fn cached_volumes(&self) -> Vec<LocalVolume> {
        self.read_volumes(&self.volumes.list(), &self.replicated_volumes.borrow())
    }

    /// The cache may have missed an undo, or that a user has changed a policy to `Retain`.
    async fn fetch_volumes(&self) -> Result<Vec<LocalVolume>, VolumeError> {
        let list = |label_selector| async move {
            self.client.list(VOLUMES, "", &ListParams { label_selector, ..ListParams::default() }).await
        };
        let labeled = list(self.label_selector.clone()).await?.items;
        let copies = list(copy_selector(&self.node_name)).await?.items;
        Ok(self.read_volumes(&labeled, &copies))
    }

    async fn take_inventory(&self, volumes: Vec<LocalVolume>) -> Result<FolderInventory, VolumeError> {
        let records = self.pod_volumes.records.clone();
        let devices = self.pod_volumes.replicated_devices().list();
        self.on_disk(move |store| {
            let folders = store.list()?;
            let mounts =
                if folders.is_empty() { Vec::new() } else { records.list().map_err(io::Error::other)? };
            let is_mounted = |folder: &&VolumeFolder| {
                let path = store.path(folder);
                mounts.iter().any(|mount| mount.uses_folder(&path))
                    || devices.iter().any(|it| it.folder == path)
            };
            let in_use = folders.iter().filter(is_mounted).cloned().collect();
            Ok(FolderInventory::new(volumes, folders, in_use))
        })
        .await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&FolderStore) -> io::Result<T> + Send + 'static,
    ) -> Result<T, VolumeError> {
        let store = self.store.clone();
        blocking(move || work(&store)).await.map_err(VolumeError::at(self.root()))
    }
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    spawn_blocking(work).await?
}

/// A new folder on the file system of `parent`.
fn create_scratch(parent: &Path) -> io::Result<PathBuf> {
    let incoming = parent.join(INCOMING);
    create_folder(parent)?;
    create_folder(&incoming)?;
    Ok(tempfile::tempdir_in(incoming)?.keep())
}
