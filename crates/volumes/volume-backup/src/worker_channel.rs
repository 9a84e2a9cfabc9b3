//! Both directions of the talk with a worker. On a pipe, each message follows its length.

use std::process::Stdio;

use anyhow::{Context as _, Result};
use futures::stream::{BoxStream, StreamExt as _};
use prost::Message as _;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::process::Command;
use tokio::sync::mpsc;
use tokio_util::codec::LengthDelimitedCodec;
use xebec_node_rpc::v1::{FromWorker, ToWorker, WorkerJob, to_worker};

/// The first argument with which the binary runs [`crate::worker_main`].
pub const WORKER_COMMAND: &str = "backup-worker";
/// The list of a folder is never split over packs. That of a million files fits.
pub const MAX_MESSAGE_BYTES: usize = 128 << 20;
/// A worker waits for an answer before it makes more calls.
pub(crate) const MAX_OPEN_CALLS: usize = 4;
/// All that a worker waits for fits, so no sender is held up.
pub(crate) const QUEUED_MESSAGES: usize = MAX_OPEN_CALLS + 2;
pub(crate) const ENDED_EARLY: &str = "the worker process has ended early";

/// The way to a worker. Dropping it ends the worker.
pub struct WorkerChannel {
    /// To the worker.
    pub sender: mpsc::Sender<ToWorker>,
    /// From the worker.
    pub messages: BoxStream<'static, Result<FromWorker>>,
}

impl WorkerChannel {
    /// The queue of the messages for a worker, which begins with its job.
    #[must_use]
    pub fn queue(job: WorkerJob) -> (mpsc::Sender<ToWorker>, mpsc::Receiver<ToWorker>) {
        let (sender, queued) = mpsc::channel(QUEUED_MESSAGES);
        let first = ToWorker { message: Some(to_worker::Message::Job(job)) };
        sender.try_send(first).expect("a new queue has room");
        (sender, queued)
    }

    /// Starts a worker on this host.
    ///
    /// # Errors
    /// If no process can be started.
    pub fn spawn(job: WorkerJob) -> Result<Self> {
        let mut command = Command::new("/proc/self/exe");
        // The times of files are written in the local zone.
        command.arg0("xebec").arg(WORKER_COMMAND).env_clear().env("TZ", "UTC0");
        // Each of these threads holds a part of the repository's index while it reads it.
        command.env("RAYON_NUM_THREADS", "2");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut worker = command.spawn().context("cannot start the worker process")?;
        let input = worker.stdin.take().expect("it is piped");
        let output = worker.stdout.take().expect("it is piped");
        let Self { sender, messages } = Self::over_pipes(job, input, output);
        let messages = messages.inspect(move |_| {
            let _killed_with_the_stream = &worker;
        });
        Ok(Self { sender, messages: messages.boxed() })
    }

    pub(crate) fn over_pipes(
        job: WorkerJob,
        mut input: impl AsyncWrite + Send + Unpin + 'static,
        output: impl AsyncRead + Send + 'static,
    ) -> Self {
        let (sender, mut queued) = Self::queue(job);
        // It ends with the sender, or with the worker.
        tokio::spawn(async move {
            while let Some(message) = queued.recv().await {
                input.write_all(&encode_frame(&message)).await?;
            }
            input.shutdown().await
        });
        let frames = LengthDelimitedCodec::builder().max_frame_length(MAX_MESSAGE_BYTES).new_read(output);
        let messages = frames.map(|frame| Ok(FromWorker::decode(frame?.freeze())?));
        Self { sender, messages: messages.boxed() }
    }
}

pub(crate) fn encode_frame(message: &impl prost::Message) -> Vec<u8> {
    let length = message.encoded_len();
    let mut frame = Vec::with_capacity(size_of::<u32>() + length);
    frame.extend(u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes());
    message.encode(&mut frame).expect("a vector grows");
    frame
}
