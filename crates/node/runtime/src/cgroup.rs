//! The cgroups of pods, on cgroup v1 (including hybrid hosts) and v2: creates, kills and removes
//! them, and reads OOM kills.
//!
//! Paths are absolute within each hierarchy, such as `/xebec/<node>/pod<uid>`. libcontainer creates
//! the cgroups of containers below a pod's cgroup. This module removes them, since that must also
//! work after a crash.

mod container_cgroup;
mod freezer;
mod limits;
mod node_cgroup;
mod resize;
mod shim_cgroups;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::mount::{MsFlags, mount};
use nix::sys::signal::{Signal, kill};
use nix::sys::statfs::{FsType, statfs};
use nix::unistd::Pid;

pub(crate) use limits::WeightScale;
#[cfg(any(test, feature = "fake"))]
pub(crate) use limits::check_memory_limit;
pub use node_cgroup::{NodeCgroup, NodeLimits};
pub(crate) use shim_cgroups::{SHIMS, former_shim_cgroup, shim_cgroup};

use crate::Resources;
use crate::descriptor_path::descriptor_path;
use crate::mount_api::FilesystemContext;

const ROOT: &str = "/sys/fs/cgroup";
const V1_MAGIC: FsType = FsType(0x0027_e0eb);
const V2_MAGIC: FsType = FsType(0x6367_7270);
/// How long to wait until killed processes have left their cgroup.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);
/// How often to look for processes that were forked while their parents moved.
const MAX_MOVE_PASSES: usize = 16;

/// The cgroup of a pod.
pub(crate) fn pod_cgroup(node_cgroup: &str, pod_uid: &str) -> String {
    format!("{node_cgroup}/pod{pod_uid}")
}

/// Says that the host lacks a controller, and how it gets it.
pub(crate) fn explain_missing_controller(controller: &str) -> String {
    let cure = match controller {
        "memory" => {
            "add `cgroup_enable=memory cgroup_memory=1` to the kernel's command line (on Raspberry Pi OS, in \
             /boot/firmware/cmdline.txt), and reboot"
        }
        _ => "use a kernel that has it; inside a container, delegate it",
    };
    format!("this host has no cgroup controller {controller}: its limits are not applied: {cure}")
}

/// The cgroup hierarchies of this host.
#[derive(Debug, Clone)]
pub(crate) enum CgroupHierarchies {
    /// Only cgroup v2.
    Unified(CgroupHierarchy),
    /// cgroup v1: several hierarchies, each with its controllers. A v2 hierarchy beside them sets
    /// no limits.
    Legacy(Vec<CgroupHierarchy>),
}

/// One cgroup hierarchy.
#[derive(Debug, Clone)]
pub(crate) struct CgroupHierarchy {
    /// Its controllers. Empty for v2.
    controllers: Vec<String>,
    root: PathBuf,
    /// Keeps a detached mount alive. In that case, `root` is a path through its descriptor.
    _mount: Option<Arc<OwnedFd>>,
}

impl CgroupHierarchies {
    /// Finds the mounted hierarchies. If there are none, as under `ip netns exec`, mounts them for
    /// this process only.
    pub(crate) fn detect() -> CgroupHierarchies {
        // Without usable cgroups, pods run without limits, and a warning is logged.
        find_mounted(Path::new(ROOT))
            .or_else(|| mount_detached().ok())
            .unwrap_or(CgroupHierarchies::Legacy(Vec::new()))
    }

    /// The controllers that can set limits.
    pub(crate) fn controllers(&self) -> BTreeSet<String> {
        match self {
            CgroupHierarchies::Unified(it) => {
                let text = fs::read_to_string(it.root.join("cgroup.controllers")).unwrap_or_default();
                text.split_whitespace().map(str::to_owned).collect()
            }
            CgroupHierarchies::Legacy(all) => all.iter().flat_map(|it| it.controllers.clone()).collect(),
        }
    }

    /// Whether the host uses only cgroup v2.
    pub(crate) fn unified(&self) -> bool {
        matches!(self, CgroupHierarchies::Unified(_))
    }

    pub(crate) fn folders(&self, path: &str) -> Vec<PathBuf> {
        let relative = path.trim_start_matches('/');
        match self {
            CgroupHierarchies::Unified(it) => vec![it.root.join(relative)],
            CgroupHierarchies::Legacy(all) => all.iter().map(|it| it.root.join(relative)).collect(),
        }
    }

    /// The cgroup's directory with the files of a controller.
    pub(crate) fn controller_folder(&self, controller: &str, path: &str) -> Option<PathBuf> {
        let hierarchy = match self {
            CgroupHierarchies::Unified(it) => it,
            CgroupHierarchies::Legacy(all) => {
                all.iter().find(|it| it.controllers.iter().any(|name| name == controller))?
            }
        };
        Some(hierarchy.root.join(path.trim_start_matches('/')))
    }

