//! Streams a backup. It is encoded from an O(1) clone of the state as fast as the client reads, so it
//! holds up no write and needs no second copy in memory.

use futures::stream::{self, BoxStream, StreamExt as _};
use tonic::Status;
use xebec_api::error::ApiError;
use xebec_backup::BackupContent;
use xebec_rpc::v1::BackupResponse;
use xebec_rpc::v1::backup_response::{Part, Summary};
use xebec_state::State;

use super::api_error;
use crate::master::MasterContext;

pub(super) type BackupStream = BoxStream<'static, Result<BackupResponse, Status>>;

/// Opens a backup with every write that any master acknowledged before this call.
pub(super) async fn open_stream(master: &MasterContext) -> Result<BackupStream, ApiError> {
    master.node.barrier().await.map_err(api_error)?;
    let state = State::clone(&master.node.state());
    let summary = Summary { revision: state.revision(), objects: state.object_count() as u64 };
    let taken_at_us = master.now().as_microsecond();
    let archive = BackupContent { taken_at_us, sealing_key: master.sealing_key.clone(), state };
    let parts = archive.encode().map(Part::Data).chain([Part::Summary(summary)]);
    let responses = stream::iter(parts).then(|part| async {
        // Encoding never waits, and Raft's heartbeats need this thread too.
        tokio::task::yield_now().await;
        Ok(BackupResponse { part: Some(part) })
    });
    Ok(responses.take_until(master.stop.clone().cancelled_owned()).boxed())
}
