//! A node's two parts in the move of a volume. The leader connects them, see [`xebec_volume_records::volume_move`].
//!
//! Neither part decides which copy is valid. The source changes no file, and is set aside once the volume has left
//! this node. The target puts a whole copy in place, where it is an orphan until the volume names this node.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fs, io};

use futures::{Stream, StreamExt as _};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use xebec_apimachinery::object::Object;
use xebec_file_tree::{TreeReceiver, TreeSender};
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_node_rpc::v1::{
    ReceiveFolderRequest, ReceiveFolderResponse, SendFolderRequest, SendFolderResponse, TreeChanges,
};
use xebec_runtime::disk_usage;
use xebec_volume_records::local_disk::{FolderContent, IMAGE_FILE};

use super::plan::{FolderInventory, FolderStep, LocalVolume};
use super::store::{FolderOwner, VolumeFolder};
use super::{VolumeFolders, blocking};
use crate::config::eviction_thresholds::EvictionConfig;
use crate::pod::volumes::VolumeError;
use crate::pod::volumes::local_disk::{self, NewImage};

/// The parts that wait for the target's disk.
const QUEUED_PARTS: usize = 4;
/// How often the source shows that it still waits for pods, and so notices a leader that has left.
const WAITING_INTERVAL: Duration = Duration::from_secs(1);

/// For each volume that is being received, the number of its newest attempt. An older one may have older data.
#[derive(Default)]
pub(super) struct NewestArrivals(Mutex<HashMap<String, u64>>);

impl NewestArrivals {
    fn all(&self) -> MutexGuard<'_, HashMap<String, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One attempt to receive a volume.
struct FolderArrival<'a> {
    newest: &'a NewestArrivals,
    volume: LocalVolume,
    number: u64,
}

impl FolderArrival<'_> {
    /// The outdated folder that is in the copy's place, if there is one.
    ///
    /// # Errors
    /// If the copy must not be put in place.
    fn find_replaced<'a>(
        &self,
        inventory: &'a FolderInventory,
    ) -> Result<Option<&'a VolumeFolder>, VolumeError> {
        let name = &self.volume.name;
        let is_newest = self.newest.all().get(name) == Some(&self.number);
        if !is_newest || inventory.volumes.iter().any(|own| own.name == *name) {
            return Err(VolumeError::OutdatedMove(name.clone()));
        }
        let Some(earlier) = inventory.find_in_place(name) else { return Ok(None) };
        // Any other folder is from a move that a restored backup has forgotten.
        let is_outdated = earlier.owner.as_ref().is_some_and(|it| it.is_arriving || it.moved_to.is_some());
        if !is_outdated || inventory.unneeded().all(|folder| folder != earlier) {
            return Err(VolumeError::OrphanInTheWay(name.clone()));
        }
        Ok(Some(earlier))
    }
}

impl Drop for FolderArrival<'_> {
    fn drop(&mut self) {
        self.newest.all().retain(|_, number| *number != self.number);
    }
}

impl VolumeFolders {
    /// Makes a pass for each request.
    pub(crate) async fn send_folder(
        &self,
        volume: &str,
        mut requests: impl Stream<Item = SendFolderRequest> + Unpin,
        answers: &mpsc::Sender<SendFolderResponse>,
    ) -> Result<(), VolumeError> {
        let volume = self.client.get(VOLUMES, "", volume).await?;
        self.pod_volumes.check_not_held(&volume).await?;
        let folder = self.pod_volumes.provide_folder(&volume)?;
        let measured = folder.clone();
        let total_bytes = blocking(move || Ok(disk_usage(&measured).bytes)).await?;
        let mut sender = TreeSender::new(&folder, total_bytes);
        while let Some(request) = requests.next().await {
            tracing::info!(volume = volume.name(), request.is_last, "sending a pass over a volume");
            if request.is_last {
                Box::pin(self.prepare_last_pass(volume.name(), answers)).await?;
            }
            let answers = answers.clone();
            let mut send = move |changes: TreeChanges| {
                let answer = SendFolderResponse { changes: Some(changes), total_bytes };
                answers.blocking_send(answer).map_err(|_| io::ErrorKind::BrokenPipe.into())
            };
            sender = blocking(move || sender.send_pass(&mut send).map(|()| sender)).await?;
        }
        Ok(())
    }

    async fn prepare_last_pass(
        &self,
        name: &str,
        answers: &mpsc::Sender<SendFolderResponse>,
    ) -> Result<(), VolumeError> {
        let outdated = || VolumeError::OutdatedMove(name.to_owned());
        let volume = self.client.get(VOLUMES, "", name).await?;
        let closed =
            self.read_volume(&volume).filter(|it| it.owner.moved_to.is_some()).ok_or_else(outdated)?;
        {
            let _turn = self.turn.lock().await;
            self.execute(FolderStep::Record(closed.folder())).await?;
        }
        loop {
            match timeout(WAITING_INTERVAL, self.pod_volumes.wait_until_unused(&volume)).await {
                Ok(outcome) => return outcome,
                Err(_) => answers.send(SendFolderResponse::default()).await.map_err(|_| outdated())?,
            }
        }
    }

