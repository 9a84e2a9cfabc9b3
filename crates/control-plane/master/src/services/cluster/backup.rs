//! Streams a backup. It is encoded from an O(1) clone of the state as fast as the client reads, so it
//! holds up no write and needs no second copy in memory.

use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use tonic::Status;
use xebec_apimachinery::error::ApiError;
use xebec_cluster_backup::BackupContent;
use xebec_history::HistoryQuery;
use xebec_rpc::v1::BackupResponse;
use xebec_rpc::v1::backup_response::{Part, Summary};
use xebec_state::{Key, Operation, State, Transaction};

use super::api_error;
use crate::master::MasterContext;

pub(crate) type BackupStream = BoxStream<'static, Result<BackupResponse, Status>>;

/// Opens a backup with every write that any master acknowledged before this call.
pub(crate) async fn open_stream(master: &MasterContext) -> Result<BackupStream, ApiError> {
    master.node.barrier().await.map_err(api_error)?;
    let state = State::clone(&master.node.state());
    let summary = Summary { revision: state.revision(), objects: state.object_count() as u64 };
    let taken_at_us = master.now().as_microsecond();
    let archive =
        BackupContent { taken_at_us, sealing_key: master.sealing_key.clone(), state, history: Vec::new() };
    let (start, objects) = archive.encode_split();
    let first_page = (master.node.clone(), Some(HistoryQuery::copy(0..summary.revision + 1)));
    let history = stream::try_unfold(first_page, |(node, query)| async {
        let Some(query) = query else { return Ok::<_, Status>(None) };
        let page = node.export_history(query).await?;
        Ok(Some((stream::iter(BackupContent::encode_history(page.records)).map(Ok), (node, page.next))))
    });
    let chunks = stream::iter([Ok(start)]).chain(history.try_flatten()).chain(stream::iter(objects).map(Ok));
    let responses = chunks.and_then(|chunk| async {
        // Encoding never waits, and Raft's heartbeats need this thread too.
        tokio::task::yield_now().await;
        Ok(BackupResponse { part: Some(Part::Data(chunk)) })
    });
    let node = master.node.clone();
    let time = master.now().as_second().to_string();
    let record = stream::once(async move {
        let transaction = Transaction {
            operations: vec![Operation::Put(last_backup_key(), time.into())],
            ..Transaction::default()
        };
        // The client ends the call after the summary. A backup is good without this record.
        tokio::spawn(async move { node.propose(&transaction).await });
        Ok(BackupResponse { part: Some(Part::Summary(summary)) })
    });
    Ok(responses.chain(record).take_until(master.stop.clone().cancelled_owned()).boxed())
}

/// When a master last sent a whole backup, in seconds since 1970. 0 if none has.
pub(crate) fn last_backup_time(state: &State) -> u64 {
    state.get(&last_backup_key()).and_then(|entry| serde_json::from_slice(&entry.value).ok()).unwrap_or(0)
}

fn last_backup_key() -> Key {
    Key::new("xebec/cluster", "", "last-backup")
}
