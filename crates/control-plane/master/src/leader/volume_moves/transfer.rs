//! Passes the changes of a folder from one node to another, one part at a time.

use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use xebec_apimachinery::object::Object;
use xebec_apiserver::Outbound;
use xebec_node_rpc::v1::folders_client::FoldersClient;
use xebec_node_rpc::v1::{
    ReceiveFolderRequest, ReceiveFolderResponse, SendFolderRequest, SendFolderResponse,
};
use xebec_volume_records::local_disk::is_local_disk;
use xebec_volume_records::local_path::folder_node;

use super::MoveError;

/// The messages that wait for a tunnel.
const QUEUED_MESSAGES: usize = 4;

pub(super) struct FolderTransfer {
    source: NodeCall<SendFolderRequest, SendFolderResponse>,
    target: NodeCall<ReceiveFolderRequest, ReceiveFolderResponse>,
    /// The pass that is being copied.
    pass: Option<SendFolderRequest>,
}

pub(super) struct PassProgress {
    pub(super) visited_bytes: u64,
    pub(super) total_bytes: u64,
}

/// A call with a stream in each direction.
struct NodeCall<Q, A> {
    node: String,
    requests: mpsc::Sender<Q>,
    answers: Streaming<A>,
}

impl<Q, A> NodeCall<Q, A> {
    async fn send(&mut self, request: Q) -> Result<(), MoveError> {
        let sent = tokio::select! {
            sent = self.requests.send(request) => sent.is_ok(),
            // A node speaks out of turn only to say why it has given up.
            answer = self.answers.message() => return Err(self.explain(answer.err())),
        };
        if sent {
            return Ok(());
        }
        let failure = self.answers.message().await.err();
        Err(self.explain(failure))
    }

    async fn receive(&mut self) -> Result<A, MoveError> {
        match self.answers.message().await {
            Ok(Some(answer)) => Ok(answer),
            ended => Err(self.explain(ended.err())),
        }
    }

    fn explain(&self, failure: Option<tonic::Status>) -> MoveError {
        let failure = failure.unwrap_or_else(|| tonic::Status::unavailable("it has ended the transfer"));
        MoveError::on_node(&self.node, &failure)
    }
}

impl FolderTransfer {
    /// `planned` is the volume as it will be after the move.
    pub(super) async fn open(
        outbound: &Outbound,
        volume: &Object,
        planned: &Object,
    ) -> Result<Self, MoveError> {
        let source = folder_node(volume).unwrap_or_default();
        let target = folder_node(planned).unwrap_or_default();
        let (parts, stream) = start_with(ReceiveFolderRequest {
            volume: planned.to_json().into(),
            needs_new_image: is_local_disk(planned) && !is_local_disk(volume),
            ..Default::default()
        });
        let answers = FoldersClient::new(outbound.node_channel(target).await?).receive(stream).await;
        let answers = answers.map_err(|status| MoveError::on_node(target, &status))?.into_inner();
        let target = NodeCall { node: target.to_owned(), requests: parts, answers };

        let (passes, stream) =
            start_with(SendFolderRequest { volume: volume.name().to_owned(), is_last: false });
        let answers = FoldersClient::new(outbound.node_channel(source).await?).send(stream).await;
        let answers = answers.map_err(|status| MoveError::on_node(source, &status))?.into_inner();
        let source = NodeCall { node: source.to_owned(), requests: passes, answers };
        Ok(Self { source, target, pass: None })
    }

    pub(super) async fn begin_pass(&mut self, is_last: bool) -> Result<(), MoveError> {
        assert!(self.pass.is_none(), "a pass is copied to its end");
        let pass = SendFolderRequest { volume: String::new(), is_last };
        self.source.send(pass.clone()).await?;
        self.pass = Some(pass);
        Ok(())
    }

    /// `None` once the target has the whole pass on its disk.
    pub(super) async fn copy_part(&mut self) -> Result<Option<PassProgress>, MoveError> {
        let Some(SendFolderRequest { is_last, .. }) = self.pass else { return Ok(None) };
        let SendFolderResponse { changes, total_bytes } = self.source.receive().await?;
        let changes = changes.unwrap_or_default();
        let progress = PassProgress { visited_bytes: changes.visited_bytes, total_bytes };
        let ends_pass = changes.ends_pass;
        self.target
            .send(ReceiveFolderRequest { changes: Some(changes), is_last, total_bytes, ..Default::default() })
            .await?;
        if ends_pass {
            self.target.receive().await?;
            self.pass = None;
        }
        Ok(Some(progress))
    }

    pub(super) async fn copy_whole_pass(&mut self, is_last: bool) -> Result<(), MoveError> {
        self.begin_pass(is_last).await?;
        while self.copy_part().await?.is_some() {}
        Ok(())
    }
}

/// A node answers a call only after its first message.
fn start_with<T>(first: T) -> (mpsc::Sender<T>, ReceiverStream<T>) {
    let (sender, receiver) = mpsc::channel(QUEUED_MESSAGES);
    assert!(sender.try_send(first).is_ok(), "a new channel has room");
    (sender, ReceiverStream::new(receiver))
}
