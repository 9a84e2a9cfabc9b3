//! Plans, carried out on a real folder.

use std::fs;

use tempfile::TempDir;

use super::*;
use crate::volume_folders::store::FolderStore;

const DAY: SignedDuration = SignedDuration::from_hours(24);

struct TestNode {
    disk: TempDir,
    volumes: Vec<LocalVolume>,
}

/// The volume of the claim `shop/data` with this uid.
fn volume(uid: &str, earlier_claim: Option<&str>) -> LocalVolume {
    LocalVolume {
        name: uid.to_owned(),
        owner: FolderOwner {
            namespace: "shop".into(),
            claim: "data".into(),
            claim_uid: uid.into(),
            ..FolderOwner::default()
        },
        earlier_claim: earlier_claim.map(str::to_owned),
        ..LocalVolume::default()
    }
}

fn released(volume: LocalVolume) -> LocalVolume {
    LocalVolume { is_to_be_deleted: true, ..volume }
}

impl TestNode {
    /// Has the folder `a` with a file, but without a record, as earlier releases leave it.
    fn new(volumes: Vec<LocalVolume>) -> Self {
        let node = Self { disk: tempfile::tempdir().expect("a folder"), volumes };
        node.create_data();
        node
    }

    fn with_kept_folder() -> Self {
        let mut node = Self::new(vec![released(volume("a", None))]);
        assert_eq!(node.settle(0), ".kept/a");
        assert_eq!(node.volumes, []);
        node
    }

    fn create_data(&self) {
        fs::create_dir(self.disk.path().join("a")).expect("mkdir");
        fs::write(self.disk.path().join("a/rows"), "1").expect("written");
    }

    /// Carries all plans out at this hour, and says where the file is then.
    fn settle(&mut self, hour: i64) -> String {
        let store = FolderStore { root: self.disk.path().to_owned() };
        for _ in 0..20 {
            let folders = store.list().expect("listed");
            let inventory = FolderInventory::new(self.volumes.clone(), folders, HashSet::new());
            let steps = inventory.plan(DAY, Timestamp::UNIX_EPOCH + SignedDuration::from_hours(hour));
            if steps.is_empty() {
                let paths =
                    inventory.folders.iter().map(|it| store.path(it)).filter(|it| it.join("rows").exists());
                return paths
                    .map(|it| it.strip_prefix(&store.root).expect("below").display().to_string())
                    .collect();
            }
            for step in steps {
                match step {
                    FolderStep::Record(folder) => store.write_record(&folder).expect("recorded"),
                    FolderStep::Keep { from, to } => store.keep(&from, &to).expect("kept"),
                    FolderStep::BringBack { from, to } => store.rename(&from, &to).expect("renamed"),
                    FolderStep::Remove(folder) => store.remove(&folder).expect("removed"),
                    FolderStep::DeleteVolume { name, .. } => self.volumes.retain(|it| it.name != name),
                }
            }
        }
        panic!("the plans do not end");
    }
}

#[test]
fn a_folder_is_kept_for_a_day_by_the_later_of_both_clocks() {
    let mut node = TestNode::with_kept_folder();
    assert_eq!([23, 24].map(|hour| node.settle(hour)), [".kept/a", ""]);
    let late = LocalVolume { phase_since: Timestamp::UNIX_EPOCH + DAY, ..released(volume("a", None)) };
    let mut node = TestNode::new(vec![late]);
    assert_eq!([0, 47, 48].map(|hour| node.settle(hour)), [".kept/a", ".kept/a", ""]);
}

#[test]
fn only_the_undone_claim_gets_the_folder_even_after_its_time() {
    let mut node = TestNode::with_kept_folder();
    node.volumes =
        vec![volume("same-name", None), volume("other-uid", Some("z")), volume("stranger", Some("a"))];
    node.volumes[2].owner.namespace = "other".into();
    assert_eq!(node.settle(1), ".kept/a");
    node.volumes.push(volume("b", Some("a")));
    assert_eq!(node.settle(100), "b");
}

/// A pod could have left a link to a device, or a crafted file system, under the name of an image.
#[test]
fn a_folder_of_files_never_becomes_a_local_disk() {
    let mut node = TestNode::with_kept_folder();
    node.volumes = vec![volume("b", Some("a"))];
    node.volumes[0].owner.content = FolderContent::RawImage;
    assert_eq!(node.settle(1), ".kept/a");
}

