//! Reads the host's memory from `/proc`.

/// The text of the file; empty if it cannot be read.
pub(crate) fn read() -> String {
    std::fs::read_to_string("/proc/meminfo").unwrap_or_default()
}

/// A field such as `MemTotal`, in bytes.
pub(crate) fn field_bytes(meminfo: &str, name: &str) -> Option<u64> {
    let value = meminfo.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    let kibibytes: u64 = value.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes.saturating_mul(1024))
}

/// The memory that programs can get without swapping. The kernel's figure leaves out the cache of ZFS.
pub(crate) fn available_bytes(meminfo: &str) -> Option<u64> {
    let arc_statistics = std::fs::read_to_string("/proc/spl/kstat/zfs/arcstats").unwrap_or_default();
    available_with_arc(meminfo, &arc_statistics)
}

/// ZFS gives its cache, the ARC, back down to `c_min`. Each line of its statistics is `NAME TYPE VALUE`.
fn available_with_arc(meminfo: &str, arc_statistics: &str) -> Option<u64> {
    let statistic = |name: &str| -> Option<u64> {
        let rest = arc_statistics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
        rest.split_whitespace().nth(1)?.parse().ok()
    };
    let total = field_bytes(meminfo, "MemTotal")?;
    let reclaimable = match (statistic("size"), statistic("c_min"), statistic("memory_all_bytes")) {
        // In a system container, `meminfo` shows its limit, and the cache is the host's.
        (Some(size), Some(floor), Some(of_host)) if of_host <= total => size.saturating_sub(floor),
        _ => 0,
    };
    Some(field_bytes(meminfo, "MemAvailable")?.saturating_add(reclaimable).min(total))
}

/// The total memory of the host; 1 GiB if it is unknown.
pub(crate) fn total_memory_bytes() -> u64 {
    field_bytes(&read(), "MemTotal").unwrap_or(1 << 30)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_of_zfs_is_available_down_to_its_minimum() {
        let available = |size: u64, of_host: u64| {
            let statistics = format!(
                "name    type data\nc   4    9\nc_min   4    1000\nsize   4    {size}\ndata_size   4    7\n\
                 memory_all_bytes   4    {of_host}\n"
            );
            available_with_arc("MemTotal: 8 kB\nMemAvailable: 1 kB\n", &statistics)
        };
        assert_eq!(available(5000, 8192), Some(5024));
        assert_eq!(available(500, 8192), Some(1024));
        assert_eq!(available(5000, 65536), Some(1024));
    }
}
