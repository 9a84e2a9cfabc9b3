//! A cgroup around an agent, as systemd or a container engine creates it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) struct ServiceCgroup {
    /// Its folder in each hierarchy by which systemd tracks processes. The one of v2 comes first.
    pub(crate) folders: Vec<PathBuf>,
}

impl ServiceCgroup {
    pub(crate) fn new() -> ServiceCgroup {
        let roots = ["", "unified", "systemd"].map(|name| Path::new("/sys/fs/cgroup").join(name));
        let mounted = roots.iter().filter(|root| root.join("cgroup.procs").exists());
        let name = format!("xebec-test-service-{}", std::process::id());
        let folders: Vec<PathBuf> = mounted.map(|root| root.join(&name)).collect();
        assert!(!folders.is_empty(), "the host has a hierarchy that tracks processes");
        folders.iter().for_each(|folder| fs::create_dir(folder).expect("mkdir"));
        ServiceCgroup { folders }
    }

    /// A command that runs its arguments in this cgroup.
    pub(crate) fn command(&self) -> Command {
        let join = |folder: &PathBuf| format!("echo $$ > {}/cgroup.procs && ", folder.display());
        let script = self.folders.iter().map(join).collect::<String>() + "exec \"$@\"";
        let mut command = Command::new("sh");
        command.args(["-c", &script, "sh"]);
        command
    }

    /// The processes that a stop of the service would kill, one per line.
    pub(crate) fn processes(&self) -> String {
        let read = |folder: &PathBuf| fs::read_to_string(folder.join("cgroup.procs")).expect("reads");
        self.folders.iter().map(read).collect()
    }
}

impl Drop for ServiceCgroup {
    fn drop(&mut self) {
        let entries =
            self.folders.iter().flat_map(|folder| walkdir::WalkDir::new(folder).contents_first(true));
        for entry in entries.flatten() {
            // Fails for files.
            let _ = fs::remove_dir(entry.path());
        }
    }
}
