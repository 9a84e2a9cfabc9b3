//! Tells the boots of a host apart, so that a file about processes or devices does not outlive them.

/// The ID that the kernel chose at this boot of the host. Empty without `/proc`.
#[must_use]
pub fn boot_id() -> String {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default().trim().to_owned()
}
