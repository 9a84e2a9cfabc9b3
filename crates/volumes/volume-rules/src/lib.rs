//! The control plane's decisions about volumes: what a built-in class can give, where a volume or its copy fits, which
//! volumes belong together, how one moves, and what is backed up.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - `xctl` and `why` call the same functions as the control plane, so they name the obstacle that it really sees.

pub mod backup_policy;
pub mod binding;
pub mod copy_placement;
pub mod disk_room;
pub mod move_step;
pub mod sleeping_pods;
pub mod unmet_demand;
pub mod volume_group;
