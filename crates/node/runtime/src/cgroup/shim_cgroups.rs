//! Takes shims out of the cgroup of the agent's service, into `<node>/shims/<pod uid without dashes>`.
//!
//! systemd regards every process in a service's cgroup as part of the service. It kills them when the
//! service stops. On v1, a reload also moves them back into the service's cgroup of each controller,
//! which takes their limits away.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::{
    CgroupHierarchies, CgroupHierarchy, ROOT, V1_MAGIC, V2_MAGIC, cgroup_tree, has_type, move_processes,
    processes_in,
};

/// The child of a node's cgroup that contains the cgroups of its shims.
pub(crate) const SHIMS: &str = "shims";

/// The cgroup of a pod's shim. It is outside the pod's, so that the pod's limits do not count the shim. Tools find a
/// pod's cgroup by its UID, so no other name may contain that.
pub(crate) fn shim_cgroup(node_cgroup: &str, pod_uid: &str) -> String {
    format!("{node_cgroup}/{SHIMS}/{}", pod_uid.replace('-', ""))
}

/// Where an [outdated shim](crate::Sandbox::has_outdated_shim) is. That cgroup is removed with its pod.
pub(crate) fn former_shim_cgroup(node_cgroup: &str, pod_uid: &str) -> String {
    format!("{node_cgroup}/{SHIMS}/{pod_uid}")
}

impl CgroupHierarchies {
    /// The hierarchies by which systemd tracks processes. On v1, it has separate ones for this.
    pub(crate) fn tracking(&self) -> CgroupHierarchies {
        if self.unified() {
            return self.clone();
        }
        let mounted =
            [("systemd", V1_MAGIC), ("unified", V2_MAGIC)].into_iter().filter_map(|(name, magic)| {
                let root = Path::new(ROOT).join(name);
                has_type(&root, magic).then_some(CgroupHierarchy {
                    controllers: Vec::new(),
                    root,
                    _mount: None,
                })
            });
        CgroupHierarchies::Legacy(mounted.collect())
    }

    /// Moves this process to where it is. The kernel makes the first move after a pause wait for all cores, some
    /// 10 ms, so a move that follows this one is quick.
    pub(crate) fn prepare_move(&self) -> io::Result<()> {
        let own = fs::read_to_string("/proc/self/cgroup")?;
        let pid = std::process::id();
        let tracking = self.tracking();
        let paths: BTreeSet<_> = own.lines().filter_map(|line| line.splitn(3, ':').nth(2)).collect();
        let mut folders = paths.into_iter().flat_map(|path| tracking.folders(path));
        let present = folders.find(|folder| processes_in(folder).contains(&pid.cast_signed()));
        present.map_or(Ok(()), |folder| fs::write(folder.join("cgroup.procs"), pid.to_string()))
    }

    /// Moves a shim into its cgroup, unless it is there already.
    pub(crate) fn move_shim(&self, pid: i32, shim_cgroup: &str, pod_cgroup: &str) -> io::Result<()> {
        // On v1, containers have inherited the shim's place in the tracking hierarchies, and move with it.
        let pod_folders = if self.unified() { Vec::new() } else { self.folders(pod_cgroup) };
        for target in self.tracking().folders(shim_cgroup) {
            move_processes(&target, || {
                let mut all = processes_below(&pod_folders);
                all.insert(pid);
                &all - &processes_below(std::slice::from_ref(&target))
            })?;
        }
        // As on v2, all shims together compete with the pods for CPU, and not each one with the agent.
        if !self.unified()
            && let Some(target) = self.controller_folder("cpu", shim_cgroup)
        {
            fs::create_dir_all(&target)?;
            fs::write(target.join("cgroup.procs"), pid.to_string())?;
        }
        Ok(())
    }
}

fn processes_below(folders: &[PathBuf]) -> BTreeSet<i32> {
    folders.iter().flat_map(|folder| cgroup_tree(folder)).flat_map(|folder| processes_in(&folder)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_is_prepared_only_in_a_cgroup_that_has_this_process() {
        let root = tempfile::tempdir().expect("a folder");
        let pid = std::process::id();
        let cgroups = CgroupHierarchies::Unified(CgroupHierarchy {
            controllers: Vec::new(),
            root: root.path().into(),
            _mount: None,
        });
        let own = fs::read_to_string("/proc/self/cgroup").expect("the kernel has cgroups");
        let folder = cgroups
            .folders(own.lines().find_map(|line| line.splitn(3, ':').nth(2)).expect("a path"))
            .remove(0);
        fs::create_dir_all(&folder).expect("created");
        let file = folder.join("cgroup.procs");
        for (members, afterwards) in
            [("0\n".to_owned(), "0\n".to_owned()), (format!("0\n{pid}\n"), pid.to_string())]
        {
            fs::write(&file, members).expect("written");
            cgroups.prepare_move().expect("prepared");
            assert_eq!(fs::read_to_string(&file).expect("a file"), afterwards);
        }
    }
}
