//! The host's huge pages. The administrator sets their number; the node only offers them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use xebec_apimachinery::quantity::Quantity;
use xebec_model::resources::HUGE_PAGES_PREFIX;

/// The bytes of all huge pages, by page size in bytes. Has every size that the kernel supports.
pub(crate) fn read_pools(sysfs: &Path) -> BTreeMap<u64, u64> {
    let pool = |folder: fs::DirEntry| {
        let name = folder.file_name();
        let kibibytes: u64 = name.to_str()?.strip_prefix("hugepages-")?.strip_suffix("kB")?.parse().ok()?;
        let count: u64 = fs::read_to_string(folder.path().join("nr_hugepages")).ok()?.trim().parse().ok()?;
        Some((kibibytes << 10, count.saturating_mul(kibibytes << 10)))
    };
    fs::read_dir(sysfs.join("kernel/mm/hugepages")).into_iter().flatten().flatten().filter_map(pool).collect()
}

/// A pool as an entry of the node's status, such as `hugepages-2Mi` and `64Mi`.
pub(super) fn status_entry(page_size_bytes: u64, pool_bytes: u64) -> (String, String) {
    let quantity = |bytes| Quantity::from_bytes(i64::try_from(bytes).unwrap_or(i64::MAX));
    (format!("{HUGE_PAGES_PREFIX}{}", quantity(page_size_bytes)), quantity(pool_bytes).to_string())
}

/// The page size of a resource such as `hugepages-2Mi`; `None` for any other resource.
pub(crate) fn page_size_bytes(resource: &str) -> Option<u64> {
    let size = Quantity::parse(resource.strip_prefix(HUGE_PAGES_PREFIX)?).ok()?;
    u64::try_from(size.value()).ok().filter(|bytes| *bytes > 0)
}
