//! The worker's end of its pipes. Any thread may send, and waits for its own answer.

use std::collections::HashMap;
use std::io::{Read, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use prost::Message as _;
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::{
    FromWorker, JobResult, JobStep, StorageAnswer, StorageCall, ToWorker, WorkerJob, to_worker,
};

use crate::worker_channel::{MAX_OPEN_CALLS, encode_frame};

const ABANDONED: &str = "nobody waits for the job any more";

pub(super) struct ParentLink {
    output: Mutex<Box<dyn Write + Send>>,
    waiting: Mutex<WaitingThreads>,
    answered: Condvar,
    done_bytes: AtomicU64,
    from_node: Mutex<Receiver<NodeMessage>>,
}

/// What a gateway gets from the worker on the node.
pub(super) enum NodeMessage {
    Call(StorageCall),
    Result(JobResult),
}

#[derive(Default)]
struct WaitingThreads {
    calls: HashMap<u64, SyncSender<StorageAnswer>>,
    last_call: u64,
    /// It gets the failure of its step, or an empty text.
    step: Option<SyncSender<String>>,
    is_closed: bool,
}

impl ParentLink {
    pub(super) fn open(
        mut input: impl Read + Send + 'static,
        output: impl Write + Send + 'static,
        on_close: fn(),
    ) -> Result<(Arc<Self>, WorkerJob)> {
        let Some(to_worker::Message::Job(job)) = read_message(&mut input)? else {
            bail!("no job has arrived")
        };
        // The master lets a node make only a few calls at once.
        let (to_gateway, from_node) = mpsc::channel();
        let link = Arc::new(Self {
            output: Mutex::new(Box::new(output)),
            waiting: Mutex::default(),
            answered: Condvar::new(),
            done_bytes: AtomicU64::new(0),
            from_node: Mutex::new(from_node),
        });
        let reader = link.clone();
        thread::spawn(move || {
            while let Ok(message) = read_message(&mut input) {
                reader.deliver(message, &to_gateway);
            }
            on_close();
            *reader.waiting() = WaitingThreads { is_closed: true, ..WaitingThreads::default() };
            reader.answered.notify_all();
        });
        Ok((link, job))
    }

    pub(super) fn send(&self, message: Message) -> Result<()> {
        let frame = encode_frame(&FromWorker { message: Some(message) });
        self.output.lock().unwrap_or_else(PoisonError::into_inner).write_all(&frame).context(ABANDONED)
    }

    pub(super) fn call(&self, mut call: StorageCall) -> Result<StorageAnswer> {
        let (sender, answer) = mpsc::sync_channel(1);
        {
            let is_full = |waiting: &mut WaitingThreads| waiting.calls.len() >= MAX_OPEN_CALLS;
            let mut waiting =
                self.answered.wait_while(self.waiting(), is_full).unwrap_or_else(PoisonError::into_inner);
            ensure!(!waiting.is_closed, ABANDONED);
            waiting.last_call += 1;
            call.number = waiting.last_call;
            waiting.calls.insert(call.number, sender);
        }
        self.send(Message::Call(call))?;
        answer.recv().context(ABANDONED)
    }

    /// Has the agent take a step.
    pub(super) fn take_step(&self, step: JobStep) -> Result<()> {
        let (sender, outcome) = mpsc::sync_channel(1);
        {
            let mut waiting = self.waiting();
            ensure!(!waiting.is_closed, ABANDONED);
            waiting.step = Some(sender);
        }
        self.send(Message::Step(step.into()))?;
        let failure = outcome.recv().context(ABANDONED)?;
        ensure!(failure.is_empty(), failure);
        Ok(())
    }

    pub(super) fn receive_from_node(&self) -> Result<NodeMessage> {
        self.from_node.lock().unwrap_or_else(PoisonError::into_inner).recv().context(ABANDONED)
    }

    pub(super) fn count_done(&self, bytes: usize) {
        self.done_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(super) fn report_progress(&self) -> Result<()> {
        self.send(Message::DoneBytes(self.done_bytes.load(Ordering::Relaxed)))
    }

    /// Each receiver has room for its one message, and stays until it has it.
    fn deliver(&self, message: Option<to_worker::Message>, to_gateway: &mpsc::Sender<NodeMessage>) {
        let mut waiting = self.waiting();
        match message {
            Some(to_worker::Message::Answer(answer)) => {
                if let Some(caller) = waiting.calls.remove(&answer.number) {
                    let _ = caller.send(answer);
                }
                self.answered.notify_one();
            }
            Some(to_worker::Message::StepOutcome(outcome)) => {
                if let Some(caller) = waiting.step.take() {
                    let _ = caller.send(outcome.failure);
                }
            }
            Some(to_worker::Message::NodeCall(call)) => drop(to_gateway.send(NodeMessage::Call(call))),
            Some(to_worker::Message::NodeResult(result)) => {
                drop(to_gateway.send(NodeMessage::Result(result)))
            }
            Some(to_worker::Message::Job(_)) | None => {}
        }
    }

    fn waiting(&self) -> MutexGuard<'_, WaitingThreads> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read_message(input: &mut impl Read) -> Result<Option<to_worker::Message>> {
    let mut length = [0; size_of::<u32>()];
    input.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length).try_into()?];
    input.read_exact(&mut frame)?;
    Ok(ToWorker::decode(Bytes::from(frame))?.message)
}
