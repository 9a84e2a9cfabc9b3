//! `xebec.node.v1.Folders`: lists, purges, archives, moves and backs up the folders of this node's local-path volumes.

use std::future::ready;
use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::{StreamReader, SyncIoBridge};
use tokio_util::sync::CancellationToken;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status, Streaming};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_node_rpc::RESUMES_HEADER;
use xebec_node_rpc::v1::folders_server::Folders;
use xebec_node_rpc::v1::{
    ExportFolderRequest, FindDataRequest, FindDataResponse, FromWorker, ImportFolderRequest,
    ListFoldersRequest, ListFoldersResponse, ReceiveFolderRequest, ReceiveFolderResponse, SendFolderRequest,
    SendFolderResponse, ToWorker,
};
use xebec_rpc::v1::volume_folder::State;
use xebec_rpc::v1::{self, ArchivePart, ImportVolumeResponse, PurgeVolumeRequest, PurgeVolumeResponse};
use xebec_volume_records::local_disk::FolderContent;

use super::unavailable;
use crate::pod::volumes::VolumeError;
use crate::volume_backups::BackupJobs;
use crate::volume_folders::VolumeFolders;
use crate::volume_folders::imports::ImportOutcome;
use crate::volume_folders::store::VolumeFolder;

/// The messages that wait for the tunnel.
const QUEUED_ANSWERS: usize = 4;

type AnswerStream<T> = BoxStream<'static, Result<T, Status>>;

#[derive(Clone)]
pub(crate) struct FolderService {
    pub(crate) folders: Arc<VolumeFolders>,
    pub(crate) backups: BackupJobs,
}

impl FolderService {
    fn describe(&self, folder: VolumeFolder) -> v1::VolumeFolder {
        let path = self.folders.store.path(&folder);
        let kept_until = folder.deleted_at().and_then(|time| time.checked_add(self.folders.retention).ok());
        let state = if kept_until.is_some() { State::Kept } else { State::Orphaned };
        let owner = folder.owner.unwrap_or_default();
        let lineage = owner.lineage.map(|lineage| v1::FolderLineage {
            origin_uid: lineage.origin_uid,
            earlier_volumes: lineage.earlier_volumes,
            moves: owner.moves,
            is_arriving: owner.is_arriving,
            is_replicated: owner.content == FolderContent::ReplicatedImage,
        });
        v1::VolumeFolder {
            lineage,
            volume: folder.volume,
            path: path.display().to_string(),
            state: state.into(),
            namespace: owner.namespace,
            claim: owner.claim,
            claim_uid: owner.claim_uid,
            used_bytes: self.folders.sizes.used_bytes(&path),
            kept_until: kept_until.map(rfc3339).unwrap_or_default(),
            is_replaced: owner.is_replaced,
            moved_to: owner.moved_to.unwrap_or_default(),
            ..v1::VolumeFolder::default()
        }
    }
}

#[tonic::async_trait]
impl Folders for FolderService {
    type ExportStream = AnswerStream<ArchivePart>;
    type SendStream = AnswerStream<SendFolderResponse>;
    type ReceiveStream = AnswerStream<ReceiveFolderResponse>;
    type RunJobStream = AnswerStream<FromWorker>;

    async fn list(
        &self,
        request: Request<ListFoldersRequest>,
    ) -> Result<Response<ListFoldersResponse>, Status> {
        let ListFoldersRequest { namespace, with_sizes } = request.into_inner();
        let mut folders = self.folders.list().await.map_err(unavailable)?;
        if !namespace.is_empty() {
            folders.retain(|folder| folder.owner.as_ref().is_none_or(|owner| owner.namespace == namespace));
        }
        if with_sizes {
            self.folders
                .sizes
                .refresh(folders.iter().map(|folder| self.folders.store.path(folder)).collect())
                .await;
        }
        let folders = folders.into_iter().map(|folder| self.describe(folder)).collect();
        Ok(Response::new(ListFoldersResponse { folders }))
    }

    async fn purge(
        &self,
        request: Request<PurgeVolumeRequest>,
    ) -> Result<Response<PurgeVolumeResponse>, Status> {
        let path = request.into_inner().path;
        let folders = self.folders.clone();
        // A task of its own keeps its turn until the folder is gone, also if the caller leaves.
        let removal = tokio::spawn(async move { folders.purge(Path::new(&path)).await });
        if removal.await.map_err(unavailable)?.map_err(unavailable)? {
            return Ok(Response::new(PurgeVolumeResponse {}));
        }
        Err(Status::failed_precondition(
            "path: no such folder, or a pod or a claim needs it: see `xctl volume list -A`",
        ))
    }

