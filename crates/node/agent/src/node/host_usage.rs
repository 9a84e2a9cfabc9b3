//! The CPU time and the memory that the whole host uses.

use xebec_runtime::CgroupUsage;

use super::meminfo;

/// Nanoseconds in one tick of `/proc/stat`, which counts hundredths of a second on Linux.
const TICK_NS: u64 = 10_000_000;

/// The usage of the whole host.
pub(crate) fn node_usage() -> CgroupUsage {
    let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
    CgroupUsage { cpu_ns: busy_ns(&stat), working_set_bytes: used_memory_bytes(&meminfo::read()) }
}

/// The time in which CPUs were not idle. The line is `cpu user nice system idle iowait irq softirq steal …`.
fn busy_ns(stat: &str) -> u64 {
    let line = stat.lines().next().and_then(|line| line.strip_prefix("cpu ")).unwrap_or_default();
    let ticks: Vec<u64> = line.split_whitespace().filter_map(|word| word.parse().ok()).take(8).collect();
    let idle: u64 = ticks.iter().skip(3).take(2).sum();
    ticks.iter().sum::<u64>().saturating_sub(idle).saturating_mul(TICK_NS)
}

fn used_memory_bytes(meminfo: &str) -> u64 {
    let total = meminfo::field_bytes(meminfo, "MemTotal").unwrap_or_default();
    total.saturating_sub(meminfo::available_bytes(meminfo).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_files_are_parsed() {
        assert_eq!(busy_ns("cpu  10 1 5 100 20 1 2 1 0 0\ncpu0 1 1\n"), 20 * TICK_NS);
        assert_eq!(
            used_memory_bytes("MemTotal:  1000 kB\nMemFree: 1 kB\nMemAvailable:  400 kB\n"),
            600 * 1024
        );
        assert_eq!((busy_ns(""), used_memory_bytes("")), (0, 0));
    }
}
