//! A start that takes longer than the agent waits for it.

use std::assert_matches;
use std::fs;
use std::path::{Path, PathBuf};

use xebec_runtime::{Runtime, RuntimeError};

use crate::test_node::{TestNode, eventually};

/// A container's cgroup that freezes every process that joins it.
struct Freezer {
    folder: PathBuf,
    /// The control file, with the values to freeze and to thaw.
    switch: (&'static str, [&'static str; 2]),
}

impl Freezer {
    fn new(dir: &Path, container: &str) -> Freezer {
        let root = Path::new("/sys/fs/cgroup");
        let (root, switch) = match root.join("freezer").exists() {
            true => (root.join("freezer"), ("freezer.state", ["FROZEN", "THAWED"])),
            false => (root.to_owned(), ("cgroup.freeze", ["1", "0"])),
        };
        let folder = root.join("xebec-test").join(dir.file_name().expect("a name")).join(container);
        fs::create_dir_all(&folder).expect("mkdir");
        Freezer { folder, switch }
    }

    fn set(&self, is_frozen: bool) {
        let value = self.switch.1[usize::from(!is_frozen)];
        fs::write(self.folder.join(self.switch.0), value).expect("writes");
    }

    fn has_processes(&self) -> bool {
        !fs::read_to_string(self.folder.join("cgroup.procs")).expect("reads").is_empty()
    }
}

pub(super) async fn a_late_start_keeps_its_files() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let dir = node.dir.clone();
    // A second agent, since tokio can pause the clock only on a single-threaded runtime.
    let second_agent = std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let node = TestNode::open(&dir).await;
            let freezer = Freezer::new(&dir, "podu1/a-0");
            freezer.set(true);
            let agent = node.runtime.clone();
            let spec = node.container("a-0", "exec sleep 1000");
            let start = tokio::spawn(async move { agent.start_container("u1", spec).await });
            eventually(async || freezer.has_processes().then_some(())).await;
            tokio::time::pause();
            let started = start.await.expect("it does not panic");
            tokio::time::resume();
            freezer.set(false);
            node.runtime.close().await;
            started
        })
    });
    let started = second_agent.join().expect("it does not panic");
    assert_matches!(started, Err(RuntimeError::NoAnswer { .. }), "{started:?}");
    eventually(async || node.state("u1", "a-0").await).await;
    assert_eq!(node.exec("u1", "a-0", "echo kept > /file && cat /file").await, (0, "kept\n".into()));
    let file = node.dir.join("data/pods/u1/a-0/upper/file");
    assert_eq!(fs::read_to_string(file).expect("its writable layer is there"), "kept\n");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}
