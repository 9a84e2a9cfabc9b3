//! The cgroup that contains all pods of a node: their common CPU weight, memory limit and CPU set.

use std::fs;
use std::io;
use std::path::Path;

use super::{CgroupHierarchies, move_processes, processes_in};
use crate::Resources;

/// Where the processes of an enclosing container go. k3s and Docker in Docker use the same name.
const INIT_CGROUP: &str = "init";

/// What all pods of a node get together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeLimits {
    /// The weight of the pods against the host's services, in millicores. Idle CPUs are free to use.
    pub cpu_millis: u64,
    /// The memory limit in bytes.
    pub memory_bytes: u64,
}

/// The parent cgroup of a node's pods and shims.
#[derive(Debug, Clone)]
pub struct NodeCgroup {
    hierarchies: CgroupHierarchies,
    path: String,
}

impl NodeCgroup {
    /// Refers to the cgroup at [`crate::RuntimeConfig::cgroup_root`], which need not exist yet.
    pub fn new(path: &str) -> NodeCgroup {
        NodeCgroup { hierarchies: CgroupHierarchies::detect(), path: path.to_owned() }
    }

    /// The memory that the kernel cannot reclaim from the pods. Zero if the host does not count it.
    pub fn working_set_bytes(&self) -> u64 {
        self.hierarchies.usage(&self.path).map_or(0, |usage| usage.working_set_bytes)
    }

    /// The CPUs that the pods may use, as a list of the kernel. `None` without the controller `cpuset`.
    pub fn cpuset(&self) -> Option<String> {
        let file = if self.hierarchies.unified() { "cpuset.cpus.effective" } else { "cpuset.effective_cpus" };
        // A cgroup that is missing, or still empty on v1, gets the CPUs of its parent.
        Path::new(&self.path).ancestors().find_map(|path| {
            let folder = self.hierarchies.controller_folder("cpuset", path.to_str()?)?;
            fs::read_to_string(folder.join(file)).ok().filter(|cpus| !cpus.trim().is_empty())
        })
    }

    /// Creates the cgroup and sets its limits. Returns a warning for each step that fails.
    pub(crate) fn apply(&self, limits: NodeLimits) -> Vec<String> {
        let mut warnings = Vec::new();
        if let CgroupHierarchies::Unified(unified) = &self.hierarchies
            && let Err(error) = vacate_root(&unified.root)
        {
            warnings.push(format!("moving processes to /{INIT_CGROUP}: {error}: use a privileged container"));
        }
        let mut resources = Resources { cpu_request_millis: Some(limits.cpu_millis), ..Resources::default() };
        // A weight counts only among siblings, and those of the topmost cgroup are the host's services.
        if let Some(topmost) = self.path.split('/').nth(1) {
            warnings.extend(self.hierarchies.create(topmost, &resources));
        }
        // The kernel would kill containers to meet a lower limit. Eviction chooses better, and the next
        // pod's start tries again.
        if self.working_set_bytes() < limits.memory_bytes {
            resources.memory_limit_bytes = Some(limits.memory_bytes);
        } else {
            tracing::warn!(
                limits.memory_bytes,
                "pods use more than their common memory limit: postponing it"
            );
        }
        warnings.extend(self.hierarchies.create(&self.path, &resources));
        warnings
    }
}

/// Inside a container, the root is an ordinary cgroup. It can pass controllers to its children only if
/// it has no processes itself.
fn vacate_root(root: &Path) -> io::Result<()> {
    // The host's root is exempt from that rule, and lacks this file.
    if !fs::exists(root.join("cgroup.type"))? {
        return Ok(());
    }
    move_processes(&root.join(INIT_CGROUP), || processes_in(root))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cgroup::CgroupHierarchy;

    #[test]
    fn cpuset_is_that_of_the_nearest_cgroup_that_has_one() {
        let dir = tempfile::tempdir().expect("a folder");
        let controllers = vec!["cpuset".to_owned()];
        let root = dir.path().to_owned();
        let hierarchy = CgroupHierarchy { controllers, root, _mount: None };
        fs::create_dir(dir.path().join("xebec")).expect("a folder");
        for (hierarchies, file) in [
            (CgroupHierarchies::Unified(hierarchy.clone()), "cpuset.cpus.effective"),
            (CgroupHierarchies::Legacy(vec![hierarchy]), "cpuset.effective_cpus"),
        ] {
            let node = NodeCgroup { hierarchies, path: "/xebec/n1".to_owned() };
            assert_eq!(node.cpuset(), None);
            for (folder, cpus, expected) in [("", "2-5", "2-5"), ("xebec", "\n", "2-5"), ("xebec", "3", "3")]
            {
                fs::write(dir.path().join(folder).join(file), cpus).expect("written");
                assert_eq!(node.cpuset().as_deref(), Some(expected));
            }
        }
    }
}
