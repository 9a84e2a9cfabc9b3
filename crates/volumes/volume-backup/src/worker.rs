//! The process that does one job on the repository. All calls block.
//!
//! It has the lowest priority, is the kernel's first choice when memory is short, and ends with its input.

mod backend;
mod backup;
mod backup_reader;
mod format;
mod gateway;
mod instant;
mod measurement;
mod nodes;
mod opening;
mod pack_index;
mod parent_link;
mod record;
mod repository;
mod restore;
mod store;
mod tree_pass;
mod tree_survey;
mod upkeep;
mod upload;

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::AsFd as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use procfs::Current as _;
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{JobResult, WorkerJob};

use self::parent_link::ParentLink;
use self::repository::RepositoryAccess;

const LOWEST_PRIORITY: i32 = 19;
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// A worker may take a quarter of the host's memory, or this much.
const MIN_MEMORY_LIMIT_BYTES: u64 = 512 << 20;

/// Does the job that arrives on the standard input.
///
/// # Errors
/// If the process that started it does not take the result.
pub fn worker_main() -> Result<()> {
    set_priority(LOWEST_PRIORITY);
    if let Err(error) = fs::write("/proc/self/oom_score_adj", "1000") {
        tracing::debug!(%error, "failed to become the first victim of the OOM killer");
    }
    let input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    serve(input, output, || std::process::exit(1))
}

/// Calls `abandon` once nobody waits for the result.
pub(crate) fn serve(
    input: impl Read + Send + 'static,
    output: impl Write + Send + 'static,
    abandon: fn(),
) -> Result<()> {
    let (parent, job) = ParentLink::open(input, output, abandon)?;
    let (running, ended) = mpsc::channel::<()>();
    let reporter = parent.clone();
    thread::spawn(move || {
        while ended.recv_timeout(REPORT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            if let Some(excess) = find_memory_excess() {
                let _ = reporter.send(Message::Failure(excess));
                return abandon();
            }
            let _ = reporter.report_progress();
        }
    });
    let outcome = without_panic(|| run_job(&parent, job));
    drop(running);
    parent.send(outcome.map_or_else(|error| Message::Failure(format!("{error:#}")), Message::Result))
}

fn without_panic<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work))
        .unwrap_or_else(|_| Err(anyhow!("the worker has panicked: report its log as a bug")))
}

fn run_job(parent: &Arc<ParentLink>, job: WorkerJob) -> Result<JobResult> {
    let repository = RepositoryAccess::new(parent.clone(), job.key.unwrap_or_default());
    let scratch = ScratchFolder { path: job.scratch.into(), min_free_bytes: job.min_free_bytes };
    let mut result = JobResult::default();
    match job.task.context("this worker does not know the job: upgrade its host")? {
        Task::Open(task) => return opening::open_or_create(&repository, &task.passphrase),
        Task::Describe(task) => result.backups = repository.describe(&task.ids)?,
        Task::BackUp(task) => return backup::run(parent, &repository, &scratch, task),
        Task::Restore(task) => restore::run(parent, &repository, &scratch, &task.backup.unwrap_or_default())?,
        Task::Measure(task) => {
            result.room = Some(measurement::measure(&repository, &task.backup.unwrap_or_default())?)
        }
        Task::Gateway(task) => return gateway::run(parent, &repository, task),
        Task::Publish(task) => result.backups = repository.publish(task.backups)?,
        Task::Prune(task) => {
            repository.remove_snapshots(&task.expired_ids)?;
            return upkeep::prune(&repository.open_store()?, task.grace_seconds);
        }
        Task::Check(task) => return upkeep::check(&repository.open_store()?, task),
    }
    Ok(result)
}

/// Where a job may write on a node.
struct ScratchFolder {
    path: PathBuf,
    min_free_bytes: u64,
}

impl ScratchFolder {
    fn check_room(&self) -> io::Result<()> {
        let disk = rustix::fs::statvfs(&self.path)?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) > self.min_free_bytes {
            return Ok(());
        }
        Err(io::Error::new(io::ErrorKind::StorageFull, "the node's disk has no room for the copy"))
    }
}

/// Of this thread, and of those that it starts afterwards. Only root may raise it.
fn set_priority(niceness: i32) {
    if let Err(error) = rustix::process::setpriority_process(None, niceness) {
        tracing::debug!(%error, niceness, "failed to set the worker's priority");
    }
}

fn find_memory_excess() -> Option<String> {
    let limit_bytes = (procfs::Meminfo::current().ok()?.mem_total / 4).max(MIN_MEMORY_LIMIT_BYTES);
    let used_bytes = procfs::process::Process::myself().ok()?.statm().ok()?.resident * procfs::page_size();
    (used_bytes > limit_bytes).then(|| {
        format!(
            "the worker needs more than {} MiB of memory: split the largest folder, or add memory",
            limit_bytes >> 20
        )
    })
}
