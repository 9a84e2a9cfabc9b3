//! A tunnel carries a connection between a master and an agent in the messages of a gRPC stream.

use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt as _, stream};
use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::MAX_HTTP2_FRAME_BYTES;

/// What a tunnel buffers in each direction, and sends at once. With its framing, it fits into one frame of HTTP/2.
pub const BUFFER_BYTES: usize = MAX_HTTP2_FRAME_BYTES as usize - 1024;
/// Most tunnels carry a terminal or a log, and wait with a buffer of this size.
const QUIET_BYTES: usize = 4 << 10;

/// The data for the messages, up to the end of `reader` or its first error.
pub fn read_frames(reader: impl AsyncRead + Unpin) -> impl Stream<Item = Bytes> {
    stream::unfold((reader, QUIET_BYTES), |(mut reader, capacity)| async move {
        let mut frame = BytesMut::with_capacity(capacity);
        let length = reader.read_buf(&mut frame).await.ok().filter(|length| *length > 0)?;
        let next_capacity = if length < QUIET_BYTES { QUIET_BYTES } else { BUFFER_BYTES };
        Some((frame.freeze(), (reader, next_capacity)))
    })
    .fuse()
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn frames_are_large_only_while_much_data_waits() {
        let burst = vec![1; QUIET_BYTES + BUFFER_BYTES + 10];
        let later = vec![2; QUIET_BYTES + 1];
        let lengths = read_frames(burst.as_slice().chain(later.as_slice())).map(|frame| frame.len());
        let lengths = lengths.collect::<Vec<_>>().now_or_never().expect("nothing waits");
        assert_eq!(lengths, [QUIET_BYTES, BUFFER_BYTES, 10, QUIET_BYTES, 1]);
    }
}
