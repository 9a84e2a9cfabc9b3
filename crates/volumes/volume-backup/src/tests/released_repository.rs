//! The repository of release 0.4.0 opens, and each of its backups is restored exactly.
//!
//! `repository-0.4.0/` is the folder `volumes` of a target to which a cluster of that release's binary backed up a claim
//! of each class. A sample is never edited: if a test fails, mend the reader.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use xebec_file_tree::TreeReceiver;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{DescribeTask, RepositoryKey, RestoreTask};
use xebec_rpc::v1::VolumeBackup;
use xebec_tests::child_process::expect_success;
use xebec_tests::skips::root_or_skip;

use super::{TestRepository, leading, new_folder};
use crate::StorageAccess;

const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/repository-0.4.0");
/// As the masters of the release have stored it.
const MASTER_KEY: &str = concat!(
    r#"{"mac":{"k":"Hppum+YlRYBTRUFQaL4Cig==","r":"TzsWWlmX3mAjZU5ACco3ng=="},"#,
    r#""encrypt":"jhBRrSBWO65WLuyUT4Ko9iv/pH28FitdDORgpA68JRs="}"#,
);
const MEBIBYTE: usize = 1 << 20;

fn copy_sample() -> TestRepository {
    let folder = new_folder();
    expect_success(Command::new("cp").arg("-rT").arg(SAMPLE).arg(folder.path()));
    let repository_id = "94cdd0c99ac64a4c7cfef393db8c3a495c00c02d37f304b56d2c8e5780b25e9a".to_owned();
    TestRepository { folder, key: RepositoryKey { repository_id, master_key: MASTER_KEY.to_owned() } }
}

/// In the order of their IDs.
fn released_backups() -> [VolumeBackup; 5] {
    let twin = VolumeBackup {
        id: "32eaa9079b898374cbc5dfbd73029d8a5af7a4c316283972b886407b07b74cbb".to_owned(),
        tree_id: "a579cdaa07829a4230ca1b2d26e8f414c87286e86afe9366204abaa43329bc77".to_owned(),
        namespace: "harbour".to_owned(),
        namespace_uid: "54852b17-8ef0-4437-8faa-57408403c4b5".to_owned(),
        claim: "twin".to_owned(),
        time: "2027-01-09T20:52:32.813841007Z".to_owned(),
        size_bytes: 5,
        added_bytes: 694,
        inconsistency: String::new(),
        pause_millis: 0,
        storage_class: "replicated".to_owned(),
        capacity_bytes: 16 << 20,
        is_block: false,
        ..VolumeBackup::default()
    };
    let inconsistent = VolumeBackup {
        id: "dea22b38d0d404081f4d9186b57b84a83e4e82866bdd2e49b6fd27fe0009004d".to_owned(),
        time: "2027-01-09T20:57:27.103222212Z".to_owned(),
        added_bytes: 0,
        inconsistency: "the pre hook of pod twin-bbrsdh6g4h-sn65b has failed: its command exited with 3"
            .to_owned(),
        ..twin.clone()
    };
    let disk = VolumeBackup {
        id: "ae37ed8bb64974c5cf5c0ec40632fa754f32946202e1b69fc24ac20802e4af0e".to_owned(),
        tree_id: "742d9277459f5088759e4c37a17659d5e54f7735c5622a90daf48000f44b9d8c".to_owned(),
        claim: "disk".to_owned(),
        time: "2027-01-09T20:52:32.813896786Z".to_owned(),
        added_bytes: 698,
        pause_millis: 309,
        storage_class: "local-disk".to_owned(),
        ..twin.clone()
    };
    let raw = VolumeBackup {
        id: "4fc58a06ec971f0bbfbb8827ef0654d97ef0b2261876f358fcff9698e53cfcef".to_owned(),
        tree_id: "740f9bcc04da6b439a352dabf2a9d15b4eed412fc0186bfbea60e0126f3bc0ca".to_owned(),
        claim: "raw".to_owned(),
        size_bytes: 16 << 20,
        added_bytes: 792,
        is_block: true,
        ..disk.clone()
    };
    let folder = VolumeBackup {
        id: "fd938dd6fe47692d3abe02a900b34eddb237fbce496fb21747f9cece3da2488e".to_owned(),
        tree_id: "0e29b42f26fd345282a689da4bde6f85144acf3620734bb25296c77ecc30433c".to_owned(),
        claim: "folder".to_owned(),
        size_bytes: 12_145_775,
        added_bytes: 2955,
        storage_class: "local-path".to_owned(),
        capacity_bytes: 1 << 20,
        ..disk.clone()
    };
    [twin, raw, disk, inconsistent, folder]
}

/// Returns the scratch folder. It is on a disk, since the tmpfs of an older kernel refuses extended attributes.
async fn restore(backup: VolumeBackup) -> TempDir {
    let repository = copy_sample();
    let scratch = tempfile::tempdir_in("/var/tmp").expect("a folder");
    let task = Task::Restore(RestoreTask { backup: Some(backup), ..RestoreTask::default() });
    repository.start(task, StorageAccess::Read, scratch.path()).finish().await.expect("restored");
    scratch
}

