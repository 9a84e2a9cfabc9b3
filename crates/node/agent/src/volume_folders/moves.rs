//! A node's two parts in the move of a volume. The leader connects them, see [`xebec_volume_records::volume_move`].
//!
//! Neither part decides which copy is valid. The source changes no file, and is set aside once the volume has left
//! this node. The target puts a whole copy in place, where it is an orphan until the volume names this node.
//!
//! After an interruption, the target lists what its copy has, and the source sends only the rest.

use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::time::Duration;
use std::{fs, io};

use futures::{Stream, StreamExt as _};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_file_tree::{TreeReceiver, TreeSender};
use xebec_files::create_folder;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_node_rpc::v1::{
    CopyInventory, ReceiveFolderRequest, ReceiveFolderResponse, SendFolderRequest, SendFolderResponse,
    TreeChanges,
};
use xebec_runtime::{DiskUsage, disk_usage};
use xebec_volume_records::local_disk::{FolderContent, IMAGE_FILE};

use super::arrivals::ArrivalAttempt;
use super::plan::{FolderInventory, FolderStep, LocalVolume};
use super::store::{DisplacedFolder, FolderOwner, VolumeFolder};
use super::{VolumeFolders, blocking};
use crate::config::eviction_thresholds::EvictionConfig;
use crate::pod::volumes::VolumeError;
use crate::pod::volumes::local_disk::{self, NewImage};

/// The parts that wait for the target's disk.
const QUEUED_PARTS: usize = 4;
/// How often the source shows that it still waits for pods, and so notices a leader that has left.
const WAITING_INTERVAL: Duration = Duration::from_secs(1);

