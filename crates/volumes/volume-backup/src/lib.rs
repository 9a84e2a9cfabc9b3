//! Backs the files of volumes up into a restic repository, and restores them.
//!
//! ```text
//!   a volume ◄─► worker ◄─► agent ◄─ tunnel ─► gateway ◄─► RunningJob ◄─► RepositoryStorage ◄─► folder or bucket
//!                ╰─ on a node ─╯               ╰──────────────── on a master ─────────────╯
//! ```
//!
//! A *worker* is a process that lasts for one job. It knows the format, but not where the repository is. A master runs
//! the jobs that need no volume in a worker of its own, and the *gateway* of each job on a node.
//!
//! # Invariants
//!
//! - A worker never reaches the target: a master does each of its reads and writes, as far as the job allows them.
//! - No node has the key of the repository. It reads only the data of its job's claims, and changes nothing.
//! - A snapshot is saved only if each of its folders can be read from the target, and each of its chunks is in a pack
//!   that the target lists with the right size.
//! - A check reports exactly the snapshots that a restore would fail on, as far as it has read their data.
//! - No job removes the last intact copy of a blob that can be reached from a snapshot.

mod job;
mod node_job;
mod storage;
#[cfg(test)]
mod tests;
mod worker;
mod worker_channel;

pub use self::job::{JobEvent, RunningJob};
pub use self::node_job::NodeJob;
pub use self::storage::{FENCED_TIME, RepositoryStorage, StorageAccess, StorageFence};
pub use self::worker::worker_main;
pub use self::worker_channel::{MAX_MESSAGE_BYTES, WORKER_COMMAND, WorkerChannel};
