//! A runtime in a temporary directory, with a busybox image and a check for leaked resources.

use std::fs;
use std::future::Future;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;
use xebec_runtime::image::{PackOptions, ProcessConfig, pack};
use xebec_runtime::{
    ContainerPhase, ContainerSpec, ContainerState, NodeLimits, NodeNetwork, NodeRuntime, Runtime,
    RuntimeConfig, RuntimeError, SandboxSpec,
};

/// The timeout of each wait.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The limits of all pods of a node together.
pub(crate) const NODE_LIMITS: NodeLimits = NodeLimits { cpu_millis: 2000, memory_bytes: 2 << 30 };

/// Runs `ip` with these space-separated arguments, and returns its output.
pub(crate) fn ip(line: &str) -> String {
    let output =
        std::process::Command::new("ip").args(line.split(' ')).output().expect("iproute2 is installed");
    assert!(output.status.success(), "ip {line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Runs a test on a multi-threaded tokio runtime, as the agent uses.
pub(crate) fn block_on(case: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .expect("a tokio runtime");
    runtime.block_on(async { tokio::time::timeout(TIMEOUT * 3, case).await.expect("test finishes in time") });
}

pub(crate) struct TestNode {
    pub(crate) runtime: NodeRuntime,
    pub(crate) dir: PathBuf,
    /// Removes the folder at the end.
    _dir: Option<TempDir>,
}

impl TestNode {
    /// A new node with the image `busybox`.
    pub(crate) async fn new() -> TestNode {
        let dir =
            tempfile::Builder::new().prefix("xbrt").tempdir_in("/var/tmp").expect("tempdir_in succeeds");
        let root = dir.path().join("root");
        fs::create_dir_all(root.join("bin")).expect("mkdir");
        fs::create_dir_all(root.join("etc")).expect("mkdir");
        fs::write(root.join("etc/passwd"), "root:x:0:0::/root:/bin/sh\nweb:x:33:34::/var/www:/bin/sh\n")
            .expect("writes");
        fs::copy("/bin/busybox", root.join("bin/busybox")).expect("busybox-static is installed");
        for tool in [
            "sh", "sleep", "cat", "id", "ip", "wget", "httpd", "hostname", "grep", "ls", "true", "mount",
            "stty", "head",
        ] {
            symlink("busybox", root.join("bin").join(tool)).expect("symlink");
        }
        let options = PackOptions {
            dir: root,
            name: "busybox".into(),
            process: ProcessConfig { cmd: Some(vec!["sh".into()]), ..Default::default() },
        };
        let archive = dir.path().join("busybox.tar");
        pack(&options, &archive).expect("packs");
        let mut node = TestNode::open(dir.path()).await;
        node.runtime.images().import(&archive, None).expect("imports");
        node._dir = Some(dir);
        node
    }

    /// Imports the image `name`: busybox, after `change` has adjusted a copy of its files.
    pub(crate) fn add_image(&self, name: &str, process: ProcessConfig, change: impl FnOnce(&Path)) {
        let dir = self.dir.join(format!("image-{name}"));
        let archive = self.dir.join(format!("{name}.tar"));
        let copied = std::process::Command::new("cp").arg("-a").arg(self.dir.join("root")).arg(&dir).status();
        assert!(copied.expect("cp runs").success());
        change(&dir);
        pack(&PackOptions { dir, name: name.into(), process }, &archive).expect("packs");
        self.runtime.images().import(&archive, None).expect("imports");
    }

    /// The node in this folder, as a restarted agent finds it.
    pub(crate) async fn open(dir: &Path) -> TestNode {
        TestNode::open_with_limits(dir, NODE_LIMITS).await
    }

    pub(crate) async fn open_with_limits(dir: &Path, limits: NodeLimits) -> TestNode {
        let name = dir.file_name().expect("a name").to_string_lossy();
        let runtime = NodeRuntime::open(RuntimeConfig {
            data_dir: dir.join("data"),
            run_dir: dir.join("run"),
            cgroup_root: format!("/xebec-test/{name}"),
            limits,
            system_version: None,
            registries: Default::default(),
        });
        let runtime = runtime.await.expect("opens");
        let network = NodeNetwork { pod_cidrs: vec!["10.77.1.0/24".into()], ..NodeNetwork::default() };
        runtime.set_network(network).await.expect("sets the network");
        TestNode { runtime, dir: dir.to_owned(), _dir: None }
    }

    pub(crate) fn sandbox(&self, uid: &str) -> SandboxSpec {
        SandboxSpec {
            pod_uid: uid.into(),
            namespace: "default".into(),
            name: uid.into(),
            hostname: format!("host-{uid}"),
            resolv_conf: Some("nameserver 10.43.0.10\n".into()),
            log_dir: self.dir.join("logs"),
            ..SandboxSpec::default()
        }
    }

    /// A container that runs this line in a shell.
    pub(crate) fn container(&self, id: &str, script: &str) -> ContainerSpec {
        ContainerSpec {
            id: id.into(),
            image: "busybox".into(),
            command: vec!["sh".into(), "-c".into(), script.into()],
            log_path: self.log_path(id),
            ..ContainerSpec::default()
        }
    }

    fn log_path(&self, id: &str) -> PathBuf {
        self.dir.join("logs").join(format!("{id}.log"))
    }

    /// A container's log without timestamps.
    pub(crate) fn log(&self, id: &str) -> String {
        let text = fs::read_to_string(self.log_path(id)).unwrap_or_default();
        text.lines().map(|line| format!("{}\n", line.split_once(' ').expect("a time").1)).collect()
    }

    pub(crate) async fn state(&self, uid: &str, id: &str) -> Option<ContainerState> {
        let list = self.runtime.list().await.expect("lists");
        let sandbox = list.into_iter().find(|sandbox| sandbox.pod_uid == uid)?;
        sandbox.containers.into_iter().find(|container| container.id == id)
    }

    /// Waits until a container exits. Returns its exit code, its signal and whether it was OOM-killed.
    pub(crate) async fn wait_for_exit(&self, uid: &str, id: &str) -> (i32, Option<i32>, bool) {
        let found = eventually(async || match self.state(uid, id).await?.phase {
            ContainerPhase::Exited { code, signal, oom_killed, .. } => Some((code, signal, oom_killed)),
            ContainerPhase::Running => None,
        });
        found.await
    }

    /// Runs a script in a container. Returns its exit code and output.
    pub(crate) async fn exec(&self, uid: &str, id: &str, script: &str) -> (i32, String) {
        let command = vec!["sh".into(), "-c".into(), script.into()];
        let outcome = self.runtime.exec_sync(uid, id, command, TIMEOUT).await.expect("runs");
        (outcome.exit_code, String::from_utf8_lossy(&outcome.output).into_owned())
    }

    /// Starts a container that sleeps, after `change` has adjusted its spec.
    pub(crate) async fn start_sleeper(
        &self,
        uid: &str,
        id: &str,
        change: impl FnOnce(&mut ContainerSpec),
    ) -> Result<(), RuntimeError> {
        let mut spec = self.container(id, "exec sleep 1000");
        change(&mut spec);
        self.runtime.start_container(uid, spec).await
    }

    /// Removes all pods, and checks that nothing is left of them.
    pub(crate) async fn remove_pods(&self) {
        for sandbox in self.runtime.list().await.expect("lists") {
            self.runtime.remove_sandbox(&sandbox.pod_uid).await.expect("removes");
        }
        assert_eq!(self.leaked_resources(), Vec::<String>::new());
    }

    /// The folders of a cgroup below the node's, in the hierarchies that have it.
    pub(crate) fn cgroup_folders(&self, path: &str) -> Vec<PathBuf> {
        let name = self.dir.file_name().expect("a name");
        let all = hierarchies().into_iter().map(|root| root.join("xebec-test").join(name).join(path));
        all.filter(|folder| folder.exists()).collect()
    }

    /// Reads a file of a cgroup below the node's, on v1 or v2.
    pub(crate) fn read_cgroup(&self, path: &str, file: &str) -> Option<String> {
        let mut folders = self.cgroup_folders(path).into_iter();
        Some(folders.find_map(|folder| fs::read_to_string(folder.join(file)).ok())?.trim().to_owned())
    }

    /// The shims or the launchers of this node.
    pub(crate) fn processes_named(&self, name: &str) -> Vec<i32> {
        let node = self.dir.file_name().expect("a name").to_string_lossy();
        let read = |pid: i32, file| fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
        let all = fs::read_dir("/proc").expect("reads").flatten();
        let pids = all.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        pids.filter(|pid| read(*pid, "comm").trim() == name && read(*pid, "cmdline").contains(&*node))
            .collect()
    }

    /// The processes, mounts, cgroups, links and files of this node's pods.
    pub(crate) fn leaked_resources(&self) -> Vec<String> {
        let name = self.dir.file_name().expect("a name").to_string_lossy().into_owned();
        let mut found = Vec::new();
        found.extend(self.processes_named("xebec-shim").iter().map(|pid| format!("shim {pid}")));
        let mounts = fs::read_to_string("/proc/self/mounts").expect("reads");
        found.extend(mounts.lines().filter(|line| line.contains(&name)).map(|line| format!("mount {line}")));
        found.extend(
            pod_cgroups()
                .into_iter()
                .filter(|path| path.to_string_lossy().contains(&name))
                .map(|path| format!("cgroup {}", path.display())),
        );
        let shims = self.cgroup_folders("shims").into_iter().flat_map(fs::read_dir).flatten().flatten();
        found.extend(shims.filter(|entry| entry.path().is_dir()).map(|entry| format!("cgroup {entry:?}")));
        let links = fs::read_to_string("/proc/net/dev").expect("reads");
        found.extend(links.lines().filter(|line| line.contains("xbc")).map(|line| format!("link {line}")));
        for dir in ["run", "data/pods", "data/images/leases"] {
            let entries = fs::read_dir(self.dir.join(dir)).expect("reads").flatten();
            found.extend(entries.map(|entry| format!("file {}", entry.path().display())));
        }
        found
    }

    /// Cleans up after a failed test. Containers die with their shim.
    fn kill_shims(&self) {
        for process in fs::read_dir("/proc").expect("reads").flatten() {
            let line = fs::read(process.path().join("cmdline")).unwrap_or_default();
            let run = self.dir.join("run");
            if let Ok(pid) = process.file_name().to_string_lossy().parse()
                && String::from_utf8_lossy(&line).contains(&*run.to_string_lossy())
            {
                // It may be gone already.
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
        for hierarchy in hierarchies() {
            let node = hierarchy.join("xebec-test").join(self.dir.file_name().expect("a name"));
            let folders = walkdir::WalkDir::new(node).contents_first(true).into_iter().flatten();
            for folder in folders.filter(|entry| entry.file_type().is_dir()) {
                let _ = fs::remove_dir(folder.path());
            }
        }
    }
}

impl Drop for TestNode {
    fn drop(&mut self) {
        let Some(dir) = &self._dir else { return };
        let name = dir.path().file_name().expect("a name").to_owned();
        if std::thread::panicking() {
            self.kill_shims();
        }
        for hierarchy in hierarchies() {
            // The runtime keeps the node's cgroup after its last pod.
            let _ = fs::remove_dir(hierarchy.join("xebec-test").join(&name).join("shims"));
            let _ = fs::remove_dir(hierarchy.join("xebec-test").join(&name));
            let _ = fs::remove_dir(hierarchy.join("xebec-test"));
        }
    }
}

/// Whether this process sees only cgroup v2.
pub(crate) fn is_unified() -> bool {
    Path::new("/sys/fs/cgroup/cgroup.controllers").exists()
}

/// The roots of the v1 hierarchies and of the v2 hierarchy.
fn hierarchies() -> Vec<PathBuf> {
    let root = PathBuf::from("/sys/fs/cgroup");
    let below = fs::read_dir(&root).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut all: Vec<PathBuf> = below.filter(|path| path.join("cgroup.procs").exists()).collect();
    all.push(root);
    all
}

/// Removes the cgroups that tests in another mount namespace could not see.
pub(crate) fn remove_empty_cgroups() {
    for root in hierarchies() {
        for node in fs::read_dir(root.join("xebec-test")).into_iter().flatten().flatten() {
            // Fails for files and for nodes that still have pods.
            let _ = fs::remove_dir(node.path().join("shims"));
            let _ = fs::remove_dir(node.path());
        }
        let _ = fs::remove_dir(root.join("xebec-test"));
    }
}

/// The cgroups of pods of any test.
pub(crate) fn pod_cgroups() -> Vec<PathBuf> {
    let nodes = hierarchies()
        .into_iter()
        .flat_map(|root| fs::read_dir(root.join("xebec-test")).into_iter().flatten());
    let pods = nodes.flatten().flat_map(|node| fs::read_dir(node.path()).into_iter().flatten()).flatten();
    pods.map(|entry| entry.path())
        .filter(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("pod")))
        .collect()
}

/// Polls until `poll` returns a value. Panics after [`TIMEOUT`].
pub(crate) async fn eventually<T>(mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(value) = poll().await {
            return value;
        }
        assert!(started.elapsed() < TIMEOUT, "condition was not met in time");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}
