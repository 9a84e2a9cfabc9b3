//! Finds processes by their command line, including those in containers.

use std::fs;

/// Returns the PIDs of the processes with exactly this command line, in which a NUL ends each argument.
///
/// # Panics
/// Without `/proc`.
#[must_use]
pub fn pids_with_command_line(command_line: &[u8]) -> Vec<i32> {
    let pids = fs::read_dir("/proc")
        .expect("/proc is readable")
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    pids.filter(|pid: &i32| fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line == command_line))
        .collect()
}
