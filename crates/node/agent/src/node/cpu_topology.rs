//! The host's CPUs, and which of them suit each other: the threads of one core, then the cores of one socket
//! and NUMA node.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// CPUs by the kernel's numbers.
pub(crate) type CpuSet = BTreeSet<u32>;

/// Formats CPUs as a list for the kernel, such as `0,1,4`.
pub(crate) fn format_cpus(cpus: &CpuSet) -> String {
    cpus.iter().map(u32::to_string).collect::<Vec<_>>().join(",")
}

/// Parses a list of the kernel, such as `0-3,8`.
fn parse_cpus(list: &str) -> Option<CpuSet> {
    let range = |part: &str| {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        Some(first.parse::<u32>().ok()?..=last.parse().ok()?)
    };
    let ranges: Option<Vec<_>> = list.trim().split(',').map(range).collect();
    Some(ranges?.into_iter().flatten().collect())
}

/// The CPUs that a node's pods may use.
#[derive(Clone, Debug)]
pub(crate) struct CpuTopology {
    /// The CPUs that share a socket and a NUMA node.
    groups: Vec<CpuSet>,
    /// The threads of each core.
    cores: Vec<CpuSet>,
}

impl CpuTopology {
    /// Reads the topology of the CPUs in `cpuset`, or else of all online ones. A CPU that the kernel does not
    /// describe counts as a core of its own.
    pub(crate) fn read(sysfs: &Path, cpuset: Option<&str>) -> Self {
        let folder = sysfs.join("devices/system/cpu");
        let read = |file: &str| fs::read_to_string(folder.join(file)).unwrap_or_default();
        let usable =
            cpuset.and_then(parse_cpus).or_else(|| parse_cpus(&read("online"))).unwrap_or_else(|| {
                (0..).take(std::thread::available_parallelism().map_or(1, usize::from)).collect()
            });
        let mut groups = BTreeMap::<_, CpuSet>::new();
        let mut cores = BTreeMap::<_, CpuSet>::new();
        for cpu in usable {
            let socket = read(&format!("cpu{cpu}/topology/physical_package_id"));
            groups.entry((numa_node(&folder.join(format!("cpu{cpu}"))), socket)).or_default().insert(cpu);
            let threads = parse_cpus(&read(&format!("cpu{cpu}/topology/thread_siblings_list")));
            cores.entry(threads.unwrap_or_else(|| [cpu].into())).or_default().insert(cpu);
        }
        Self { groups: groups.into_values().collect(), cores: cores.into_values().collect() }
    }

    pub(crate) fn cpus(&self) -> CpuSet {
        self.cores.iter().flatten().copied().collect()
    }

    /// Chooses `count` of the `free` CPUs, or all if there are fewer. They lie in as few groups and cores as
    /// possible, and leave the largest gaps for later requests.
    pub(crate) fn choose(&self, free: &CpuSet, count: usize) -> CpuSet {
        fill(&self.groups, free, count, |group, count| {
            fill(&self.cores, group, count, |core, count| core.iter().copied().take(count).collect())
        })
    }
}

/// Gathers `count` free CPUs from one part after another, with `take`. The next part is the smallest that has
/// enough, or else the largest.
fn fill(parts: &[CpuSet], free: &CpuSet, count: usize, take: impl Fn(&CpuSet, usize) -> CpuSet) -> CpuSet {
    let mut chosen = CpuSet::new();
    while chosen.len() < count {
        let left = free - &chosen;
        let missing = count - chosen.len();
        let usable = parts.iter().map(|part| part & &left).filter(|part| !part.is_empty());
        let Some(best) = usable.min_by_key(|part| (Reverse(part.len().min(missing)), part.len())) else {
            break;
        };
        chosen.append(&mut take(&best, missing));
    }
    chosen
}

/// The folder of a CPU has a link such as `node0`.
fn numa_node(cpu_folder: &Path) -> Option<u32> {
    let mut entries = fs::read_dir(cpu_folder).ok()?.flatten();
    entries.find_map(|entry| entry.file_name().to_str()?.strip_prefix("node")?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::fake_sysfs;

    #[test]
    fn choice_keeps_cores_and_sockets_together() {
        let dir = tempfile::tempdir().expect("a folder");
        fake_sysfs::write_cpus(dir.path());
        let topology = CpuTopology::read(dir.path(), None);
        for (free, count, expected) in [
            ("0-7", 1, "0"),
            ("0-7", 2, "0,4"),
            ("0-7", 3, "0,1,4"),
            ("0-7", 6, "0,1,2,4,5,6"),
            // A single CPU fills a core that is in use, and a pair takes a whole one.
            ("1-7", 1, "4"),
            ("1-7", 2, "1,5"),
            ("1-7", 4, "2,3,6,7"),
            ("1-3,5-7", 4, "2,3,6,7"),
            ("0-1,3-5,7", 2, "3,7"),
            ("2-3", 3, "2,3"),
        ] {
            let chosen = topology.choose(&parse_cpus(free).expect("a list"), count);
            assert_eq!(format_cpus(&chosen), expected, "{count} of {free}");
        }
    }

    #[test]
    fn host_without_a_description_has_cpus() {
        assert!(CpuTopology::read(Path::new("/nowhere"), None).cpus().contains(&0));
    }
}
