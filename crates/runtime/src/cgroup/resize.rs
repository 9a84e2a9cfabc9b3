//! Changes the limits of a cgroup that has processes.

use std::fs;

use super::{CgroupHierarchies, WeightScale, limits};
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
