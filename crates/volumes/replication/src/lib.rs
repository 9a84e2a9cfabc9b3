//! Decides which of a replicated volume's two copies may serve, and by which steps the other one catches up. DRBD moves
//! the data, and the masters are its witness.
//!
//! ```text
//!   the masters' VolumeRecord ──┐                    ┌─► Run a command
//!   the kernel's DeviceStatus ──┼─► decide_step ─────┼─► Commit a record, and only then run a command
//!   the copy's own epoch ───────┘                    └─► Wait, and say for what
//! ```
//!
//! The agent of each copy asks again after each step, and remembers nothing. A controller on the leader only names the
//! primary, and the node of the other copy. A [`ReplicatedVolume`](xebec_volume_records::replication::ReplicatedVolume)
//! is the record as an annotation of the PersistentVolume stores it.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - A command that can expose or overwrite data runs only after its own compare-and-swap.
//!
//! # Rules
//! The model checker in `tests` runs the decisions against a model of DRBD, and finds a lost write without any one of
//! these rules.
//!
//! 1. A primary that DRBD has stalled goes on only after it has committed that it is alone.
//! 2. Each commit is a compare-and-swap. So it also voids each proposal that is still on its way.
//! 3. Only a current copy is named the primary.
//! 4. A copy stops being current before it is attached, unless it is alone. DRBD does not stall for a failed disk, so
//!    a copy that was down cannot know what it has missed.
//! 5. A copy becomes current in two commits: it sees the end of its resync, and then its peer does. Before that, the
//!    peer does not stall for it.
//! 6. In a record that was set back, no copy is current.
//! 7. A copy is flushed before it commits that it is alone. DRBD confirms a sync before the peer has flushed.
//! 8. A copy that is alone stays disconnected. Otherwise its disk could fail while the peer takes further writes, and
//!    it would still pass for current after a reboot.
//! 9. A deposed primary kills its pods before it ends the stall, which would confirm their writes.
//! 10. A blank copy is created only while the other one is alone. Otherwise DRBD could fill it from a stale copy,
//!     and both would pass for current.
//! 11. If both copies have changed, the one that pods have had last wins.
//! 12. A copy does not begin to connect while its peer is out. That may be a stalled primary, which any connection wakes.
//! 13. A deposed primary ends its stall only when it is out. Otherwise it could overwrite a current peer in a resync,
//!     and would not stall for it meanwhile.
//! 14. A copy whose disk has failed is created anew. It may have dropped writes that no resync would repeat.
//!
//! # When it waits for a person
//! - Both hosts go down, and only one returns.
//! - Both disks fail, or the only current copy is lost.
//!
//! # What the rules do not cover
//! - While the primary's disk has failed, a write is confirmed just before the other copy flushes it. If that copy
//!   loses its power or its disk in between, the write is lost. The agent closes this gap: unlike the model's disks,
//!   its own have no cache.
//! - Rule 14 needs the record. If the host goes down before it has reported its disk, or the record is set back,
//!   only a comparison of the copies finds what the disk has dropped.

mod device;
mod step;
#[cfg(test)]
mod tests;

pub use device::{DeviceRole, DeviceStatus, DiskState, LinkState, LocalCopy};
pub use step::{CopyCommand, CopyFacts, CopyStep, decide_step};