/// One attempt to receive a volume.
struct FolderArrival<'a> {
    attempt: ArrivalAttempt<'a>,
    volume: LocalVolume,
    /// What the volume takes of the source's disk.
    total_bytes: u64,
    /// The source waits for the inventory of the copy.
    resumes: bool,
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
        if self.attempt.outdated.is_cancelled() || inventory.volumes.iter().any(|own| own.name == *name) {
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

impl VolumeFolders {
    /// Makes a pass for each request without an inventory.
    pub(crate) async fn send_folder(
        &self,
        first: SendFolderRequest,
        mut requests: impl Stream<Item = SendFolderRequest> + Unpin,
        answers: &mpsc::Sender<SendFolderResponse>,
    ) -> Result<(), VolumeError> {
        let volume = self.client.get(VOLUMES, "", &first.volume).await?;
        self.pod_volumes.check_not_held(&volume).await?;
        let folder = self.pod_volumes.provide_folder(&volume)?;
        let measured = folder.clone();
        let total_bytes = blocking(move || Ok(disk_usage(&measured).bytes)).await?;
        let mut sender = TreeSender::new(&folder, total_bytes);
        if first.resumes {
            let size = SendFolderResponse { changes: None, total_bytes };
            answers.send(size).await.map_err(|_| VolumeError::OutdatedMove(first.volume))?;
        }
        while let Some(request) = requests.next().await {
            if let Some(part) = request.inventory {
                sender.learn(part)?;
                continue;
            }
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
        first: ReceiveFolderRequest,
        parts: impl Stream<Item = ReceiveFolderRequest> + Unpin,
        answers: &mpsc::Sender<ReceiveFolderResponse>,
    ) -> Result<(), VolumeError> {
        let outdated = || VolumeError::OutdatedMove(volume.name().to_owned());
        let local =
            self.read_volume(volume).ok_or_else(|| VolumeError::ForeignFolder(volume.name().to_owned()))?;
        let attempt = self.arrivals.begin(volume.name()).await;
        let mut parts = parts.take_until(Box::pin(attempt.outdated.clone().cancelled_owned())).peekable();
        let total_bytes = match first.resumes {
            true => first.total_bytes,
            false => Pin::new(&mut parts).peek().await.ok_or_else(outdated)?.total_bytes,
        };
        let arrival = FolderArrival { attempt, volume: local, total_bytes, resumes: first.resumes };
        self.sweep_once().await;
        if first.needs_new_image {
            Box::pin(self.receive_into_image(volume, &arrival, parts, answers)).await?;
        } else {
            Box::pin(self.receive_files(&arrival, parts, answers)).await?;
        }
        answers.send(ReceiveFolderResponse::default()).await.map_err(|_| outdated())
    }

    /// Only an interruption leaves the copy for the next attempt.
    async fn receive_files(
        &self,
        arrival: &FolderArrival<'_>,
        parts: impl Stream<Item = ReceiveFolderRequest> + Unpin,
        answers: &mpsc::Sender<ReceiveFolderResponse>,
    ) -> Result<(), VolumeError> {
        let name = &arrival.volume.name;
        let remove_copy = || {
            let name = name.clone();
            self.on_disk(move |store| store.remove_arriving(&name))
        };
        if !arrival.resumes {
            remove_copy().await?;
        }
        let place = self.store.arriving(name);
        let receive = async {
            Box::pin(self.prepare_arrival(arrival, &place)).await?;
            create_folder(&place)?;
            let copy = self.write_parts(arrival, parts, &place, answers).await?;
            let copy = copy.ok_or_else(|| VolumeError::OutdatedMove(name.clone()))?;
            Box::pin(self.put_in_place(&copy, arrival)).await
        };
        let outcome = receive.await;
        if !matches!(outcome, Err(VolumeError::OutdatedMove(_) | VolumeError::Api(_)))
            && let Err(error) = remove_copy().await
        {
            tracing::warn!(%error, "failed to remove what a move has left");
        }
        outcome
    }

    /// Each attempt begins with an empty image.
    async fn receive_into_image(
        &self,
        volume: &Object,
        arrival: &FolderArrival<'_>,
        parts: impl Stream<Item = ReceiveFolderRequest> + Unpin,
        answers: &mpsc::Sender<ReceiveFolderResponse>,
    ) -> Result<(), VolumeError> {
        let too_large = || VolumeError::FilesDoNotFit(arrival.total_bytes.div_ceil(1 << 20));
        if arrival.total_bytes > local_disk::size_bytes(volume) {
            return Err(too_large());
        }
        let receive = async |scratch: PathBuf| {
            Box::pin(self.prepare_arrival(arrival, &scratch)).await?;
            let image =
                Box::pin(NewImage::mount(volume, &scratch, DiskUsage::default(), &self.eviction)).await?;
            let files = match self.write_parts(arrival, parts, &image.mount_point, answers).await {
                Err(error)
                    if error.kind() == io::ErrorKind::StorageFull
                        && self.eviction.check_disk_room(self.root(), 0).is_ok() =>
                {
                    return Err(too_large());
                }
                written => written?.ok_or_else(|| VolumeError::OutdatedMove(volume.name().to_owned()))?,
            };
            let copy = image.finish(files).await?;
            Box::pin(self.put_in_place(&copy, arrival)).await
        };
        self.with_scratch(receive).await
    }

    /// Returns the folder with the copy, or `None` if the parts end before the last pass does.
    async fn write_parts(
        &self,
        arrival: &FolderArrival<'_>,
        mut parts: impl Stream<Item = ReceiveFolderRequest> + Unpin,
        place: &Path,
        answers: &mpsc::Sender<ReceiveFolderResponse>,
    ) -> io::Result<Option<PathBuf>> {
        let (queue, queued) = mpsc::channel(QUEUED_PARTS);
        let writer = CopyWriter {
            eviction: self.eviction.clone(),
            root: self.root().to_owned(),
            inventory_for_bytes: arrival.resumes.then_some(arrival.total_bytes),
            parts: queued,
            answers: answers.clone(),
            outdated: arrival.attempt.outdated.clone(),
        };
        let place = place.to_owned();
        let copy = spawn_blocking(move || writer.write(&place));
        loop {
            // The writer may fail while the source waits for its inventory.
            let part = tokio::select! {
                part = parts.next() => part,
                () = queue.closed() => None,
            };
            let Some(part) = part else { break };
            let is_end = part.is_last && part.changes.as_ref().is_some_and(|changes| changes.ends_pass);
            if queue.send(part).await.is_err() || is_end {
                break;
            }
        }
        drop(queue);
        copy.await?
    }

    /// Refuses what would otherwise fail only after the pods have stopped. The copy grows in `place`.
    async fn prepare_arrival(&self, arrival: &FolderArrival<'_>, place: &Path) -> Result<(), VolumeError> {
        arrival.find_replaced(&self.take_inventory(self.fetch_volumes().await?).await?)?;
        if arrival.volume.owner.content == FolderContent::Files {
            return self.make_room_for_rest(arrival.total_bytes, place).await.map(drop);
        }
        let image_bytes = arrival.volume.capacity_bytes.try_into().unwrap_or(u64::MAX);
        let missing_bytes = self.make_room_for_rest(image_bytes, place).await?;
        Ok(self.eviction.check_disk_room(self.root(), missing_bytes)?)
    }

    async fn put_in_place(&self, copy: &Path, arrival: &FolderArrival<'_>) -> Result<(), VolumeError> {
        let volume = &arrival.volume;
        let image = copy.join(IMAGE_FILE);
        if volume.owner.content != FolderContent::Files && fs::exists(&image)? {
            local_disk::reserve(&image, 0, &self.eviction).await?;
        }
        let _turn = self.turn.lock().await;
        let inventory = self.take_inventory(self.fetch_volumes().await?).await?;
        let displaced = arrival
            .find_replaced(&inventory)?
            .map(|earlier| DisplacedFolder { from: earlier.clone(), to: earlier.as_kept(self.clock.now()) });
        tracing::info!(volume = volume.name, "putting the copy of a moving volume in place");
        let copy = copy.to_owned();
        let owner = FolderOwner { is_arriving: true, ..volume.owner.clone() };
        let folder = VolumeFolder { owner: Some(owner), ..volume.folder() };
        self.on_disk(move |store| store.swap_in(&copy, &folder, displaced.as_ref())).await
    }
}

/// Writes the parts of a move on a thread of its own.
struct CopyWriter {
    eviction: EvictionConfig,
    /// The folder of the volumes, whose disk must not fill up.
    root: PathBuf,
    /// The size of the volume, if its source waits for an inventory.
    inventory_for_bytes: Option<u64>,
    parts: mpsc::Receiver<ReceiveFolderRequest>,
    answers: mpsc::Sender<ReceiveFolderResponse>,
    outdated: CancellationToken,
}

impl CopyWriter {
    fn write(mut self, place: &Path) -> io::Result<Option<PathBuf>> {
        let mut receiver = TreeReceiver::new(place)?;
        if let Some(total_bytes) = self.inventory_for_bytes {
            match receiver.send_inventory(total_bytes, &mut |part| self.answer(Some(part))) {
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(None),
                sent => sent?,
            }
        }
        while let Some(ReceiveFolderRequest { changes, is_last, .. }) = self.parts.blocking_recv() {
            let changes = changes.unwrap_or_default();
            let ends_pass = changes.ends_pass;
            self.eviction.check_disk_room(&self.root, 0)?;
            receiver.apply(changes)?;
            if ends_pass && is_last {
                return receiver.finish().map(Some);
            }
            if ends_pass && self.answer(None).is_err() {
                break;
            }
        }
        Ok(None)
    }

    /// A leader that has vanished reads no answer, and must not hold up the next attempt.
    fn answer(&self, inventory: Option<CopyInventory>) -> io::Result<()> {
        let send = self.outdated.run_until_cancelled(self.answers.send(ReceiveFolderResponse { inventory }));
        match Handle::current().block_on(send) {
            Some(Ok(())) => Ok(()),
            _ => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }
}
