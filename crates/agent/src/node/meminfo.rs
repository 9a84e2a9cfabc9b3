//! Reads `/proc/meminfo`.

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

/// The total memory of the host; 1 GiB if it is unknown.
pub(crate) fn total_memory_bytes() -> u64 {
    field_bytes(&read(), "MemTotal").unwrap_or(1 << 30)
}
