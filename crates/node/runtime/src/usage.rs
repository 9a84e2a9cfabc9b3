//! Reads the CPU and memory usage of cgroups. CPU time is cumulative: callers compute rates from
//! two samples.

mod disk_io;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

pub use self::disk_io::DiskIo;
use crate::DiskUsage;
use crate::cgroup::{CgroupHierarchies, read_stat};

/// A usage sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CgroupUsage {
    /// The cumulative CPU time in nanoseconds.
    pub cpu_ns: u64,
    /// The memory usage without inactive file pages, which the kernel can reclaim.
    pub working_set_bytes: u64,
}

/// What dashboards show beyond [`CgroupUsage`]. A number that the host lacks is 0.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CgroupDetails {
    /// All memory, with the file cache.
    pub memory_bytes: u64,
    /// Anonymous memory.
    pub rss_bytes: u64,
    /// The file cache.
    pub cache_bytes: u64,
    /// The elapsed periods of the CPU limit.
    pub cpu_periods: u64,
    /// The periods in which the limit was reached.
    pub throttled_periods: u64,
    /// The processes that the kernel has killed for lack of memory.
    pub memory_kills: u64,
    /// Reads and writes, by device.
    pub disks: BTreeMap<String, DiskIo>,
}

/// The period of a CPU quota in microseconds.
pub(crate) const CPU_PERIOD_US: u64 = 100_000;

impl CgroupDetails {
    /// The length of the periods in which the limit was reached.
    #[must_use]
    pub fn throttled_time(&self) -> std::time::Duration {
        std::time::Duration::from_micros(self.throttled_periods.saturating_mul(CPU_PERIOD_US))
    }
}

/// The usage of a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerUsage {
    /// The pod's uid.
    pub pod_uid: String,
    /// The container's id, as in [`crate::ContainerSpec`].
    pub id: String,
    /// The usage sample.
    pub usage: CgroupUsage,
    /// Its kinds of memory, and its throttling.
    pub details: CgroupDetails,
}

/// The usage of a pod: that of its containers, and memory that exited ones left behind.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PodUsage {
    /// The pod's uid.
    pub pod_uid: String,
    /// As [`CgroupUsage::working_set_bytes`].
    pub working_set_bytes: u64,
    /// The number of processes and threads.
    pub processes: u64,
}

/// The disk usage of a container's writable layer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LayerUsage {
    /// The pod's uid.
    pub pod_uid: String,
    /// The container's id, as in [`crate::ContainerSpec`].
    pub id: String,
    /// The disk usage.
    pub disk: DiskUsage,
}

impl CgroupHierarchies {
    /// The number of processes and threads in a cgroup and its descendants. `None` if the cgroup
    /// does not exist or the host has no controller for it.
    pub(crate) fn processes(&self, path: &str) -> Option<u64> {
        read_number(&self.controller_folder("pids", path)?.join("pids.current"))
    }

    /// The usage of a cgroup and its descendants. `None` if the cgroup does not exist or the host
    /// has no controller for it.
    pub(crate) fn usage(&self, path: &str) -> Option<CgroupUsage> {
        let memory = self.controller_folder("memory", path)?;
        if self.unified() {
            unified(&memory)
        } else {
            legacy(&self.controller_folder("cpuacct", path)?, &memory)
        }
    }

    /// The details of a cgroup and its descendants.
    pub(crate) fn details(&self, path: &str) -> CgroupDetails {
        let names = match self.unified() {
            true => ["memory.current", "anon", "file"],
            false => ["memory.usage_in_bytes", "total_rss", "total_cache"],
        };
        let folders = self.controller_folder("cpu", path).zip(self.controller_folder("memory", path));
        let disks =
            self.controller_folder("blkio", path).map(|folder| disk_io::read(&folder)).unwrap_or_default();
        CgroupDetails {
            disks,
            memory_kills: self.oom_kills(path),
            ..folders.map(|(cpu, memory)| read_details(&cpu, &memory, names)).unwrap_or_default()
        }
    }
}

fn read_details(cpu: &Path, memory: &Path, [usage_file, rss, cache]: [&str; 3]) -> CgroupDetails {
    let cpu_stat = cpu.join("cpu.stat");
    let memory_stat = memory.join("memory.stat");
    CgroupDetails {
        memory_bytes: read_number(&memory.join(usage_file)).unwrap_or_default(),
        rss_bytes: read_stat(&memory_stat, rss).unwrap_or_default(),
        cache_bytes: read_stat(&memory_stat, cache).unwrap_or_default(),
        cpu_periods: read_stat(&cpu_stat, "nr_periods").unwrap_or_default(),
        throttled_periods: read_stat(&cpu_stat, "nr_throttled").unwrap_or_default(),
        ..CgroupDetails::default()
    }
}

fn unified(folder: &Path) -> Option<CgroupUsage> {
    let micros = read_stat(&folder.join("cpu.stat"), "usage_usec")?;
    let used = read_number(&folder.join("memory.current")).unwrap_or_default();
    let inactive = read_stat(&folder.join("memory.stat"), "inactive_file").unwrap_or_default();
    Some(CgroupUsage {
        cpu_ns: micros.saturating_mul(1000),
        working_set_bytes: used.saturating_sub(inactive),
    })
}

fn legacy(cpu: &Path, memory: &Path) -> Option<CgroupUsage> {
    let cpu_ns = read_number(&cpu.join("cpuacct.usage"))?;
    let used = read_number(&memory.join("memory.usage_in_bytes")).unwrap_or_default();
    let inactive = read_stat(&memory.join("memory.stat"), "total_inactive_file").unwrap_or_default();
    Some(CgroupUsage { cpu_ns, working_set_bytes: used.saturating_sub(inactive) })
}

fn read_number(file: &Path) -> Option<u64> {
    fs::read_to_string(file).ok()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_kinds_of_cgroups_are_read() {
        let folder = tempfile::tempdir().expect("tempdir succeeds");
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).expect("written");
        assert_eq!((unified(folder.path()), legacy(folder.path(), folder.path())), (None, None));
        write("cpu.stat", "usage_usec 1500\nuser_usec 1000\n");
        write("memory.current", "10485760\n");
        write("memory.stat", "anon 1\ninactive_file 4194304\ntotal_inactive_file 1048576\n");
        let expected = CgroupUsage { cpu_ns: 1_500_000, working_set_bytes: 6 << 20 };
        assert_eq!(unified(folder.path()), Some(expected));
        write("cpuacct.usage", "77\n");
        write("memory.usage_in_bytes", "524288\n");
        let expected = CgroupUsage { cpu_ns: 77, working_set_bytes: 0 };
        assert_eq!(legacy(folder.path(), folder.path()), Some(expected));
    }
}
