//! Generated images give the same tree as under Debian's containerd.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use xebec_tests::child_process::expect_success;
use xebec_tests::skips::root_or_skip;
use xebec_tests::waiting::eventually;

use super::generated_layers::generate_image;
use super::mounted_tree::{LISTED_WHITEOUT, MemoryStore, describe_tree};

const IMAGES: u64 = 60;

/// A daemon with its own socket and folders. It stops when dropped.
struct ContainerdDaemon {
    process: Child,
    socket: PathBuf,
}

impl ContainerdDaemon {
    fn start(dir: &Path) -> ContainerdDaemon {
        let [root, state, socket, config, log] =
            ["root", "state", "socket", "config.toml", "log"].map(|name| dir.join(name));
        // These plugins would write outside the folder.
        let disabled = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"];
        let settings = format!(
            "version = 2\nroot = {root:?}\nstate = {state:?}\ndisabled_plugins = {disabled:?}\n\
             [grpc]\naddress = {socket:?}\n"
        );
        fs::write(&config, settings).expect("writes");
        let mut command = Command::new("containerd");
        command.arg("--config").arg(config).stdout(Stdio::null()).stderr(File::create(log).expect("creates"));
        let daemon =
            ContainerdDaemon { process: command.spawn().expect("install the package containerd"), socket };
        eventually("containerd's socket", Duration::from_secs(60), || Ok(fs::metadata(&daemon.socket)?));
        daemon
    }

    fn images(&self, args: &[&str]) -> Command {
        let mut command = Command::new("ctr");
        command.arg("--address").arg(&self.socket).arg("images").args(args);
        command
    }
}

impl Drop for ContainerdDaemon {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Set `PROPTEST_RNG_SEED` to try other images.
#[test]
fn generated_images_have_the_tree_that_containerd_gives_them() {
    if !root_or_skip("containerd and mounts") {
        return;
    }
    let node = MemoryStore::new();
    let containerd = ContainerdDaemon::start(node.dir.path());
    let run: u64 = std::env::var("PROPTEST_RNG_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let mut refusals = Vec::new();
    let mut differences = Vec::new();
    for seed in (0..IMAGES).map(|index| run.wrapping_mul(IMAGES).wrapping_add(index)) {
        let name = format!("test.example/seed:{seed}");
        let archive = node.write_archive(&name, &generate_image(seed));
        let imported = node.store.import(&archive, None);
        let reference = containerd.images(&["import"]).arg(&archive).output().expect("ctr starts");
        if !reference.status.success() {
            refusals.push(String::from_utf8_lossy(&reference.stderr).into_owned());
            continue;
        }
        imported.expect(&name);
        let root = node.dir.path().join(seed.to_string());
        fs::create_dir(&root).expect("mkdir");
        expect_success(containerd.images(&["mount", "--rw", &name]).arg(&root));
        let mut expected = describe_tree(&root);
        let found = describe_tree(&node.mount(&name));
        // A correct listing is no fault.
        expected.retain(|path, file| file != LISTED_WHITEOUT || found.contains_key(path));
        let mut paths = expected.keys().chain(found.keys());
        if let Some(path) = paths.find(|path| expected.get(*path) != found.get(*path)) {
            differences.push(format!("{name} {path:?}: {:?}, not {:?}", found.get(path), expected.get(path)));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!(refusals.len() < IMAGES as usize / 3, "containerd refuses too many:\n{}", refusals.concat());
}
