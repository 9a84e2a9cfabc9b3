//! Keeps idle processes asleep.
//!
//! A wake-up costs far more than the check that it is for, because the processor's caches are cold by then. So a loop
//! waits for a change where the kernel or another task can tell of it, as for a file. The loops of a process that must
//! poll wake together, at a shared *tick*.
//!
//! # Invariants
//!
//! - A tick is at most one period away, so sharing it delays no check.

mod file_watch;
mod ticks;

pub use self::file_watch::FileWatch;
pub use self::ticks::{align_ticks, next_tick, next_tick_at};
