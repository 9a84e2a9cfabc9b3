//! The audit log: who asked for what and with which result, as events of `audit.k8s.io/v1`.
//!
//! ```text
//!  request ─► trail ─► policy (level, stages) ─► event ─► queue ─► log file
//! ```
//!
//! Only requests on the client port have a trail. The masters' own loops have none.

mod log_file;
mod policy;
mod trail;

use std::num::NonZeroU32;
use std::path::PathBuf;

use serde::Deserialize;

use self::log_file::LogWriter;
use self::policy::AuditPolicy;
pub use self::trail::AuditTrail;
use crate::settings::read_configured_file;

const DEFAULT_FILE_MIB: u32 = 100;
const DEFAULT_BACKUPS: u8 = 5;

/// The table `audit` of a master's configuration.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditConfig {
    /// A `Policy` of `audit.k8s.io/v1`.
    pub policy_file: PathBuf,
    /// The file that events are appended to.
    pub log_file: PathBuf,
    /// The size at which the file is rotated.
    pub max_size_mib: Option<NonZeroU32>,
    /// The number of rotated files to keep.
    pub max_backups: Option<u8>,
}

/// A policy and an open log file. Dropping it writes the queued events.
pub struct AuditLog {
    policy: AuditPolicy,
    writer: LogWriter,
}

impl AuditLog {
    /// Reads the policy and opens the log file.
    ///
    /// # Errors
    /// The key of the configuration, and what is wrong with its file.
    pub fn open(config: &AuditConfig) -> Result<Self, String> {
        let AuditConfig { policy_file, log_file, max_size_mib, max_backups } = config;
        let policy = AuditPolicy::parse(&read_configured_file("audit.policy_file", policy_file)?)
            .map_err(|why| format!("audit.policy_file = {policy_file:?}: {why}"))?;
        let max_bytes = u64::from(max_size_mib.map_or(DEFAULT_FILE_MIB, NonZeroU32::get)) << 20;
        let writer = LogWriter::start(log_file, max_bytes, max_backups.unwrap_or(DEFAULT_BACKUPS))
            .map_err(|error| format!("audit.log_file = {log_file:?}: {error}"))?;
        Ok(Self { policy, writer })
    }
}
