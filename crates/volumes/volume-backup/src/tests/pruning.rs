//! A pruning frees what nothing needs, and only that.

use std::fs;

use rustic_core::repofile::IndexFile;
use xebec_tests::skips::root_or_skip;
use xebec_tests::small_disk::SmallDisk;

use super::damage::{BackedUpVolume, lose};
use super::{TestRepository, leading, new_folder, write_noise};

#[tokio::test]
async fn a_partly_used_pack_is_rewritten_and_stays_for_the_grace() {
    let repository = TestRepository::create_quickly().await;
    let expired = BackedUpVolume::new(&repository, &[1, 2, 3]).await;
    let kept = BackedUpVolume::new(&repository, &[2, 4]).await;
    let damaged = BackedUpVolume::new(&repository, &[3, 5]).await;
    lose(&damaged.data_pack);
    repository.prune_with_grace(&[&expired.backup], 3600, leading(true)).await.expect("pruned");
    repository.prune(&[], leading(true)).await.expect("pruned");
    assert!(expired.data_pack.exists(), "a restore may still read it");
    assert!(!expired.tree_pack.exists());
    // A node of release 0.4.0 reads the index with rustic.
    let id = repository.restic(&["list", "index"]);
    let index: IndexFile =
        serde_json::from_str(&repository.restic(&["cat", "index", id.trim()])).expect("the only one");
    assert!(matches!(&index.packs_to_delete[..], [marked] if marked.time.is_some()), "{index:?}");

    lose(&expired.data_pack);
    repository.assert_restores(&kept.backup, kept.volume.path()).await;
    BackedUpVolume::new(&repository, &[5]).await;
    repository.assert_restores(&damaged.backup, damaged.volume.path()).await;
    repository.assert_damaged(1, &[], "made whole").await;
    repository.restic(&["check", "--read-data"]);
}

#[tokio::test]
async fn without_snapshots_nothing_is_left() {
    let repository = TestRepository::create_quickly().await;
    repository.prune(&[], leading(true)).await.expect("pruned");
    repository.assert_damaged(1, &[], "empty").await;
    let only = BackedUpVolume::new(&repository, &[1]).await;
    repository.prune(&[&only.backup], leading(true)).await.expect("pruned");
    assert!(repository.packs().is_empty() && repository.files("index").is_empty());
}

#[tokio::test]
async fn the_leftovers_of_a_claim_that_is_too_large_are_freed_on_a_full_target() {
    if !root_or_skip("a small disk") {
        return;
    }
    let disk = SmallDisk::mount(6);
    let empty = TestRepository::create_quickly().await;
    let repository = TestRepository {
        folder: tempfile::tempdir_in(disk.path()).expect("a folder"),
        key: empty.key.clone(),
    };
    fs::copy(empty.path("config"), repository.path("config")).expect("copied");
    let kept = BackedUpVolume::new(&repository, &[1]).await;
    let hit = BackedUpVolume::new(&repository, &[2]).await;
    let packs = repository.packs();
    let large = new_folder();
    write_noise(&large.path().join("table"), 3, 8 << 20);
    repository.back_up(large.path(), None, |_| "").await.expect_err("it does not fit");
    assert!(repository.packs().len() > packs.len());
    fs::write(&hit.data_pack, "cut").expect("written");
    disk.fill(0);

    let checked = repository.check(1).await.expect("it needs no room");
    assert_eq!(checked.damaged_ids, std::slice::from_ref(&hit.backup.id));
    repository.prune(&[], leading(true)).await.expect("pruned");
    assert!(repository.packs().iter().all(|pack| packs.contains(pack)));
    repository.back_up(hit.volume.path(), None, |_| "").await.expect("there is room again");
    repository.assert_restores(&kept.backup, kept.volume.path()).await;
    repository.assert_damaged(1, &[], "made whole").await;
}
