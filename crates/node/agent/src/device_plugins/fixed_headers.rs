//! Makes the registration of every plugin valid HTTP/2.
//!
//! Many Go plugins send the path of the socket as `:authority`, and h2 resets such a request. The socket has
//! only one method, so each header block is replaced, unread, with that method's.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, copy, sink};

const PREFACE_BYTES: u64 = 24;
const HEADERS_FRAME: u8 = 1;
const CONTINUATION_FRAME: u8 = 9;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// In HPACK, by its static table: `:method POST`, `:scheme http`, `:path` and `content-type`.
const REGISTER_HEADERS: &[u8] = b"\x83\x86\x04\x1e/v1beta1.Registration/Register\x0f\x10\x10application/grpc";

/// Copies the frames of a client until either side fails or ends.
pub(super) async fn copy_frames(
    mut client: impl AsyncRead + Unpin,
    mut server: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    copy(&mut (&mut client).take(PREFACE_BYTES), &mut server).await?;
    loop {
        let mut head = [0; 9];
        client.read_exact(&mut head).await?;
        let [high, middle, low, kind, flags, stream @ ..] = head;
        let payload = &mut (&mut client).take(u32::from_be_bytes([0, high, middle, low]).into());
        if kind == HEADERS_FRAME {
            let head = [0, 0, REGISTER_HEADERS.len() as u8, kind, (flags & END_STREAM) | END_HEADERS];
            server.write_all(&[&head[..], &stream, REGISTER_HEADERS].concat()).await?;
        } else if kind != CONTINUATION_FRAME {
            server.write_all(&head).await?;
            copy(payload, &mut server).await?;
        }
        copy(payload, &mut sink()).await?;
    }
}
