//! The harness of the end-to-end tests: real processes, driven the way a user drives
//! them, and the proof that they left nothing behind.
//!
//! [`demo`] is the whole demo cluster that `scripts/up.sh` boots; it owns fixed names on
//! the machine, so one test at a time holds it. [`masters`] is one or three masters only.

pub mod child_process;
pub mod curl;
pub mod demo;
pub mod go;
pub mod grpcurl;
pub mod host_network;
pub mod kubectl;
pub mod leaks;
pub mod machine_lock;
pub mod masters;
pub mod objects;
pub mod orphans;
pub mod permissions;
pub mod port_forward;
pub mod processes;
pub mod program_image;
pub mod programs;
pub mod skips;
pub mod standalone_master;
pub mod stop_flag;
pub mod suite;
pub mod terminal;
pub mod waiting;
pub mod xctl;
