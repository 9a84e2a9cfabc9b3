//! Volumes that are very deep, or mostly holes.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::process::Command;

use rustix::fs::{Mode, OFlags};
use xebec_node_rpc::v1::MeasureTask;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_tests::child_process::expect_success;

use super::{TestRepository, new_folder, write_noise};
use crate::StorageAccess;

fn nest_folders(root: &Path, levels: usize) {
    let mut folder = File::open(root).expect("opened");
    for _ in 0..levels {
        rustix::fs::mkdirat(&folder, "d", Mode::RWXU).expect("created");
        folder = rustix::fs::openat(&folder, "d", OFlags::CLOEXEC, Mode::empty()).expect("opened").into();
    }
}

#[tokio::test]
async fn nested_folders_are_restored_or_named_with_their_limit() {
    let repository = TestRepository::create_quickly().await;
    let deep = new_folder();
    nest_folders(deep.path(), 256);
    let backup = repository.back_up(deep.path(), None, |_| "").await.expect("backed up");
    repository.assert_restores(&backup, deep.path()).await;

    let deeper = new_folder();
    nest_folders(deeper.path(), 20_000);
    let outcome = repository.back_up(deeper.path(), None, |_| "").await;
    // The removal of the standard library recurses.
    expect_success(Command::new("rm").arg("-r").arg(deeper.path().join("d")));
    let error = outcome.expect_err("it is too deep").to_string();
    assert!(error.starts_with("\"d/d/d/d/") && error.contains("256 levels"), "{error}");
}

#[tokio::test]
async fn the_room_of_a_backup_leaves_out_holes_and_further_names() {
    let repository = TestRepository::create_quickly().await;
    let volume = new_folder();
    let hollow = File::create(volume.path().join("hollow")).expect("created");
    hollow.set_len(12 << 20).and_then(|()| hollow.write_all_at(b"island", 5 << 20)).expect("written");
    write_noise(&volume.path().join("table"), 1, 10_000);
    fs::hard_link(volume.path().join("table"), volume.path().join("twin")).expect("linked");
    let backup = repository.back_up(volume.path(), None, |_| "").await.expect("backed up");
    let task = Task::Measure(MeasureTask { backup: Some(backup.clone()) });
    let room = repository.run(task, StorageAccess::Read).await.expect("measured").room.unwrap_or_default();
    // The root, the island and the table.
    assert_eq!((room.inodes, room.data_bytes), (3, (1 + 1 + 3) * 4096));
    repository.assert_restores(&backup, volume.path()).await;
}
