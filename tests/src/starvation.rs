//! Takes the CPU away from a process, as an overloaded or suspended host does.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Stops a process with SIGSTOP for this long.
///
/// # Panics
/// If there is no such process.
pub fn suspend(pid: i32, length: Duration) {
    kill(Pid::from_raw(pid), Signal::SIGSTOP).expect("the process stops");
    let start = Instant::now();
    while let Some(left) = length.checked_sub(start.elapsed()) {
        std::thread::park_timeout(left);
    }
    kill(Pid::from_raw(pid), Signal::SIGCONT).expect("the process continues");
}

/// A cgroup that limits one process. Dropping it moves the process back.
pub struct CpuQuota {
    cgroup: PathBuf,
    origin: PathBuf,
}

impl CpuQuota {
    /// Limits a process to a share of one core, on cgroup v1 or v2.
    ///
    /// # Panics
    /// If the cgroup cannot be set up.
    #[must_use]
    pub fn new(pid: i32, percent: u32) -> Self {
        let (root, controller, quota_file) = if Path::new("/sys/fs/cgroup/cgroup.controllers").exists() {
            (Path::new("/sys/fs/cgroup"), "", "cpu.max")
        } else {
            (Path::new("/sys/fs/cgroup/cpu"), "cpu", "cpu.cfs_quota_us")
        };
        let memberships = fs::read_to_string(format!("/proc/{pid}/cgroup")).expect("the process runs");
        let origin = memberships.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
            controllers.split(',').any(|name| name == controller).then(|| root.join(path))
        });
        let quota =
            Self { cgroup: root.join(format!("starved-{pid}")), origin: origin.expect("a CPU cgroup") };
        fs::create_dir(&quota.cgroup).expect("the cgroup is created");
        // The default period is 100,000 microseconds.
        fs::write(quota.cgroup.join(quota_file), (percent * 1000).to_string()).expect("the quota is set");
        fs::write(quota.cgroup.join("cgroup.procs"), pid.to_string()).expect("the process moves");
        quota
    }

    /// Whether the process has run into its limit.
    #[must_use]
    pub fn has_throttled(&self) -> bool {
        let statistics = fs::read_to_string(self.cgroup.join("cpu.stat")).unwrap_or_default();
        statistics.lines().any(|line| line.strip_prefix("nr_throttled ").is_some_and(|count| count != "0"))
    }
}

impl Drop for CpuQuota {
    fn drop(&mut self) {
        for pid in fs::read_to_string(self.cgroup.join("cgroup.procs")).unwrap_or_default().lines() {
            // The process may have ended.
            let _ = fs::write(self.origin.join("cgroup.procs"), pid);
        }
        let _ = fs::remove_dir(&self.cgroup);
    }
}
