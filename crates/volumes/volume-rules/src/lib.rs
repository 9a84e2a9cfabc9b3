//! The control plane's decisions about volumes: what a built-in class can give, where a volume or its copy fits, which
//! volumes belong together, and what is backed up.
//!
//! `xctl` and `why` call the same functions, so they name the obstacle that the control plane really sees.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.

pub mod backup_policy;
pub mod binding;
pub mod copy_placement;
pub mod disk_room;
pub mod unmet_demand;
pub mod volume_group;
