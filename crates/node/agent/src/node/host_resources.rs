//! Measures the host's resources that a node can run short of.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use nix::sys::statvfs::statvfs;

use super::meminfo;
use crate::config::eviction_signal::EvictionSignal;

/// The available and the total amount of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ResourceLevel {
    pub(crate) available: u64,
    pub(crate) capacity: u64,
}

/// Resource levels by signal. A missing resource is unknown, and never causes a shortage.
pub(crate) type HostResources = BTreeMap<EvictionSignal, ResourceLevel>;

/// Measures the host. Tests replace it.
#[derive(Clone)]
pub(crate) struct HostMonitor {
    levels: Arc<dyn Fn() -> HostResources + Send + Sync>,
    /// Where the kernel describes the CPUs and the huge pages.
    pub(crate) sysfs: Arc<Path>,
    /// The CPUs of the node's cgroup, as a list of the kernel. In a container, they may be only some of the host's.
    pub(crate) cpuset: Option<Arc<str>>,
    pub(crate) count_cpus: fn() -> usize,
}

impl HostMonitor {
    /// Measures this host, with the node's files in `data_dir`.
    pub(crate) fn for_data_dir(data_dir: &Path) -> Self {
        let data_dir = data_dir.to_owned();
        Self::new(move || measure_host(&data_dir))
    }

    pub(crate) fn new(resources: impl Fn() -> HostResources + Send + Sync + 'static) -> Self {
        let count_cpus = || std::thread::available_parallelism().map_or(1, usize::from);
        Self { levels: Arc::new(resources), count_cpus, sysfs: Path::new("/sys").into(), cpuset: None }
    }

    /// Counts memory as available only if the pods may also use it within their common limit.
    pub(crate) fn with_memory_limit(
        self,
        limit_bytes: u64,
        used_bytes: impl Fn() -> u64 + Send + Sync + 'static,
    ) -> Self {
        let unlimited = self.levels;
        let levels = Arc::new(move || {
            let mut resources = unlimited();
            if let Some(memory) = resources.get_mut(&EvictionSignal::Memory) {
                memory.available = memory.available.min(limit_bytes.saturating_sub(used_bytes()));
            }
            resources
        });
        Self { levels, ..self }
    }

    /// The current levels.
    pub(crate) fn measure(&self) -> HostResources {
        (self.levels)()
    }
}

fn measure_host(data_dir: &Path) -> HostResources {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let mut resources = HostResources::new();
    resources.extend(memory_level(&meminfo::read()).map(|level| (EvictionSignal::Memory, level)));
    resources.extend(disk_levels(data_dir, EvictionSignal::NodeFs, EvictionSignal::NodeFsInodes));
    // Images on the disk of the data folder have no signal of their own.
    let images = data_dir.join("images");
    if is_on_other_disk(&images, data_dir) {
        resources.extend(disk_levels(&images, EvictionSignal::ImageFs, EvictionSignal::ImageFsInodes));
    }
    let limits = [read("/proc/sys/kernel/pid_max"), read("/proc/sys/kernel/threads-max")];
    resources.extend(pid_level(&read("/proc/loadavg"), &limits).map(|level| (EvictionSignal::Pids, level)));
    resources
}

/// False for a folder that does not exist.
pub(crate) fn is_on_other_disk(folder: &Path, data_dir: &Path) -> bool {
    let device = |path: &Path| fs::metadata(path).ok().map(|stat| stat.dev());
    device(folder).is_some_and(|own| Some(own) != device(data_dir))
}

fn memory_level(meminfo: &str) -> Option<ResourceLevel> {
    let capacity = meminfo::field_bytes(meminfo, "MemTotal")?;
    Some(ResourceLevel { available: meminfo::available_bytes(meminfo)?, capacity })
}

/// The bytes and inodes of a disk. File systems without an inode limit report a capacity of 0.
pub(crate) fn disk_levels(
    folder: &Path,
    bytes: EvictionSignal,
    inodes: EvictionSignal,
) -> Vec<(EvictionSignal, ResourceLevel)> {
    let Ok(stat) = statvfs(folder) else { return Vec::new() };
    let in_bytes = |blocks: u64| blocks.saturating_mul(stat.fragment_size());
    let disk =
        ResourceLevel { available: in_bytes(stat.blocks_available()), capacity: in_bytes(stat.blocks()) };
    let files = ResourceLevel { available: stat.files_available(), capacity: stat.files() };
    let levels = [(bytes, disk), (inodes, files)];
    levels.into_iter().filter(|(_, level)| level.capacity > 0).collect()
}

/// The fourth field of `/proc/loadavg` is `RUNNING/ALL`. The lowest of the kernel's limits applies.
fn pid_level(loadavg: &str, limits: &[String]) -> Option<ResourceLevel> {
    let all = loadavg.split_whitespace().nth(3)?.split_once('/')?.1.parse::<u64>().ok()?;
    let capacity = limits.iter().filter_map(|limits| limits.trim().parse::<u64>().ok()).min()?;
    Some(ResourceLevel { available: capacity.saturating_sub(all), capacity })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_files_are_parsed() {
        let level = |available, capacity| Some(ResourceLevel { available, capacity });
        let meminfo = "MemTotal:       2048 kB\nMemFree: 1 kB\nMemAvailable:   1024 kB\n";
        assert_eq!((memory_level(meminfo), memory_level("")), (level(1 << 20, 2 << 20), None));
        let limits = ["1000\n".to_owned(), "900\n".to_owned(), String::new()];
        assert_eq!(pid_level("0.1 0.1 0.1 1/860 77", &limits), level(40, 900));
        assert_eq!((pid_level("", &limits), pid_level("0 0 0 1/2 3", &[])), (None, None));
    }

    #[test]
    fn pods_near_their_common_limit_are_short_of_memory() {
        let level = ResourceLevel { available: 500, capacity: 1000 };
        let host = HostMonitor::new(move || [(EvictionSignal::Memory, level)].into());
        let limited = [0, 550, 700].map(|used| host.clone().with_memory_limit(600, move || used));
        assert_eq!(limited.map(|host| host.measure()[&EvictionSignal::Memory].available), [500, 50, 0]);
    }

    #[test]
    fn host_reports_memory_process_ids_and_one_disk() {
        let dir = tempfile::tempdir().expect("a folder");
        let without_images = measure_host(dir.path());
        std::fs::create_dir(dir.path().join("images")).expect("created");
        for resources in [without_images, measure_host(dir.path())] {
            assert!(
                resources.contains_key(&EvictionSignal::Memory)
                    && resources.contains_key(&EvictionSignal::Pids)
            );
            assert!(resources.contains_key(&EvictionSignal::NodeFs), "{resources:?}");
            assert!(
                !resources.contains_key(&EvictionSignal::ImageFs),
                "the images are on the same disk: {resources:?}"
            );
            assert!(resources.values().all(|level| level.available <= level.capacity), "{resources:?}");
        }
        assert_eq!(measure_host(Path::new("/nowhere")).get(&EvictionSignal::NodeFs), None);
    }
}
