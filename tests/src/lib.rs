//! The harness of the end-to-end tests. It starts real processes, drives them as a user does, and checks
//! that they leave nothing behind.
//!
//! [`demo`] is the full cluster that `scripts/up.sh` boots. [`masters`] is a control plane without nodes.
//! [`guest_cluster`] has nodes in emulated hosts, for what needs a kernel of its own.
//! [`suite`] runs several tests on one cluster, in a [`sandbox`] of its own. [`suite_program`] selects the suite.

pub mod allocations;
pub mod api_reader;
pub mod browser;
pub mod child_process;
pub mod closed_port;
pub mod control_plane;
pub mod csi_driver;
pub mod curl;
pub mod demo;
pub mod demo_hosts;
pub mod folder_content;
pub mod go;
pub mod grpcurl;
pub mod guest_cluster;
pub mod guest_database;
pub mod host_network;
pub mod kubectl;
pub mod leaks;
pub mod ledger_volume;
pub mod masters;
pub mod minimal_guest;
pub mod objects;
pub mod orphans;
pub mod pebble;
pub mod permissions;
pub mod port_forward;
pub mod postgres;
pub mod processes;
pub mod program_image;
pub mod programs;
pub mod python_packages;
pub mod random_tree;
pub mod registry;
pub mod replicated_claim;
pub mod s3_server;
pub mod sandbox;
pub mod skips;
pub mod small_disk;
pub mod standalone_master;
pub mod starvation;
pub mod stop_flag;
pub mod suite;
pub mod suite_program;
pub mod sync_ledger;
pub mod terminal;
pub mod unreliable_proxy;
pub mod waiting;
pub mod xctl;
