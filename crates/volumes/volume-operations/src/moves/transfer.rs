//! Passes the changes of a folder from one node to another, one part at a time.

use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Response, Streaming};
use xebec_apimachinery::object::Object;
use xebec_apiserver::Outbound;
use xebec_node_rpc::RESUMES_HEADER;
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
    /// Whether the node can go on with an earlier attempt. An agent of release 0.4.0 cannot.
    resumes: bool,
}

impl<Q, A> NodeCall<Q, A> {
    fn new(
        node: &str,
        requests: mpsc::Sender<Q>,
        call: Result<Response<Streaming<A>>, tonic::Status>,
    ) -> Result<Self, MoveError> {
        let response = call.map_err(|status| MoveError::on_node(node, &status))?;
        let resumes = response.metadata().contains_key(RESUMES_HEADER);
        Ok(Self { node: node.to_owned(), requests, answers: response.into_inner(), resumes })
    }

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
        let first =
            SendFolderRequest { volume: volume.name().to_owned(), resumes: true, ..Default::default() };
        let (passes, stream) = start_with(first);
        let call = FoldersClient::new(outbound.node_channel(source).await?).send(stream).await;
        let mut source = NodeCall::new(source, passes, call)?;
        let total_bytes = if source.resumes { source.receive().await?.total_bytes } else { 0 };

        let (parts, stream) = start_with(ReceiveFolderRequest {
            volume: planned.to_json().into(),
            needs_new_image: is_local_disk(planned) && !is_local_disk(volume),
            resumes: source.resumes,
            total_bytes,
            ..Default::default()
        });
        let call = FoldersClient::new(outbound.node_channel(target).await?).receive(stream).await;
        let target = NodeCall::new(target, parts, call)?;
        let mut transfer = Self { source, target, pass: None };
        if transfer.source.resumes && transfer.target.resumes {
            transfer.copy_inventory().await?;
        }
        Ok(transfer)
    }

    /// Tells the source what the target has from an earlier attempt.
    async fn copy_inventory(&mut self) -> Result<(), MoveError> {
        loop {
            let part = self.target.receive().await?.inventory.ok_or_else(|| self.target.explain(None))?;
            let is_last = part.is_last;
            self.source.send(SendFolderRequest { inventory: Some(part), ..Default::default() }).await?;
            if is_last {
                return Ok(());
            }
        }
    }

    pub(super) async fn begin_pass(&mut self, is_last: bool) -> Result<(), MoveError> {
        assert!(self.pass.is_none(), "a pass is copied to its end");
        let pass = SendFolderRequest { is_last, ..Default::default() };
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