/// Each entry has its path, its type and mode, its owners, its time, and its content or the target of its link.
#[track_caller]
fn assert_tree(root: &Path, expected: &[(&str, &str, &[u8])]) {
    let mut found = BTreeMap::new();
    let mut unread = vec![(".".to_owned(), root.to_owned())];
    while let Some((name, path)) = unread.pop() {
        let file = path.symlink_metadata().expect("it exists");
        let mut content = Vec::new();
        if file.is_dir() {
            for entry in fs::read_dir(&path).expect("listed") {
                let entry = entry.expect("listed");
                unread
                    .push((format!("{name}/{}", entry.file_name().as_bytes().escape_ascii()), entry.path()));
            }
        } else if file.is_symlink() {
            content = fs::read_link(&path).expect("read").into_os_string().into_encoded_bytes();
        } else if file.is_file() {
            content = fs::read(&path).expect("read");
        }
        found.insert(
            name,
            (format!("{:o} {}:{} {}", file.mode(), file.uid(), file.gid(), file.mtime()), content),
        );
    }
    assert_eq!(
        Vec::from_iter(found.iter().map(|(name, (attributes, _))| (name.as_str(), attributes.as_str()))),
        Vec::from_iter(expected.iter().map(|(name, attributes, _)| (*name, *attributes))),
    );
    for (name, _, content) in expected {
        assert!(found[*name].1 == *content, "{name} has another content");
    }
}

#[tokio::test]
async fn the_passphrase_gives_the_stored_key() {
    let repository = copy_sample();
    assert_eq!(repository.open("for test data only").await.expect("opened"), repository.key);
}

#[tokio::test]
async fn each_backup_is_listed_with_its_tags() {
    let repository = copy_sample();
    let stored = repository.storage(StorageAccess::Read).list_snapshots().await.expect("listed");
    let mut ids = Vec::from_iter(stored.into_keys());
    ids.sort();
    let described =
        repository.run(Task::Describe(DescribeTask { ids }), StorageAccess::Read).await.expect("read");
    assert_eq!(described.backups, released_backups());
}

#[tokio::test]
async fn it_is_checked_and_pruned() {
    let repository = copy_sample();
    repository.assert_damaged(0, &[], "as released").await;
    let [.., folder] = released_backups();
    let pack_count = repository.packs().len();
    repository.prune(&[&folder], leading(true)).await.expect("pruned");
    assert!(repository.packs().len() < pack_count);
    repository.assert_damaged(1, &[], "pruned").await;
}

#[tokio::test]
async fn a_folder_is_restored_with_its_owners_links_and_holes() {
    if !root_or_skip("files of other users") {
        return;
    }
    let [.., folder] = released_backups();
    let scratch = restore(folder).await;
    let root = TreeReceiver::root_in(scratch.path());
    let plain = "100644 0:0 1700000000";
    let hollow = [vec![0; 3 * MEBIBYTE], b"end".to_vec()].concat();
    let rope = "rope\n".repeat(1_800_000);
    assert_tree(
        &root,
        &[
            (".", "40777 0:0 1700000000", b""),
            (r"./Gr\xf6\xdfe", plain, b"latin\n"),
            ("./blank", plain, b""),
            ("./hold", "42770 0:0 1700000000", b""),
            ("./hold/cargo", "104750 999:998 1700000000", b"three masts\n"),
            ("./hold/empty", "40755 0:0 1700000000", b""),
            ("./hollow", plain, hollow.as_slice()),
            // It has the bytes of an empty folder's list.
            ("./list", plain, b"{\"nodes\":[]}\n"),
            ("./out", "120777 0:0 1700000000", b"/etc/passwd"),
            ("./pipe", "10644 0:0 1700000000", b""),
            ("./rope", plain, rope.as_bytes()),
            ("./twin-name", "104750 999:998 1700000000", b"three masts\n"),
        ],
    );
    let metadata = |name: &str| root.join(name).metadata().expect("a file");
    assert_eq!(metadata("twin-name").ino(), metadata("hold/cargo").ino());
    assert!(metadata("hollow").blocks() * 512 < 1 << 20, "holes stay holes");
    let mut flag = [0_u8; 16];
    let length =
        rustix::fs::getxattr(root.join("hold/cargo"), "user.flag", &mut flag[..]).expect("it is set");
    assert_eq!(&flag[..length], b"blue");
}

#[tokio::test]
async fn a_disk_is_restored_as_its_files_and_a_raw_device_as_its_image() {
    if !root_or_skip("files of other users") {
        return;
    }
    let [twin, raw, disk, inconsistent, _] = released_backups();
    for (backup, note) in [(disk, "disk\n"), (twin, "twin\n"), (inconsistent, "twin\n")] {
        let scratch = restore(backup).await;
        assert_tree(
            &TreeReceiver::root_in(scratch.path()),
            &[(".", "40777 0:0 1700000000", b""), ("./note", "100644 0:0 1700000000", note.as_bytes())],
        );
    }
    let mut image = vec![0; 16 * MEBIBYTE];
    image[4096..4100].copy_from_slice(b"raw\n");
    let scratch = restore(raw).await;
    assert_tree(
        &TreeReceiver::root_in(scratch.path()),
        &[(".", "40777 0:0 1799527917", b""), ("./disk.img", "100600 0:0 1799527959", image.as_slice())],
    );
}
