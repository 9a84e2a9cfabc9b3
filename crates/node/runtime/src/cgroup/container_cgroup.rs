//! What libcontainer leaves out of a container's cgroup.

use std::fs;

use super::CgroupHierarchies;

/// As with the kubelet: no swap, and an OOM kill ends the whole container.
const UNIFIED_MEMORY_POLICY: &[(&str, &str)] = &[("memory.swap.max", "0"), ("memory.oom.group", "1")];
/// The nearest that v1 has: a container at its limit does not swap.
const LEGACY_MEMORY_POLICY: &[(&str, &str)] = &[("memory.swappiness", "0")];

impl CgroupHierarchies {
    /// Sets the memory policy of a container before it starts. Returns a warning for each failure.
    pub(crate) fn set_memory_policy(&self, path: &str) -> Vec<String> {
        let policy = if self.unified() { UNIFIED_MEMORY_POLICY } else { LEGACY_MEMORY_POLICY };
        let folder = self.controller_folder("memory", path);
        // If the cgroup cannot be created, libcontainer reports it.
        let Some(folder) = folder.filter(|folder| fs::create_dir_all(folder).is_ok()) else {
            return Vec::new();
        };
        // A kernel without swap has no file for it.
        let supported = policy.iter().filter(|(file, _)| folder.join(file).exists());
        let failures = supported.filter_map(|(file, value)| {
            fs::write(folder.join(file), value).err().map(|error| format!("cgroup {file}: {error}"))
        });
        failures.collect()
    }

    /// Creates a cgroup, and moves a process into it for the limits of memory and processes.
    pub(crate) fn add_process(&self, path: &str, pid: i32) -> std::io::Result<()> {
        let mut folders =
            ["memory", "pids"].into_iter().filter_map(|name| self.controller_folder(name, path));
        folders.try_for_each(|folder| {
            fs::create_dir_all(&folder)?;
            fs::write(folder.join("cgroup.procs"), pid.to_string())
        })
    }
}
