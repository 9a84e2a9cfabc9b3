//! Data folders that are temporarily unusable but intact. The errors must not ask the operator to
//! discard them.

use std::fs;
use std::path::PathBuf;

use xebec_tests::skips::root_or_skip;
use xebec_tests::small_disk::SmallDisk;

use super::*;
use crate::describe_io_error;

const NAMES: [&str; 3] = ["a", "b", "c"];

/// Writes a few objects to a data folder, then stops its master.
async fn populate(dir: &Path) {
    let single = start_single(dir, 1).await;
    for name in NAMES {
        single.node.propose(&create(name, 100_000)).await.expect("accepted");
    }
    single.stop().await;
}

async fn start_error(dir: &Path) -> Option<String> {
    match TestMember::start(dir, 1, bind(), true).await {
        Err(error) => Some(error.to_string().replace(&dir.display().to_string(), "DIR")),
        Ok(member) => {
            member.stop().await;
            None
        }
    }
}

async fn assert_intact(dir: &Path) {
    let again = TestMember::start(dir, 1, bind(), true).await.expect("nothing was lost");
    wait_for_leader(std::slice::from_ref(&again)).await;
    assert!(NAMES.iter().all(|name| again.node.state().get(&key(name)).is_some()));
    again.stop().await;
}

/// Restarts the master, and overwrites one object until sled has reused some of its segments.
async fn run_again(dir: &Path, writes: usize) {
    let member = TestMember::start(dir, 1, bind(), true).await.expect("starts");
    wait_for_leader(std::slice::from_ref(&member)).await;
    for _ in 0..writes {
        member.node.propose(&overwrite("busy", 100_000)).await.expect("accepted");
    }
    member.stop().await;
}

/// Values that compress would never fill a disk.
fn incompressible(name: &str) -> Transaction {
    let mut value = vec![0_u8; 500_000];
    rand::fill(&mut value[..]);
    Transaction { operations: vec![Operation::Put(key(name), value.into())], ..Transaction::default() }
}

fn files_named(database: &Path, prefix: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(database).expect("a database").map(|entry| entry.expect("readable"));
    let named = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
    named.map(|entry| entry.path()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn master_starts_and_overwrites_on_a_full_disk() {
    if !root_or_skip("mounting a tmpfs") {
        return;
    }
    let disk = SmallDisk::mount(160);
    populate(disk.path()).await;
    run_again(disk.path(), 1).await;
    // The writes of each run are larger than the room for sled's growth.
    for _ in 0..3 {
        disk.fill(0);
        run_again(disk.path(), 500).await;
    }
    assert_intact(disk.path()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disk_takes_overwrites_while_the_compressed_state_fits_its_reserve() {
    if !root_or_skip("mounting a tmpfs") {
        return;
    }
    let disk = SmallDisk::mount(320);
    let member = start_single(disk.path(), 1).await;
    for name in NAMES {
        member.node.propose(&create(name, 8 << 20)).await.expect("accepted");
    }
    member.node.propose(&incompressible("busy")).await.expect("accepted");
    disk.fill(0);
    // These checkpoints are larger than the room for sled's growth.
    for _ in 0..80 {
        member.node.propose(&incompressible("busy")).await.expect("accepted");
        let written =
            tokio::time::timeout(Duration::from_secs(60), member.node.handle.state_writer.wait_written());
        written.await.expect("a new database makes room").expect("written");
    }
    member.stop().await;
    assert_intact(disk.path()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn exhausted_disk_delays_writes_until_there_is_room() {
    if !root_or_skip("mounting a tmpfs") {
        return;
    }
    let disk = SmallDisk::mount(320);
    let member = start_single(disk.path(), 1).await;
    let handle = &member.node.handle;
    let mut written = 0;
    eventually("the log has its spares", || {
        crate::disk::space::used_bytes(&disk.path().join("m1/log")) >= 40 << 20
    })
    .await;
    disk.fill(0);
    // Unlike `propose`, this refuses no growth.
    while handle.propose_as_leader(incompressible(&written.to_string()).encode()).await.is_ok() {
        written += 1;
        assert!(written < 1000, "more was written than the disk holds");
    }
    assert_eq!(handle.log.status.congestion(), Some("the disk of its log is full"));
    member.node.barrier().await.expect("reads go on");
    let purged = member.purged();
    disk.free();
    member.node.propose(&overwrite("0", 10)).await.expect("writes go on");
    eventually("the state is written again", || member.purged() > purged).await;
    member.stop().await;
    let again = TestMember::start(disk.path(), 1, bind(), true).await.expect("starts");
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
        for prefix in ["conf", "snap."] {
            damage(&files_named(&dir.join("m1/state"), prefix)[0]).expect("damaged");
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
    let log = dir.join("m1/log/0000000000000000.wal");
    let aside = dir.join("aside");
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
    let disk = SmallDisk::mount(160);
    let dir = disk.path();
    populate(dir).await;
    disk.remount("ro");
    let read_only = start_error(dir).await.expect("refused");
    disk.remount("rw");
    // Reading the memory at address 0 is an I/O error.
    let log = dir.join("m1/log/0000000000000000.wal");
    let aside = dir.join("aside");
    fs::rename(&log, &aside).expect("moved");
    std::os::unix::fs::symlink("/proc/self/mem", &log).expect("linked");
    let failing = start_error(dir).await.expect("refused");
    fs::rename(&aside, &log).expect("moved back");
    let member = TestMember::start(dir, 1, bind(), true).await.expect("starts");
    let locked = start_error(dir).await.expect("refused");
    member.stop().await;
    expect_test::expect![[r#"
        the data folder cannot be used: DIR/m1: Read-only file system (os error 30): the disk is read-only, possibly after a failure: check `dmesg`, remount it read-write and restart
        the data folder cannot be used: DIR/m1: Input/output error (os error 5): the disk is failing: check `dmesg`, and keep the folder because its data may be intact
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