    /// Answers each pass once it is on the disk, and the last one once the folder is in place.
    pub(crate) async fn receive_folder(
        &self,
        volume: &Object,
        needs_new_image: bool,
        parts: impl Stream<Item = ReceiveFolderRequest> + Unpin,
        answers: &mpsc::Sender<ReceiveFolderResponse>,
    ) -> Result<(), VolumeError> {
        let outdated = || VolumeError::OutdatedMove(volume.name().to_owned());
        let local =
            self.read_volume(volume).ok_or_else(|| VolumeError::ForeignFolder(volume.name().to_owned()))?;
        let arrival = FolderArrival { newest: &self.arrivals, volume: local, number: rand::random() };
        self.arrivals.all().insert(volume.name().to_owned(), arrival.number);
        let mut parts = parts.peekable();
        let total_bytes = Pin::new(&mut parts).peek().await.ok_or_else(outdated)?.total_bytes;
        if needs_new_image && total_bytes > local_disk::size_bytes(volume) {
            return Err(VolumeError::FilesDoNotFit(total_bytes.div_ceil(1 << 20)));
        }
        self.sweep_once().await;
        Box::pin(self.prepare_arrival(&arrival, total_bytes)).await?;
        let receive = async |scratch: PathBuf| {
            let copy = if needs_new_image {
                let image = Box::pin(NewImage::mount(volume, &scratch, &self.eviction)).await?;
                let files = match self.write_parts(parts, &image.mount_point, answers).await {
                    Err(error)
                        if error.kind() == io::ErrorKind::StorageFull
                            && self.eviction.check_disk_room(self.root(), 0).is_ok() =>
                    {
                        return Err(VolumeError::FilesDoNotFit(total_bytes.div_ceil(1 << 20)));
                    }
                    written => written?.ok_or_else(outdated)?,
                };
                image.finish(files).await?
            } else {
                self.write_parts(parts, &scratch, answers).await?.ok_or_else(outdated)?
            };
            Box::pin(self.put_in_place(&copy, &arrival)).await
        };
        self.with_scratch(receive).await?;
        answers.send(ReceiveFolderResponse {}).await.map_err(|_| outdated())
    }

    /// Returns the folder with the copy, or `None` if the parts end before the last pass does.
    async fn write_parts(
        &self,
        mut parts: impl Stream<Item = ReceiveFolderRequest> + Unpin,
        place: &Path,
        answers: &mpsc::Sender<ReceiveFolderResponse>,
    ) -> io::Result<Option<PathBuf>> {
        let (queue, queued) = mpsc::channel(QUEUED_PARTS);
        let writer = CopyWriter {
            eviction: self.eviction.clone(),
            root: self.root().to_owned(),
            parts: queued,
            answers: answers.clone(),
        };
        let place = place.to_owned();
        let copy = spawn_blocking(move || writer.write(&place));
        while let Some(part) = parts.next().await {
            let is_end = part.is_last && part.changes.as_ref().is_some_and(|changes| changes.ends_pass);
            if queue.send(part).await.is_err() || is_end {
                break;
            }
        }
        drop(queue);
        copy.await?
    }

    /// Refuses what would otherwise fail only after the pods have stopped.
    async fn prepare_arrival(
        &self,
        arrival: &FolderArrival<'_>,
        total_bytes: u64,
    ) -> Result<(), VolumeError> {
        arrival.find_replaced(&self.take_inventory(self.fetch_volumes().await?).await?)?;
        if arrival.volume.owner.content == FolderContent::Files {
            return self.make_room_for(total_bytes).await;
        }
        let image_bytes = arrival.volume.capacity_bytes.try_into().unwrap_or(u64::MAX);
        self.make_room_for(image_bytes).await?;
        Ok(self.eviction.check_disk_room(self.root(), image_bytes)?)
    }

    async fn put_in_place(&self, copy: &Path, arrival: &FolderArrival<'_>) -> Result<(), VolumeError> {
        let volume = &arrival.volume;
        let image = copy.join(IMAGE_FILE);
        if volume.owner.content != FolderContent::Files && fs::exists(&image)? {
            local_disk::reserve(&image, 0, &self.eviction).await?;
        }
        let _turn = self.turn.lock().await;
        let inventory = self.take_inventory(self.fetch_volumes().await?).await?;
        if let Some(earlier) = arrival.find_replaced(&inventory)? {
            self.execute(FolderStep::keep(earlier, self.clock.now())).await?;
        }
        tracing::info!(volume = volume.name, "putting the copy of a moving volume in place");
        let copy = copy.to_owned();
        let owner = FolderOwner { is_arriving: true, ..volume.owner.clone() };
        let folder = VolumeFolder { owner: Some(owner), ..volume.folder() };
        self.on_disk(move |store| store.adopt(&copy, &folder)).await
    }
}

/// Writes the parts of a move on a thread of its own.
struct CopyWriter {
    eviction: EvictionConfig,
    /// The folder of the volumes, whose disk must not fill up.
    root: PathBuf,
    parts: mpsc::Receiver<ReceiveFolderRequest>,
    answers: mpsc::Sender<ReceiveFolderResponse>,
}

impl CopyWriter {
    fn write(mut self, place: &Path) -> io::Result<Option<PathBuf>> {
        let mut receiver = TreeReceiver::new(place)?;
        while let Some(ReceiveFolderRequest { changes, is_last, .. }) = self.parts.blocking_recv() {
            let changes = changes.unwrap_or_default();
            let ends_pass = changes.ends_pass;
            self.eviction.check_disk_room(&self.root, 0)?;
            receiver.apply(changes)?;
            if ends_pass && is_last {
                return receiver.finish().map(Some);
            }
            if ends_pass && self.answers.blocking_send(ReceiveFolderResponse {}).is_err() {
                break;
            }
        }
        Ok(None)
    }
}
