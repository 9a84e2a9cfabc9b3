//! Tests of the whole crate.

pub(crate) mod cluster;
mod damage;
mod openraft_suite;
