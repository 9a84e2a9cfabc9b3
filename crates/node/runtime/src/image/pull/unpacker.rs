//! Unpacks layers while they download, and moves them into the store once both digests match.
//!
//! Each layer has its own thread. It waits for the network, and so must not occupy tokio's blocking
//! pool, which the removal of pods needs. When the outcome is dropped, the thread stops,
//! removes its files and exits.

use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, thread};

use bytes::{Buf as _, Bytes};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use xebec_file_tree::remove_tree;

use super::resolve::RemoteLayer;
use crate::RuntimeError;
use crate::image::layer::{publish_layer, unpack_until};
use crate::image::pull_dir::PullDir;
use crate::image::{PullError, PullErrorKind};

/// How far a download may be ahead. A chunk has up to about 400 KiB.
const QUEUED_CHUNKS: usize = 8;

/// The unpacking threads of one pull.
pub(super) struct LayerUnpacker {
    staging: Arc<PullDir>,
    tenant: String,
    threads: TaskTracker,
}

impl LayerUnpacker {
    pub(super) fn new(staging: Arc<PullDir>, tenant: &str) -> LayerUnpacker {
        LayerUnpacker { staging, tenant: tenant.to_owned(), threads: TaskTracker::new() }
    }

    /// Returns the input for the compressed layer, and the outcome.
    pub(super) fn start(
        &self,
        layer: RemoteLayer,
        target: PathBuf,
    ) -> Result<(mpsc::Sender<Bytes>, impl Future<Output = Result<(), PullError>>), RuntimeError> {
        let (input, chunks) = mpsc::channel(QUEUED_CHUNKS);
        let (report, outcome) = oneshot::channel();
        let staging = self.staging.clone();
        let tenant = self.tenant.clone();
        let running = self.threads.token();
        let cancel = CancellationToken::new();
        let cancel_on_drop = cancel.clone().drop_guard();
        let spawned = thread::Builder::new().name("unpack-layer".into()).spawn(move || {
            let partial = staging.path().join(layer.diff_id.hex());
            let source = ChunkReader { chunks, current: Bytes::new() };
            // The pull may have been canceled.
            let _ = report.send(unpack_verified(source, &layer, &partial, &target, &tenant, &cancel));
            // Otherwise, an async task would delete these files when it drops the directory.
            let _ = remove_tree(&partial);
            drop((staging, running));
        });
        spawned.map_err(|error| RuntimeError::io("starting a thread", error))?;
        Ok((input, async move {
            let _cancel_on_drop = cancel_on_drop;
            outcome.await.map_err(|_| PullError::corrupt("layer", "unpacking panicked"))?
        }))
    }

    /// Waits until all threads have cleaned up.
    pub(super) async fn join(self) {
        self.threads.close();
        self.threads.wait().await;
    }
}

fn unpack_verified(
    source: impl Read,
    layer: &RemoteLayer,
    partial: &Path,
    target: &Path,
    tenant: &str,
    cancel: &CancellationToken,
) -> Result<(), PullError> {
    let subject = format!("layer {}", layer.digest);
    let disk_error =
        |error: io::Error| PullError::new(PullErrorKind::Disk, format!("unpacking {subject}: {error}"));
    fs::create_dir(partial).map_err(disk_error)?;
    let unpacked = unpack_until(source, partial, tenant, cancel).map_err(|error| match error.kind() {
        ErrorKind::StorageFull
        | ErrorKind::QuotaExceeded
        | ErrorKind::ReadOnlyFilesystem
        | ErrorKind::PermissionDenied => disk_error(error),
        _ => PullError::corrupt(&subject, error),
    })?;
    if unpacked.digest != layer.digest {
        return Err(PullError::corrupt(&subject, "the content does not match its digest"));
    }
    if unpacked.diff_id != layer.diff_id {
        return Err(PullError::corrupt(&subject, "the content does not match the diff id in the config"));
    }
    publish_layer(partial, target).map_err(disk_error)
}

struct ChunkReader {
    chunks: mpsc::Receiver<Bytes>,
    current: Bytes,
}

impl Read for ChunkReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() {
            let Some(chunk) = self.chunks.blocking_recv() else { return Ok(0) };
            self.current = chunk;
        }
        (&mut self.current).reader().read(buffer)
    }
}
