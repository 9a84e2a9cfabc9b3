//! The target loses or alters files. The check says which backups that has hit, and the next backup is whole.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use rustic_core::jiff::Timestamp;
use tempfile::TempDir;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{CheckTask, JobStep};
use xebec_rpc::v1::VolumeBackup;
use xebec_tests::waiting::eventually;

use super::{TestRepository, leading, new_folder, write_noise};

/// A volume, its backup, and the files that this has added to the repository.
pub(super) struct BackedUpVolume {
    pub(super) volume: TempDir,
    pub(super) backup: VolumeBackup,
    pub(super) data_pack: PathBuf,
    pub(super) tree_pack: PathBuf,
    pub(super) index_file: PathBuf,
}

impl BackedUpVolume {
    /// It has a file for each seed. The same seed gives the same content.
    pub(super) async fn new(repository: &TestRepository, seeds: &[u64]) -> Self {
        let volume = new_folder();
        fs::create_dir(volume.path().join("folder")).expect("created");
        for seed in seeds {
            write_noise(&volume.path().join(format!("folder/{seed}")), *seed, 20_000);
        }
        Self::from_folder(repository, volume).await
    }

    pub(super) async fn from_folder(repository: &TestRepository, volume: TempDir) -> Self {
        let before = [repository.packs(), repository.files("index")].concat();
        // Without a pause there is one pass, so the backup needs all that it stores.
        let uploaded = repository.upload(volume.path(), None, 0, |_| "").await.expect("uploaded");
        let backup = repository.publish(uploaded).await.expect("published");
        let find_new =
            |files: Vec<PathBuf>| Vec::from_iter(files.into_iter().filter(|file| !before.contains(file)));
        let [data_pack, tree_pack] =
            <[PathBuf; 2]>::try_from(find_new(repository.packs())).expect("two packs");
        let [index_file] =
            <[PathBuf; 1]>::try_from(find_new(repository.files("index"))).expect("one index file");
        Self { volume, backup, data_pack, tree_pack, index_file }
    }
}

pub(super) fn lose(file: &Path) {
    fs::remove_file(file).expect("removed");
}

fn alter(file: &Path) {
    File::options().write(true).open(file).and_then(|file| file.write_all_at(b"rot!", 40)).expect("written");
}

fn cut(file: &Path, left_bytes: u64) {
    File::options().write(true).open(file).and_then(|file| file.set_len(left_bytes)).expect("cut");
}

impl TestRepository {
    pub(super) async fn assert_damaged(&self, parts: u32, expected: &[&VolumeBackup], case: &str) {
        let result = self.check(parts).await.expect("checked");
        assert_eq!(
            BTreeSet::from_iter(&result.damaged_ids),
            expected.iter().map(|backup| &backup.id).collect::<BTreeSet<_>>(),
            "{case}"
        );
        assert_eq!(result.warning.is_empty(), expected.is_empty(), "{case}: {}", result.warning);
    }
}

#[tokio::test]
async fn the_check_reports_exactly_the_backups_that_cannot_be_restored() {
    type Fault = fn(&BackedUpVolume, &Path);
    let cases: [(&str, Fault, u32, bool); 11] = [
        ("lost chunks", |hit, _| lose(&hit.data_pack), 0, true),
        ("cut chunks", |hit, _| cut(&hit.data_pack, 5000), 0, true),
        ("altered chunks", |hit, _| alter(&hit.data_pack), 1, true),
        ("lost trees", |hit, _| lose(&hit.tree_pack), 0, true),
        ("emptied trees", |hit, _| cut(&hit.tree_pack, 0), 0, true),
        ("altered trees", |hit, _| alter(&hit.tree_pack), 0, true),
        ("altered snapshot", |_, snapshot| alter(snapshot), 0, true),
        ("emptied snapshot", |_, snapshot| cut(snapshot, 0), 0, true),
        (
            "cut header",
            |hit, _| cut(&hit.data_pack, hit.data_pack.metadata().expect("found").len() - 9),
            0,
            false,
        ),
        ("lost index", |hit, _| lose(&hit.index_file), 0, false),
        ("altered index", |hit, _| alter(&hit.index_file), 0, false),
    ];
    for (case, fault, parts, is_damage) in cases {
        let repository = TestRepository::create_quickly().await;
        let spared = BackedUpVolume::new(&repository, &[1]).await;
        let hit = BackedUpVolume::new(&repository, &[1, 2]).await;
        fault(&hit, &repository.path("snapshots").join(&hit.backup.id));
        let expected = if is_damage { vec![&hit.backup] } else { Vec::new() };
        assert_eq!(repository.restore(&hit.backup).await.is_err(), is_damage, "{case}");
        repository.assert_damaged(parts, &expected, case).await;
        repository.prune(&[], leading(true)).await.expect("pruned");
        repository.assert_damaged(0, &expected, case).await;
        assert_eq!(repository.restore(&hit.backup).await.is_err(), is_damage, "{case}");
        repository.assert_restores(&spared.backup, spared.volume.path()).await;

        let next = repository.back_up(hit.volume.path(), Some(&hit.backup), |_| "").await.expect("backed up");
        repository.assert_restores(&next, hit.volume.path()).await;
        if case.ends_with("chunks") {
            repository.assert_damaged(1, &[], case).await;
        }
        repository.prune(&expected, leading(true)).await.expect("pruned");
        repository.assert_damaged(1, &[], case).await;
        if ["altered chunks", "cut header", "altered index"].contains(&case) {
            repository.restic(&["check", "--read-data"]);
        }
    }
}

