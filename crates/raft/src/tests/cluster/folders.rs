//! Data folders that are temporarily unusable but intact. The errors must not ask the operator to
//! discard them.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use xebec_tests::skips::root_or_skip;

use super::*;
use crate::describe_io_error;

const NAMES: [&str; 3] = ["a", "b", "c"];

/// A tmpfs of limited size.
struct SmallDisk(TempDir);

impl SmallDisk {
    fn mount(mebibytes: u32) -> Self {
        let dir = tempfile::tempdir().expect("temporary folder");
        let size = format!("size={mebibytes}m");
        let mounted =
            Command::new("mount").args(["-t", "tmpfs", "-o", &size, "xebec-test"]).arg(dir.path()).status();
        assert!(mounted.expect("mount runs").success());
        Self(dir)
    }

    fn remount(&self, mode: &str) {
        let option = format!("remount,{mode}");
        let mounted = Command::new("mount").args(["-o", &option]).arg(self.0.path()).status();
        assert!(mounted.expect("mount runs").success());
    }

    /// Writes a file that fills the disk except for `free_kib`, and returns its path.
    fn fill(&self, free_kib: u64) -> PathBuf {
        let disk = nix::sys::statvfs::statvfs(self.0.path()).expect("a disk");
        let free = disk.blocks_available() * disk.fragment_size();
        let ballast = self.0.path().join("ballast");
        let bytes = usize::try_from(free - free_kib * 1024).expect("a small disk");
        fs::write(&ballast, vec![1; bytes]).expect("fits");
        ballast
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Unmount lazily, because a failed test may leave files open.
        let _ = Command::new("umount").arg("--lazy").arg(self.0.path()).status();
    }
}

/// Writes a few objects to a data folder, then stops its master.
async fn populate(dir: &Path) {
    let single = start_single(dir, 1).await;
    for name in NAMES {
        single.node.propose(&create(name, 100_000)).await.expect("accepted");
    }
    single.stop().await;
}

async fn start_error(dir: &Path) -> Option<String> {
    match TestMember::start(dir, 1, bind().await, true).await {
        Err(error) => Some(error.to_string().replace(&dir.display().to_string(), "DIR")),
        Ok(member) => {
            member.stop().await;
            None
        }
    }
}

