//! The simulated cluster that all tests use, and the tests of all controllers together.

mod all_controllers;
mod cluster;

pub(crate) use cluster::TestCluster;
