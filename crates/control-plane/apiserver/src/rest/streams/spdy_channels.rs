//! `exec` and `attach` over SPDY: translates between its streams and the channel messages of a WebSocket.
//!
//! The client opens one stream for each channel, and reads none before all are open. Output waits for that.

use std::sync::OnceLock;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::future::BoxFuture;
use tokio::sync::{Notify, mpsc};

use super::channels::{self, CLOSE, RESIZE, STDIN};
use super::socket::{INPUT_CAPACITY, SocketReader};
use super::spdy::{self, Frame, Inflater};

/// The `streamType` of each channel.
const STREAM_TYPES: [&str; 5] = ["stdin", "stdout", "stderr", "error", "resize"];
/// How long a client may take to open its streams, as in the kubelet.
const OPEN_TIMEOUT: Duration = Duration::from_secs(30);

type ChannelSession = Box<dyn FnOnce(SocketReader, mpsc::Sender<Bytes>) -> BoxFuture<'static, ()> + Send>;

/// Methods return `None` when the client disconnects or breaks the protocol.
struct ChannelStreams {
    /// The stream of each channel.
    streams: [OnceLock<u32>; STREAM_TYPES.len()],
    expected: usize,
    all_open: Notify,
    outgoing: mpsc::Sender<Bytes>,
}

/// Runs a session of channel messages for a client that opens `expected` streams.
pub(super) async fn run(
    expected: usize,
    incoming: SocketReader,
    outgoing: mpsc::Sender<Bytes>,
    session: ChannelSession,
) {
    let streams = ChannelStreams { streams: Default::default(), expected, all_open: Notify::new(), outgoing };
    let (input, session_input) = mpsc::channel(INPUT_CAPACITY);
    let (session_output, output) = mpsc::channel(1);
    let translation = async {
        tokio::select! {
            _ = streams.read(incoming, input) => {}
            _ = streams.write(output) => {}
        }
    };
    tokio::join!(translation, session(session_input, session_output));
}

impl ChannelStreams {
    async fn read(&self, mut incoming: SocketReader, input: mpsc::Sender<Bytes>) -> Option<()> {
        let mut buffer = BytesMut::new();
        let mut inflater = Inflater::new();
        loop {
            match spdy::decode(&mut buffer).ok()? {
                None => buffer.extend_from_slice(&incoming.recv().await?),
                Some(Frame::SynStream { stream, headers, fin }) => {
                    self.accept(stream, inflater.headers(&headers).ok()?.get("streamtype")).await?;
                    self.forward(&input, stream, &[], fin).await;
                }
                Some(Frame::Headers { headers }) => drop(inflater.headers(&headers).ok()?),
                Some(Frame::Data { stream, data, fin }) => self.forward(&input, stream, &data, fin).await,
                Some(Frame::RstStream { stream }) => self.forward(&input, stream, &[], true).await,
                Some(Frame::Ping { id }) => self.send(spdy::ping(id)).await?,
                Some(Frame::GoAway) => {}
            }
        }
    }

    async fn accept(&self, stream: u32, stream_type: &str) -> Option<()> {
        let channel = STREAM_TYPES.iter().position(|name| *name == stream_type)?;
        self.streams[channel].set(stream).ok()?;
        let open = self.streams.iter().filter_map(OnceLock::get).count();
        self.send(spdy::syn_reply(stream, &spdy::empty_headers(open == 1))).await?;
        if open == self.expected {
            self.all_open.notify_one();
        }
        Some(())
    }

    async fn forward(&self, input: &mpsc::Sender<Bytes>, stream: u32, data: &[u8], fin: bool) {
        let Some(channel) = [STDIN, RESIZE].into_iter().find(|channel| self.stream(*channel) == Some(stream))
        else {
            return;
        };
        let data = (!data.is_empty()).then(|| channels::message(channel, data));
        let end = fin.then(|| channels::message(CLOSE, &[channel]));
        for message in data.into_iter().chain(end) {
            // If the process has ended, its last output must still be sent.
            let _ = input.send(message).await;
        }
    }

    async fn write(&self, mut output: mpsc::Receiver<Bytes>) -> Option<()> {
        tokio::time::timeout(OPEN_TIMEOUT, self.all_open.notified()).await.ok()?;
        while let Some(message) = output.recv().await {
            if let [channel, data @ ..] = &message[..]
                && !data.is_empty()
                && let Some(stream) = self.stream(*channel)
            {
                self.send(spdy::data(stream, data, false)).await?;
            }
        }
        let ends = self
            .streams
            .iter()
            .filter_map(OnceLock::get)
            .flat_map(|stream| spdy::data(*stream, &[], true))
            .collect();
        self.send(ends).await
    }

    fn stream(&self, channel: u8) -> Option<u32> {
        self.streams.get(usize::from(channel))?.get().copied()
    }

    async fn send(&self, frames: Bytes) -> Option<()> {
        self.outgoing.send(frames).await.ok()
    }
}
