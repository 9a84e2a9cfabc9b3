//! One run of a member's process, from its start to its crash.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use tokio::task::JoinSet;

use super::random;
use crate::RaftNode;
use crate::log::writer::BatchWriter;
use crate::worker::DiskWorker;

tokio::task_local! {
    static STARTING: Arc<Host>;
}

thread_local! {
    static RUNNING: RefCell<BTreeMap<u64, RunningMember>> = const { RefCell::new(BTreeMap::new()) };
}

/// What a process has of its machine.
#[derive(Default)]
pub(crate) struct Host {
    pub(super) id: u64,
    has_crashed: AtomicBool,
    has_hanging_disk: AtomicBool,
    workers: Mutex<JoinSet<()>>,
}

#[derive(Clone)]
pub(super) struct RunningMember {
    pub(super) host: Arc<Host>,
    pub(super) node: Arc<RaftNode>,
}

/// The host of the member that this task starts, in a simulation.
pub(crate) fn current() -> Option<Arc<Host>> {
    STARTING.try_with(Arc::clone).ok()
}

/// Runs the start of a member on a new host.
pub(super) async fn start(id: u64, start: impl Future<Output = RaftNode>) {
    let host = Arc::new(Host { id, ..Host::default() });
    let node = Arc::new(STARTING.scope(host.clone(), start).await);
    RUNNING.with_borrow_mut(|running| running.insert(id, RunningMember { host, node }));
}

/// Ends a member's process, if it runs. From now on, nothing of it reaches the network or the disk.
pub(super) async fn crash(id: u64) {
    let Some(RunningMember { host, node }) = RUNNING.with_borrow_mut(|running| running.remove(&id)) else {
        return;
    };
    host.has_crashed.store(true, Ordering::Relaxed);
    let mut workers = std::mem::take(&mut *host.workers.lock().expect("lock is not poisoned"));
    workers.shutdown().await;
    node.stop_tasks();
    tokio::spawn(async move { node.stop().await });
}

pub(super) fn running(id: u64) -> Option<RunningMember> {
    RUNNING.with_borrow(|running| running.get(&id).cloned())
}

pub(super) fn all_running() -> Vec<RunningMember> {
    RUNNING.with_borrow(|running| running.values().cloned().collect())
}

impl Host {
    /// Takes a worker's steps, each after the time that a disk would need. Returns what joining its thread would do.
    pub(crate) fn adopt<W: DiskWorker>(self: Arc<Self>, worker: W) -> impl FnOnce() + Send + Sync {
        let host = self.clone();
        let milliseconds = if W::NAME == BatchWriter::NAME { 1..12 } else { 1..800 };
        let worker = Arc::new(Mutex::new(Some(worker)));
        let unless_crashed = Arc::downgrade(&worker);
        let goes_on = |slot: &Mutex<Option<W>>| {
            let mut worker = slot.lock().expect("lock is not poisoned");
            drop(worker.take_if(|worker| worker.step(false).is_break()));
            worker.is_some()
        };
        self.workers.lock().expect("lock is not poisoned").spawn(async move {
            loop {
                random::pause(milliseconds.clone()).await;
                if !host.has_hanging_disk.load(Ordering::Relaxed) && !goes_on(&worker) {
                    return;
                }
            }
        });
        move || while unless_crashed.upgrade().is_some_and(|worker| goes_on(&worker)) {}
    }

    pub(super) fn has_crashed(&self) -> bool {
        self.has_crashed.load(Ordering::Relaxed)
    }

    pub(super) fn set_disk_hangs(&self, hangs: bool) {
        self.has_hanging_disk.store(hangs, Ordering::Relaxed);
    }
}
