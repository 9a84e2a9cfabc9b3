//! Tests of the whole crate.

pub(crate) mod cluster;
pub(crate) mod damage;
mod openraft_suite;
pub(crate) mod simulation;