    /// On v1, the cgroup's directory in each hierarchy, by the hierarchy's name such as
    /// `cpu,cpuacct`. Empty on v2.
    pub(crate) fn legacy_folders(&self, path: &str) -> Vec<(String, PathBuf)> {
        let CgroupHierarchies::Legacy(all) = self else { return Vec::new() };
        let relative = path.trim_start_matches('/');
        all.iter().map(|it| (it.controllers.join(","), it.root.join(relative))).collect()
    }

    /// Creates a cgroup with its limits. Returns a warning for each limit that the host does
    /// not permit.
    pub(crate) fn create(&self, path: &str, resources: &Resources) -> Vec<String> {
        let mut warnings = Vec::new();
        let mut resources = resources.clone();
        if self.controllers().contains("cpu") {
            // A pod without a request gets the minimum, as with the kubelet. The kernel's default
            // would be the weight of a full core.
            resources.cpu_request_millis.get_or_insert(0);
        }
        if let CgroupHierarchies::Unified(it) = self
            && let Err(error) = create_with_controllers(&it.root, path)
        {
            warnings.push(format!("cgroup controllers: {error}"));
        }
        for setting in limits::settings(&resources, self.unified(), WeightScale::Linear) {
            let folder = self.controller_folder(setting.controller, path);
            let folder = folder.ok_or_else(|| io::Error::other("the host has no such controller"));
            let written = folder.and_then(|folder| {
                fs::create_dir_all(&folder)?;
                fs::write(folder.join(&setting.file), &setting.value)
            });
            warnings.extend(written.err().map(|error| format!("cgroup {}: {error}", setting.file)));
        }
        warnings
    }

    /// Kills every process in a cgroup and its descendants.
    pub(crate) fn kill(&self, path: &str) {
        // On v1, a frozen process does not die.
        self.thaw(path);
        for folder in self.folders(path) {
            if fs::write(folder.join("cgroup.kill"), "1").is_err() {
                cgroup_tree(&folder).iter().for_each(|folder| kill_processes(folder));
            }
        }
    }

    /// Kills all processes in a cgroup, and removes it with its descendants. Succeeds if it does
    /// not exist.
    pub(crate) fn remove(&self, path: &str) -> io::Result<()> {
        let deadline = Instant::now() + REMOVE_TIMEOUT;
        for folder in self.folders(path) {
            while let Err(error) = remove_tree(&folder) {
                if Instant::now() > deadline {
                    return Err(io::Error::new(error.kind(), format!("{}: {error}", folder.display())));
                }
                self.kill(path);
                // Killed processes leave their cgroup within milliseconds. The kernel offers no
                // event for this.
                std::thread::sleep(Duration::from_millis(2));
            }
        }
        Ok(())
    }

    /// The number of processes in a cgroup that were killed because of its memory limit.
    pub(crate) fn oom_kills(&self, path: &str) -> u64 {
        let file = if self.unified() { "memory.events" } else { "memory.oom_control" };
        let Some(folder) = self.controller_folder("memory", path) else { return 0 };
        read_stat(&folder.join(file), "oom_kill").unwrap_or(0)
    }
}

/// Reads a value from a cgroup file with lines of the form `name number`.
pub(crate) fn read_stat(file: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    let mut lines = text.lines().filter_map(|line| line.split_once(' '));
    lines.find(|(key, _)| *key == name)?.1.trim().parse().ok()
}

fn has_type(path: &Path, magic: FsType) -> bool {
    statfs(path).is_ok_and(|found| found.filesystem_type() == magic)
}

fn find_mounted(root: &Path) -> Option<CgroupHierarchies> {
    if has_type(root, V2_MAGIC) {
        let unified = CgroupHierarchy { controllers: Vec::new(), root: root.to_owned(), _mount: None };
        return Some(CgroupHierarchies::Unified(unified));
    }
    let mut found = Vec::new();
    let names = legacy_names().unwrap_or_default();
    for entry in fs::read_dir(root).ok()?.flatten() {
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().into_owned();
        // A named hierarchy without controllers, such as systemd's, belongs to its creator.
        let is_named = names.iter().any(|known| known.strip_prefix("name=") == Some(&name));
        // `cpu` may be a symbolic link to `cpu,cpuacct`.
        if !is_named && entry.file_type().is_ok_and(|kind| kind.is_dir()) && has_type(&path, V1_MAGIC) {
            let controllers = name.split(',').map(str::to_owned).collect();
            found.push(CgroupHierarchy { controllers, root: path, _mount: None });
        }
    }
    (!found.is_empty()).then_some(CgroupHierarchies::Legacy(found))
}

/// The v1 hierarchies that this process belongs to, such as `cpu,cpuacct` or `name=systemd`. Empty
/// on v2.
fn legacy_names() -> io::Result<Vec<String>> {
    // `5:cpu,cpuacct:/path`, `9:name=systemd:/path`, and `0::/path` for v2.
    let text = fs::read_to_string("/proc/self/cgroup")?;
    let names = text.lines().filter_map(|line| line.split(':').nth(1));
    Ok(names.filter(|names| !names.is_empty()).map(str::to_owned).collect())
}