    async fn export(
        &self,
        request: Request<ExportFolderRequest>,
    ) -> Result<Response<Self::ExportStream>, Status> {
        let volume = request.into_inner().volume;
        let folders = self.folders.clone();
        let runtime = self.backups.runtime.clone();
        let cancel = CancellationToken::new();
        let running = cancel.clone().drop_guard();
        let parts = answer_with(|parts| async move {
            folders.export(&volume, &*runtime, PartWriter(parts), &cancel).await
        });
        // The caller may leave before the first part, while the files are being copied.
        let cancel_when_dropped = move |_: &_| {
            let _held = &running;
        };
        Ok(parts.map(|parts| parts.inspect(cancel_when_dropped).boxed()))
    }

    async fn import(
        &self,
        request: Request<Streaming<ImportFolderRequest>>,
    ) -> Result<Response<ImportVolumeResponse>, Status> {
        let mut parts = request.into_inner();
        let first = parts.message().await?.unwrap_or_default();
        let more = parts.map(|part| part.map(|part| part.data).map_err(io::Error::other));
        let archive = SyncIoBridge::new(StreamReader::new(stream::iter([Ok(first.data)]).chain(more)));
        match Box::pin(self.folders.clone().import(&first.volume, archive)).await.map_err(refusal)? {
            ImportOutcome::Done => Ok(Response::new(ImportVolumeResponse {})),
            ImportOutcome::Measured { size_bytes } => Err(Status::resource_exhausted(format!(
                "its {} MiB fit on the node only without the kept data of deleted claims: import it again, which \
                 removes the oldest",
                size_bytes.div_ceil(1 << 20)
            ))),
        }
    }

    async fn send(
        &self,
        request: Request<Streaming<SendFolderRequest>>,
    ) -> Result<Response<Self::SendStream>, Status> {
        let mut requests = request.into_inner();
        let first = requests.message().await?.unwrap_or_default();
        let folders = self.folders.clone();
        Ok(offer_to_resume(answer_with(|answers| async move {
            folders.send_folder(first, until_error(requests), &answers).await
        })))
    }

    async fn receive(
        &self,
        request: Request<Streaming<ReceiveFolderRequest>>,
    ) -> Result<Response<Self::ReceiveStream>, Status> {
        let mut parts = request.into_inner();
        let first = parts.message().await?.unwrap_or_default();
        let volume = Object::from_json(&first.volume)
            .map_err(|error| Status::invalid_argument(format!("volume: {error}")))?;
        let folders = self.folders.clone();
        Ok(offer_to_resume(answer_with(|answers| async move {
            folders.receive_folder(&volume, first, until_error(parts), &answers).await
        })))
    }

    async fn run_job(
        &self,
        request: Request<Streaming<ToWorker>>,
    ) -> Result<Response<Self::RunJobStream>, Status> {
        let backups = self.backups.clone();
        Ok(answer_with(|answers| async move {
            backups.run(until_error(request.into_inner()), answers).await;
            Ok(())
        }))
    }

    async fn find_data(
        &self,
        request: Request<FindDataRequest>,
    ) -> Result<Response<FindDataResponse>, Status> {
        let FindDataRequest { volume, order_id } = request.into_inner();
        let is_present = if order_id.is_empty() {
            Box::pin(self.folders.has_data(&volume)).await
        } else {
            Box::pin(self.folders.is_restored(&volume, &order_id)).await
        };
        Ok(Response::new(FindDataResponse { is_present: is_present.map_err(refusal)? }))
    }
}

/// Streams what `work` sends, and then its error. The work is a task, so that it keeps its turn until a change of the
/// folders is done. It ends when it finds that its caller has left.
fn answer_with<T, F>(work: impl FnOnce(mpsc::Sender<T>) -> F) -> Response<AnswerStream<T>>
where
    T: Send + 'static,
    F: Future<Output = Result<(), VolumeError>> + Send + 'static,
{
    let (sender, answers) = mpsc::channel(QUEUED_ANSWERS);
    let task = tokio::spawn(Box::pin(work(sender)));
    let failure =
        async { task.await.map_err(unavailable).and_then(|outcome| outcome.map_err(refusal)).err() };
    let end = stream::once(failure).filter_map(|failure| ready(failure.map(Err)));
    Response::new(ReceiverStream::new(answers).map(Ok).chain(end).boxed())
}

fn offer_to_resume<T>(mut response: Response<T>) -> Response<T> {
    response.metadata_mut().insert(RESUMES_HEADER, MetadataValue::from_static("true"));
    response
}

fn until_error<T: Send + 'static>(messages: Streaming<T>) -> BoxStream<'static, T> {
    tokio_stream::StreamExt::map_while(messages, Result::ok).boxed()
}

/// Only the masters' absence, and other work on the volume, pass by themselves.
fn refusal(error: VolumeError) -> Status {
    match error {
        VolumeError::Api(_) | VolumeError::OutdatedMove(_) => unavailable(error),
        VolumeError::Held(_) => Status::aborted(error.to_string()),
        _ => Status::failed_precondition(error.to_string()),
    }
}

/// Sends each write as a message. Blocks.
struct PartWriter(mpsc::Sender<ArchivePart>);

impl io::Write for PartWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part = ArchivePart { data: Bytes::copy_from_slice(bytes) };
        self.0.blocking_send(part).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
