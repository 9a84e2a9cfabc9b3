//! Changes the limits of a cgroup that has processes.

use std::fs;

use super::{CgroupHierarchies, WeightScale, cgroup_tree, limits};
use crate::{Resources, RuntimeError};

impl CgroupHierarchies {
    /// Replaces the limits of an existing cgroup. Skips the controllers that the host lacks, as the start of
    /// a container does.
    pub(crate) fn resize(
        &self,
        path: &str,
        resources: &Resources,
        scale: WeightScale,
    ) -> Result<(), RuntimeError> {
        let used_bytes = self.usage(path).map_or(0, |usage| usage.working_set_bytes);
        limits::check_memory_limit(resources, used_bytes)?;
        let mut settings = limits::settings(resources, self.unified(), scale);
        settings.extend(limits::lifted_settings(resources, self.unified()));
        for setting in settings {
            self.write_existing(path, setting.controller, &setting.file, &setting.value)?;
        }
        resources.cpuset.as_deref().map_or(Ok(()), |cpus| self.set_cpuset(path, cpus))
    }

    /// Keeps the cgroup of an exited container from standing in the way of a smaller pod. cgroup v1 refuses a CPU
    /// quota below that of any descendant, and the files that the container has cached count as the pod's memory.
    pub(crate) fn release_exited(&self, path: &str) -> Result<(), RuntimeError> {
        if self.unified() {
            let used_bytes = self
                .controller_folder("memory", path)
                .map(|folder| fs::read_to_string(folder.join("memory.current")));
            let Some(Ok(used_bytes)) = used_bytes else { return Ok(()) };
            return self.write_existing(path, "memory", "memory.reclaim", used_bytes.trim());
        }
        for folder in self.controller_folder("cpu", path).iter().flat_map(|folder| cgroup_tree(folder)) {
            let quota = folder.join("cpu.cfs_quota_us");
            fs::write(&quota, "-1").map_err(|error| RuntimeError::io_at("writing", &quota, error))?;
        }
        self.write_existing(path, "memory", "memory.force_empty", "0")
    }

    pub(crate) fn set_cpuset(&self, path: &str, cpus: &str) -> Result<(), RuntimeError> {
        self.write_existing(path, "cpuset", "cpuset.cpus", cpus)
    }

    fn write_existing(
        &self,
        path: &str,
        controller: &str,
        file: &str,
        value: &str,
    ) -> Result<(), RuntimeError> {
        let found = self.controller_folder(controller, path).map(|folder| folder.join(file));
        let Some(found) = found.filter(|found| found.exists()) else { return Ok(()) };
        fs::write(found, value).map_err(|error| RuntimeError::io(format!("setting {file} to {value}"), error))
    }
}