/// Mounts the host's hierarchies without attaching them to a path. They are unmounted when the
/// process exits.
fn mount_detached() -> io::Result<CgroupHierarchies> {
    let hierarchy = |mount: OwnedFd, controllers| {
        let root = descriptor_path(&mount);
        CgroupHierarchy { controllers, root, _mount: Some(Arc::new(mount)) }
    };
    let legacy = legacy_names()?;
    if legacy.is_empty() {
        let unified = FilesystemContext::open(c"cgroup2")?.mount(false)?;
        return Ok(CgroupHierarchies::Unified(hierarchy(unified, Vec::new())));
    }
    let mut all = Vec::new();
    for names in legacy.iter().filter(|names| !names.starts_with("name=")) {
        let controllers: Vec<String> = names.split(',').map(str::to_owned).collect();
        let configuration = FilesystemContext::open(c"cgroup")?;
        controllers.iter().try_for_each(|controller| configuration.flag(controller))?;
        all.push(hierarchy(configuration.mount(false)?, controllers));
    }
    Ok(CgroupHierarchies::Legacy(all))
}

/// Mounts the hierarchies at the path that libcontainer expects, if they are missing. Requires a
/// private mount namespace.
pub(crate) fn mount_missing() -> io::Result<()> {
    let root = Path::new(ROOT);
    if find_mounted(root).is_some() {
        return Ok(());
    }
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    let legacy = legacy_names()?;
    if legacy.is_empty() {
        return Ok(mount(Some("cgroup2"), root, Some("cgroup2"), flags, None::<&str>)?);
    }
    mount(Some("tmpfs"), root, Some("tmpfs"), flags, Some("mode=755"))?;
    for names in legacy {
        let folder = root.join(names.trim_start_matches("name="));
        let data = if names.starts_with("name=") { format!("none,{names}") } else { names };
        fs::create_dir(&folder)?;
        mount(Some("cgroup"), &folder, Some("cgroup"), flags, Some(data.as_str()))?;
    }
    Ok(())
}

/// Creates each directory of the path and enables the available controllers in it. This also keeps
/// `systemctl daemon-reload` from disabling them in the root: the kernel refuses that while a child has
/// them enabled.
fn create_with_controllers(root: &Path, path: &str) -> io::Result<()> {
    let available = fs::read_to_string(root.join("cgroup.controllers"))?;
    let mut folder = root.to_owned();
    for part in Path::new(path.trim_start_matches('/')).components() {
        enable_controllers(&folder, &available);
        folder.push(part);
        fs::create_dir_all(&folder)?;
    }
    enable_controllers(&folder, &available);
    Ok(())
}

/// Enables controllers individually, since one rejected controller would prevent all others.
fn enable_controllers(folder: &Path, available: &str) {
    for controller in available.split_whitespace() {
        // If this fails, the controller is missing below, and setting its limits reports a warning.
        let _ = fs::write(folder.join("cgroup.subtree_control"), format!("+{controller}"));
    }
}

/// A cgroup and its descendants, deepest first.
fn cgroup_tree(folder: &Path) -> Vec<PathBuf> {
    let walk = walkdir::WalkDir::new(folder).contents_first(true).into_iter().flatten();
    walk.filter(|entry| entry.file_type().is_dir()).map(walkdir::DirEntry::into_path).collect()
}

/// The processes of a cgroup, without those of its descendants.
fn processes_in(folder: &Path) -> BTreeSet<i32> {
    let text = fs::read_to_string(folder.join("cgroup.procs")).unwrap_or_default();
    // A process outside this PID namespace appears as 0, which system calls take for the caller.
    text.lines().filter_map(|line| line.parse().ok()).filter(|pid| *pid > 0).collect()
}

/// Moves processes into a cgroup until `remaining` finds no more. Creates the cgroup if it is needed.
fn move_processes(target: &Path, remaining: impl Fn() -> BTreeSet<i32>) -> io::Result<()> {
    let passes = std::iter::repeat_with(remaining).take(MAX_MOVE_PASSES);
    for pids in passes.take_while(|pids| !pids.is_empty()) {
        fs::create_dir_all(target)?;
        for pid in pids {
            match fs::write(target.join("cgroup.procs"), pid.to_string()) {
                Err(error) if error.raw_os_error() != Some(libc::ESRCH) => return Err(error),
                _ => {}
            }
        }
    }
    Ok(())
}

fn kill_processes(folder: &Path) {
    for pid in processes_in(folder) {
        // The process may have exited already.
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
}

fn remove_tree(folder: &Path) -> io::Result<()> {
    if !folder.exists() {
        return Ok(());
    }
    for path in cgroup_tree(folder) {
        xebec_files::if_found(fs::remove_dir(&path))?;
    }
    Ok(())
}
