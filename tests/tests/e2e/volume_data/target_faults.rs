//! A target that loses files, and one that another cluster takes.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::backups::back_up_ledger;
use super::{TIMEOUT, run_in, try_xctl, xctl};

fn list_packs(target: &Path) -> HashSet<PathBuf> {
    let folders = fs::read_dir(target.join("volumes/data")).expect("listed").flatten();
    folders
        .flat_map(|folder| fs::read_dir(folder.path()).expect("listed").flatten())
        .map(|it| it.path())
        .collect()
}

fn list_backups(demo: &Demo) -> HashSet<String> {
    xctl(demo, "volume backups folder-ledger-0 -o name").lines().map(str::to_owned).collect()
}

pub(crate) fn a_lost_pack_is_reported_and_stored_again(demo: &Demo) {
    let target = back_up_ledger(demo);
    let earlier_packs = list_packs(&target);
    let sum = run_in(demo, "ledger-0", "busybox seq 100000 >/folder/numbers; busybox md5sum /folder/numbers");
    xctl(demo, "volume backup folder-ledger-0");
    let packs = list_packs(&target);
    let largest =
        packs.difference(&earlier_packs).max_by_key(|pack| pack.metadata().expect("it exists").len());
    fs::remove_file(largest.expect("the backup has added one")).expect("removed");

    let before = list_backups(demo);
    let error = try_xctl(demo, "backups prune").expect_err("it checks first").to_string();
    assert!(error.contains("the target has lost files"), "{error}");
    eventually("a new backup, with nobody asking for it", TIMEOUT, || {
        let after = list_backups(demo);
        assert!(after.is_superset(&before), "nothing expires");
        ensure!(after.len() > before.len());
        Ok(())
    });
    xctl(demo, "backups prune");
    run_in(demo, "ledger-0", "busybox rm /folder/numbers");
    xctl(demo, "volume restore folder-ledger-0");
    assert_eq!(run_in(demo, "ledger-0", "busybox md5sum /folder/numbers"), sum);
}

pub(crate) fn a_target_that_is_handed_over_is_only_read(demo: &Demo) {
    let target = back_up_ledger(demo);
    let before = list_backups(demo);
    // A renewal that is under way replaces the mark.
    eventually("the cluster to yield", TIMEOUT, || {
        fs::write(target.join("writer.json"), r#"{"clusterId":"other","renewedAt":"2027-01-01T00:00:00Z"}"#)?;
        demo.enable_backups(&target);
        ensure!(demo.xctl_json(&["backups", "status"])?["readOnlyCause"] != "");
        Ok(())
    });
    for command in ["volume backup folder-ledger-0", "backups now", "backups prune"] {
        let error = try_xctl(demo, command).expect_err(command).to_string();
        assert!(error.contains("the target is another cluster's"), "{error}");
    }
    assert_eq!(list_backups(demo), before);

    xctl(demo, "backups take-over");
    let status = xctl(demo, "backups now");
    assert!(!status.contains("unprotected"), "{status}");
    assert!(!list_backups(demo).is_subset(&before));
}