#[test]
fn the_source_of_a_move_is_kept_and_returns_only_for_a_volume_from_before_the_move() {
    let mut closed = volume("a", None);
    closed.owner.moved_to = Some("n2".into());
    let mut node = TestNode::new(vec![closed]);
    assert_eq!(node.settle(0), "a");
    node.volumes.clear();
    assert_eq!(node.settle(0), ".kept/a");
    node.volumes.push(volume("a", None));
    node.volumes[0].owner.moves = 2;
    assert_eq!(node.settle(1), ".kept/a");
    node.volumes[0].owner.moves = 0;
    assert_eq!(node.settle(1), "a");
    node.volumes.clear();
    assert_eq!(node.settle(100), "a", "it is an orphan now");
}

#[test]
fn an_undo_gets_the_last_valid_copy_whatever_moves_have_left_or_begun() {
    let mut node = TestNode::with_kept_folder();
    fs::write(node.disk.path().join(".kept/a/rows"), "stale").expect("written");
    node.create_data();
    let mut closed = released(volume("a", None));
    closed.owner.moved_to = Some("n2".into());
    node.volumes = vec![volume("b", Some("a")), closed];
    assert_eq!(node.settle(1), "b");
    assert_eq!(fs::read_to_string(node.disk.path().join("b/rows")).expect("a file"), "1");
}

#[test]
fn a_node_follows_all_deletions_and_undos_of_its_absence() {
    let mut volumes = [("a", None), ("b", Some("a")), ("c", Some("b"))]
        .map(|(uid, earlier)| released(volume(uid, earlier)))
        .to_vec();
    volumes.push(volume("d", Some("c")));
    for _ in 0..volumes.len() {
        volumes.rotate_left(1);
        let mut node = TestNode::new(volumes.clone());
        assert_eq!(node.settle(0), "d");
        assert_eq!(node.volumes.len(), 1);
    }
}

#[test]
fn a_folder_in_place_never_expires_and_is_taken_only_without_its_volume() {
    let mut node = TestNode::new(vec![volume("a", None), volume("b", Some("a"))]);
    assert_eq!(node.settle(0), "a");
    node.volumes.clear();
    assert_eq!(node.settle(1000), "a");
    node.volumes.push(volume("b", Some("a")));
    assert_eq!(node.settle(1000), "b");
}

#[test]
fn a_half_removed_folder_never_comes_back_and_a_damaged_record_loses_nothing() {
    let mut node = TestNode::with_kept_folder();
    let record = node.disk.path().join(".kept/.owners/a");
    fs::write(&record, "{").expect("written");
    assert_eq!(node.settle(1000), ".kept/a");
    fs::remove_file(record).expect("removed");
    node.volumes = vec![volume("a", None), volume("b", Some("a"))];
    assert_eq!(node.settle(0), "");
}

#[test]
fn a_second_deletion_of_a_volume_gets_its_own_day() {
    let mut node = TestNode::with_kept_folder();
    node.create_data();
    node.volumes.push(released(volume("a", None)));
    assert_eq!([30, 53, 54].map(|hour| node.settle(hour)), [".kept/a", ".kept/a", ""]);
}

#[test]
fn a_volume_can_ask_not_to_be_kept() {
    let scratch = LocalVolume { is_never_kept: true, ..released(volume("a", None)) };
    assert_eq!(TestNode::new(vec![scratch]).settle(0), "");
}

#[test]
fn a_replaced_folder_stays_until_its_restore_has_ended() {
    let mut node = TestNode::with_kept_folder();
    node.volumes.push(LocalVolume { replaced_name: Some("a".to_owned()), ..volume("b", None) });
    assert_eq!(node.settle(1000), ".kept/a");
    node.volumes[0].replaced_name = None;
    assert_eq!(node.settle(1000), "");
}

#[test]
fn only_the_primary_of_a_deleted_replicated_volume_comes_back() {
    let copy = |uid, earlier_claim, primary_node: Option<&str>| {
        let mut copy = volume(uid, earlier_claim);
        copy.owner.content = FolderContent::ReplicatedImage;
        copy.owner.moved_to = primary_node.map(str::to_owned);
        LocalVolume { is_secondary: primary_node.is_some(), ..copy }
    };
    for (what, before, expected) in [
        ("the primary", released(copy("a", None, None)), "b"),
        ("the secondary", released(copy("a", None, Some("n2"))), ".kept/a"),
        ("a primary whose node was away", copy("a", None, None), "a"),
    ] {
        let mut node = TestNode::new(vec![before]);
        node.settle(0);
        node.volumes = vec![copy("b", Some("a"), None)];
        assert_eq!(node.settle(1), expected, "{what}");
    }
}
