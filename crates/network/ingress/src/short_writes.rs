//! Writes a short message with `send`. `writev` passes through the kernel's file layer, which costs more than a copy.

use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncWrite, ReadBuf};

const MAX_JOINED_BYTES: usize = 2048;

/// Like `poll_write_vectored`.
pub(crate) fn poll_write_joined(
    stream: Pin<&mut impl AsyncWrite>,
    context: &mut Context<'_>,
    slices: &[IoSlice<'_>],
) -> Poll<io::Result<usize>> {
    if let [only] = slices {
        return stream.poll_write(context, only);
    }
    if slices.iter().map(|slice| slice.len()).sum::<usize>() > MAX_JOINED_BYTES {
        return stream.poll_write_vectored(context, slices);
    }
    let mut storage = [MaybeUninit::uninit(); MAX_JOINED_BYTES];
    let mut joined = ReadBuf::uninit(&mut storage);
    slices.iter().for_each(|slice| joined.put_slice(slice));
    stream.poll_write(context, joined.filled())
}
