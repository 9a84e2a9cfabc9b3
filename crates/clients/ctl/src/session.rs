//! Opens the [`Session`] of a command, and has the requests that only commands send.

mod certificate_expiry;
pub(crate) mod connection;
pub(crate) mod container_process;
mod server_warnings;
pub(crate) mod update;

pub(crate) use xebec_ctl_core::{Session, reference, with_kind, without_managed_fields};