async fn assert_intact(dir: &Path) {
    let again = TestMember::start(dir, 1, bind().await, true).await.expect("nothing was lost");
    wait_for_leader(std::slice::from_ref(&again)).await;
    assert!(NAMES.iter().all(|name| again.node.state().get(&key(name)).is_some()));
    again.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disk_is_reported_and_keeps_its_data() {
    if !root_or_skip("mounting a tmpfs") {
        return;
    }
    let disk = SmallDisk::mount(48);
    populate(disk.0.path()).await;
    let mut full = 0;
    for free_kib in [0, 4, 100, 1_000, 3_000] {
        let ballast = disk.fill(free_kib);
        if let Some(message) = start_error(disk.0.path()).await {
            full += 1;
            let start = "the data folder cannot be used: DIR/m1";
            assert!(
                message.starts_with(start) && message.contains("the disk mounted at DIR is full: "),
                "{message}"
            );
            assert!(message.ends_with("KiB more are needed: free up space and restart"), "{message}");
        }
        fs::remove_file(ballast).expect("exists");
        assert_intact(disk.0.path()).await;
    }
    assert!(full > 0, "at least one start fails for lack of space");
}

/// Restarts the master, and overwrites one object until sled has reused some of its segments.
async fn run_again(dir: &Path, writes: usize) {
    let member = TestMember::start(dir, 1, bind().await, true).await.expect("starts");
    wait_for_leader(std::slice::from_ref(&member)).await;
    for _ in 0..writes {
        let overwrite = Transaction { preconditions: Vec::new(), ..create("busy", 100_000) };
        member.node.propose(&overwrite).await.expect("accepted");
    }
    member.stop().await;
}

fn files_named(database: &Path, prefix: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(database).expect("a database").map(|entry| entry.expect("readable"));
    let named = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
    named.map(|entry| entry.path()).collect()
}

/// After one restart, the first thing that needs room at the next is sled's snapshot.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarts_on_a_full_disk_leave_no_damage() {
    if !root_or_skip("mounting a tmpfs") {
        return;
    }
    let disk = SmallDisk::mount(48);
    let dir = disk.0.path();
    populate(dir).await;
    run_again(dir, 1).await;
    let ballast = disk.fill(0);
    for _ in 0..3 {
        let message = start_error(dir).await.expect("refused");
        assert!(message.contains("the disk mounted at DIR is full: "), "{message}");
    }
    let snapshots = files_named(&dir.join("m1/log"), "snap.");
    assert!(snapshots.iter().any(|path| path.extension() == Some("generating".as_ref())), "{snapshots:?}");
    fs::remove_file(ballast).expect("exists");
    assert_intact(dir).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disk_that_fills_during_writes_keeps_those_that_were_acknowledged() {
    if !root_or_skip("mounting a tmpfs") {
        return;
    }
    let disk = SmallDisk::mount(48);
    let dir = disk.0.path();
    let member = start_single(dir, 1).await;
    let ballast = disk.fill(3_000);
    let mut written = 0;
    while member.node.propose(&create(&written.to_string(), 100_000)).await.is_ok() {
        written += 1;
    }
    let why = member.node.stopped().await;
    assert!(written > 0 && why.ends_with("free up space and restart"), "{written}: {why}");
    member.stop().await;
    let message = start_error(dir).await.unwrap_or_default();
    assert!(!message.contains("damaged"), "{message}");
    fs::remove_file(ballast).expect("exists");
    let again = TestMember::start(dir, 1, bind().await, true).await.expect("starts");
    again.node.barrier().await.expect("a leader");
    assert!((0..written).all(|number| again.node.state().get(&key(&number.to_string())).is_some()));
    again.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_that_sled_derives_may_be_missing_or_broken() {
    let root = tempfile::tempdir().expect("temporary folder");
    let dir = root.path();
    populate(dir).await;
    run_again(dir, 60).await;
    let damages: [fn(&Path) -> std::io::Result<()>; 4] = [
        |path| fs::remove_file(path),
        |path| fs::write(path, ""),
        |path| fs::write(path, [0xff; 40]),
        |path| fs::write(path.with_file_name("snap.7FFFFFFFFFFFFFFF.generating"), "begun"),
    ];
    for damage in damages {
        run_again(dir, 10).await;
        for (database, prefix) in ["log", "state"].into_iter().flat_map(|it| [(it, "conf"), (it, "snap.")]) {
            damage(&files_named(&dir.join("m1").join(database), prefix)[0]).expect("damaged");
        }
        assert_intact(dir).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_file_of_records_is_rebuilt_or_awaited() {
    let root = tempfile::tempdir().expect("temporary folder");
    let dir = root.path();
    populate(dir).await;
    run_again(dir, 1).await;
    let (log, aside) = (dir.join("m1/log/db"), dir.join("aside"));
    fs::rename(&log, &aside).expect("moved");
    assert!(start_error(dir).await.expect("refused").contains("has an identity but no log"));
    assert!(!log.exists());
    fs::rename(&aside, &log).expect("moved back");
    // The log has every entry.
    fs::remove_file(dir.join("m1/state/db")).expect("exists");
    assert_intact(dir).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn inaccessible_folder_is_not_reported_as_damaged() {
    if !root_or_skip("mounting a tmpfs") {
        return;
    }
    let disk = SmallDisk::mount(48);
    let dir = disk.0.path();
    populate(dir).await;
    disk.remount("ro");
    let read_only = start_error(dir).await.expect("refused");
    disk.remount("rw");
    // Reading the memory at address 0 is an I/O error.
    let (log, aside) = (dir.join("m1/log/db"), dir.join("aside"));
    fs::rename(&log, &aside).expect("moved");
    std::os::unix::fs::symlink("/proc/self/mem", &log).expect("linked");
    let failing = start_error(dir).await.expect("refused");
    fs::rename(&aside, &log).expect("moved back");
    let member = TestMember::start(dir, 1, bind().await, true).await.expect("starts");
    let locked = start_error(dir).await.expect("refused");
    member.stop().await;
    expect_test::expect![[r#"
        the data folder cannot be used: DIR/m1/log/db: Read-only file system (os error 30): the disk is read-only, possibly after a failure: check `dmesg`, remount it read-write and restart
        the data folder cannot be used: DIR/m1/log/db: Input/output error (os error 5): the disk is failing: check `dmesg`, and keep the folder because its data may be intact
        the data folder cannot be used: DIR/m1: locked by another process, such as a running master: stop that process and restart"#]].assert_eq(&[read_only, failing, locked].join("\n"));
    assert_intact(dir).await;
}

#[test]
fn io_errors_include_advice() {
    let errors = [libc::EACCES, libc::EMFILE, libc::EDQUOT, libc::EAGAIN, libc::EINVAL, libc::ENOENT];
    let messages = errors
        .map(|code| describe_io_error(Path::new("/nowhere/log"), &std::io::Error::from_raw_os_error(code)));
    expect_test::expect![[r#"
        /nowhere/log: Permission denied (os error 13): grant the master's user read and write access and restart
        /nowhere/log: Too many open files (os error 24): raise the limit of open files (`LimitNOFILE` of a service, `ulimit -n`) and restart
        /nowhere/log: Disk quota exceeded (os error 122): the disk or the user's quota is full: check `df`, `df -i` and `quota`, then restart
        /nowhere/log: Resource temporarily unavailable (os error 11): the host is out of processes or memory: raise the limits (`TasksMax`, `MemoryMax` of a service) and restart
        /nowhere/log: Invalid argument (os error 22): fix the cause and restart; there is no sign of damaged data
        /nowhere/log: No such file or directory (os error 2)"#]].assert_eq(&messages.join("\n"));
}
