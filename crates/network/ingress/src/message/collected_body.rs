//! Reads a request body to its end before the endpoint gets it. Many servers take a body without a length for an
//! empty one.
//!
//! A short body stays in memory. A longer one goes into a file without a name, so nothing outlives its request.

use std::io;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use futures::StreamExt as _;
use http::StatusCode;
use http_body_util::BodyExt as _;
use hyper::body::Frame;
use nix::sys::statvfs::fstatvfs;
use tokio::fs::File;
use tokio::io::{AsyncSeekExt as _, AsyncWriteExt as _};
use tokio_util::io::ReaderStream;
use xebec_ingress_routes::ErrorReason;
use xebec_shares::{SharePermit, SharedLimit};

use super::body_copy::MAX_COPY_BYTES as PIECE_BYTES;
use super::request_body::RequestBody;
use super::timed_body::BodyError;
use super::upload_progress::{UploadProgress, UploadState};

/// The limit for the files of one pod.
pub(crate) const MAX_COLLECTED_BYTES: usize = 64 << 30;
/// The disk keeps this many free bytes for each byte of the files. Any client can fill them, and a full disk evicts pods.
const FREE_SPACE_FACTOR: u64 = 4;
const NO_ROOM: ErrorReason = ErrorReason::new(
    StatusCode::INSUFFICIENT_STORAGE,
    "the ingress has no room to collect the body: send a Content-Length",
);

/// A whole body in a file.
pub(crate) struct CollectedBody {
    pieces: ReaderStream<File>,
    pub(super) bytes_left: u64,
    pub(super) upload: UploadProgress,
    _room: SharePermit,
}

impl CollectedBody {
    pub(super) fn poll_frame(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let piece = ready!(self.pieces.poll_next_unpin(context)).transpose()?;
        self.bytes_left -= piece.as_ref().map_or(0, Bytes::len) as u64;
        self.upload.set(if self.bytes_left == 0 { UploadState::Sent } else { UploadState::WaitsForEndpoint });
        Poll::Ready(piece.map(|piece| Ok(Frame::data(piece))))
    }
}

/// Returns a body of known length, without trailers.
pub(crate) async fn collect(
    mut body: RequestBody,
    space: &SharedLimit,
    namespace: &str,
) -> Result<RequestBody, ErrorReason> {
    let mut piece = read_piece(&mut body).await?;
    if piece.len() < PIECE_BYTES {
        return Ok(RequestBody::Stored(piece));
    }
    let mut file = File::from(tempfile::tempfile().map_err(report_disk_error)?);
    let mut room = space.adopt(namespace, 0);
    let mut total_bytes = 0;
    loop {
        total_bytes += piece.len();
        room.try_resize(total_bytes).map_err(|_| NO_ROOM)?;
        let disk = fstatvfs(&file).map_err(|errno| report_disk_error(errno.into()))?;
        if disk.blocks_available() * disk.fragment_size() < FREE_SPACE_FACTOR * space.held() as u64 {
            return Err(NO_ROOM);
        }
        file.write_all(&piece).await.map_err(report_disk_error)?;
        if piece.len() < PIECE_BYTES {
            break;
        }
        piece = read_piece(&mut body).await?;
    }
    file.flush().await.map_err(report_disk_error)?;
    file.rewind().await.map_err(report_disk_error)?;
    Ok(RequestBody::Collected(Box::new(CollectedBody {
        pieces: ReaderStream::with_capacity(file, PIECE_BYTES),
        bytes_left: total_bytes as u64,
        upload: UploadProgress::start(),
        _room: room,
    })))
}

/// Only the last piece is shorter than [`PIECE_BYTES`].
async fn read_piece(body: &mut RequestBody) -> Result<Bytes, ErrorReason> {
    let mut piece = BytesMut::new();
    while piece.len() < PIECE_BYTES
        && let Some(frame) = body.frame().await
    {
        let frame = frame.map_err(|error| error.reason_for_client())?;
        piece.extend_from_slice(&frame.into_data().unwrap_or_default());
    }
    Ok(piece.freeze())
}

fn report_disk_error(error: io::Error) -> ErrorReason {
    tracing::warn!(%error, "cannot write an upload to a temporary file");
    NO_ROOM
}
