//! The `[container_logs]` table of a node's configuration.

use serde::Deserialize;
use xebec_runtime::LogRotation;

use super::rotated_files::MAX_LOG_FILES;

/// How much of each container's log a node keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ContainerLogsConfig {
    /// The size at which a new file is started.
    max_size_mib: u32,
    /// The number of files, with the current one.
    max_files: u32,
}

impl Default for ContainerLogsConfig {
    fn default() -> Self {
        Self { max_size_mib: 10, max_files: 2 }
    }
}

impl ContainerLogsConfig {
    /// Checks values that parse but are invalid.
    ///
    /// # Errors
    /// Which field is wrong, and how to fix it.
    pub(crate) fn check(self) -> Result<(), String> {
        let Self { max_size_mib, max_files } = self;
        if max_size_mib == 0 {
            return Err("container_logs.max_size_mib = 0: use a positive size, such as 10".to_owned());
        }
        if !(2..=MAX_LOG_FILES).contains(&max_files) {
            return Err(format!("container_logs.max_files = {max_files}: use 2 to {MAX_LOG_FILES} files"));
        }
        Ok(())
    }

    /// The setting for the runtime. `None` for the default.
    pub(crate) fn rotation(self) -> Option<LogRotation> {
        let max_file_bytes = u64::from(self.max_size_mib) << 20;
        (self != Self::default()).then_some(LogRotation { max_file_bytes, max_files: self.max_files })
    }
}