#[tokio::test]
async fn the_intact_chunks_of_an_altered_pack_are_rescued() {
    let repository = TestRepository::create_quickly().await;
    let both = BackedUpVolume::new(&repository, &[1, 2]).await;
    let first = BackedUpVolume::new(&repository, &[1, 3]).await;
    let second = BackedUpVolume::new(&repository, &[2, 4]).await;
    alter(&both.data_pack);
    repository.assert_damaged(0, &[], "no data is read").await;
    // The order of the chunks in a pack varies.
    let is_first_hit = repository.restore(&first.backup).await.is_err();
    let (hit, spared) = if is_first_hit { (first, second) } else { (second, first) };
    repository.assert_damaged(1, &[&both.backup, &hit.backup], "all data is read").await;
    assert!(!both.data_pack.exists());
    repository.assert_restores(&spared.backup, spared.volume.path()).await;
}

#[tokio::test]
async fn each_pack_is_read_in_one_of_the_parts() {
    let repository = TestRepository::create_quickly().await;
    let hit = BackedUpVolume::new(&repository, &[1]).await;
    alter(&hit.data_pack);
    let mut result = None;
    for checked_part in 0..3 {
        let task = Task::Check(CheckTask { parts: 3, checked_part });
        result = Some(repository.run(task, leading(true)).await.expect("checked"));
    }
    let result = result.expect("it has run");
    assert_eq!(result.damaged_ids, [hit.backup.id]);
    assert_eq!(result.warning, "1 backup cannot be restored, since the target has lost or altered its files");
}

#[tokio::test]
async fn a_backup_of_unchanged_files_stores_again_what_the_target_has_lost() {
    // On a disk, where a file's time can be trusted. So the parent's files and folders are taken over.
    let mut volume = tempfile::tempdir_in("/var/tmp").expect("a folder");
    fs::create_dir_all(volume.path().join("old/deep")).expect("created");
    let noise = volume.path().join("old/deep/noise");
    write_noise(&noise, 1, 20_000);
    eventually("the files to settle", Duration::from_secs(10), || {
        ensure!(Timestamp::now().as_second() > noise.metadata()?.ctime() + 2);
        Ok(())
    });
    type Fault = fn(&TestRepository, &BackedUpVolume);
    let cases: [(&str, Fault); 7] = [
        ("nothing", |_, _| {}),
        ("lost chunks", |_, first| lose(&first.data_pack)),
        ("cut chunks", |_, first| cut(&first.data_pack, 5000)),
        ("lost trees", |_, first| lose(&first.tree_pack)),
        ("altered trees", |_, first| alter(&first.tree_pack)),
        ("altered index", |_, first| alter(&first.index_file)),
        ("lost trees, and a repair by restic", |repository, first| {
            lose(&first.tree_pack);
            // Later releases call it `repair index`.
            repository.restic(&["rebuild-index"]);
        }),
    ];
    for (case, fault) in cases {
        let repository = TestRepository::create_quickly().await;
        let first = BackedUpVolume::from_folder(&repository, volume).await;
        // Its upper trees are in a pack of their own, and lead to those of the first.
        let note = first.volume.path().join("note");
        fs::write(&note, case).expect("written");
        let parent =
            repository.back_up(first.volume.path(), Some(&first.backup), |_| "").await.expect("backed up");
        fault(&repository, &first);
        let next = repository.back_up(first.volume.path(), Some(&parent), |_| "").await.expect(case);
        repository.assert_restores(&next, first.volume.path()).await;
        assert!(case != "nothing" || next.added_bytes < 5000, "{next:?}");
        // Its lost parts are back.
        repository.restore(&parent).await.expect(case);

        lose(&repository.path("snapshots").join(&next.id));
        repository.back_up(first.volume.path(), Some(&next), |_| "").await.expect("a parent may be gone");
        volume = first.volume;
    }
}

#[tokio::test]
async fn a_backup_that_loses_a_pack_before_its_end_fails() {
    let repository = TestRepository::create_quickly().await;
    let volume = new_folder();
    write_noise(&volume.path().join("table"), 1, 20_000);
    let lose_at_end = |step| {
        if step == JobStep::RunPostHooks {
            lose(&repository.packs()[0]);
        }
        ""
    };
    let error =
        repository.upload(volume.path(), None, 0, lose_at_end).await.expect_err("it cannot be restored");
    assert!(error.to_string().contains("has lost or altered a part of the new backup"), "{error:#}");
}

#[tokio::test]
async fn packs_that_return_are_indexed_again() {
    let repository = TestRepository::create_quickly().await;
    let hit = BackedUpVolume::new(&repository, &[1]).await;
    fs::rename(repository.path("data"), repository.path("away")).expect("renamed");
    repository.assert_damaged(1, &[&hit.backup], "away").await;
    fs::rename(repository.path("away"), repository.path("data")).expect("renamed");
    repository.prune(&[], leading(true)).await.expect("pruned");
    repository.assert_damaged(1, &[], "back").await;
    repository.restic(&["check", "--read-data"]);
}
