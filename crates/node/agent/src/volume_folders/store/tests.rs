//! The folders of release 0.4.0 are found with their owners, in place and kept.

use std::fs;

use xebec_volume_records::local_disk::FolderContent::{self, Ext4Image, Files, RawImage, ReplicatedImage};

use super::{FolderOwner, FolderStore, VolumeFolder};
use crate::tests::released_node::{
    ARRIVING_RECORD, DISK, FOLDER, FRESH, GONE, MOVED, MOVED_COPY, RAW, ReleasedNode, TWIN, UNDONE,
};

fn open_store(node: &ReleasedNode) -> FolderStore {
    FolderStore { root: node.data_dir().local_path_root() }
}

/// Those in place come first.
fn list_sorted(store: &FolderStore) -> Vec<VolumeFolder> {
    let mut folders = store.list().expect("listed");
    folders.sort_by_key(|folder| (folder.is_kept, folder.volume.clone()));
    folders
}

/// The name of a volume ends with the UID of its claim.
fn owner(volume: &str, claim: &str, content: FolderContent) -> FolderOwner {
    let (_, uid) = volume.split_once('-').expect("it has a prefix");
    FolderOwner {
        namespace: "harbour".to_owned(),
        claim: claim.to_owned(),
        claim_uid: uid.to_owned(),
        content,
        ..FolderOwner::default()
    }
}

fn in_place(volume: &str, claim: &str, content: FolderContent) -> VolumeFolder {
    VolumeFolder { volume: volume.to_owned(), is_kept: false, owner: Some(owner(volume, claim, content)) }
}

fn kept(name: &str, time_of_day: &str, owner: FolderOwner) -> VolumeFolder {
    let deleted_at = Some(format!("2027-01-09T{time_of_day}Z").parse().expect("a time"));
    VolumeFolder { volume: name.to_owned(), is_kept: true, owner: Some(FolderOwner { deleted_at, ..owner }) }
}

fn moved_owner(moves: u64) -> FolderOwner {
    FolderOwner { moves, moved_to: Some("n2".to_owned()), ..owner(MOVED, "moved", Files) }
}

#[test]
fn released_folders_are_kept_after_a_restore_a_move_and_a_deletion() {
    let node = ReleasedNode::unpack("n1");
    let store = open_store(&node);
    let replaced = FolderOwner { is_replaced: true, ..owner(FOLDER, "folder", Files) };
    let gone = kept(GONE, "20:52:31.343788282", owner(GONE, "gone", Files));
    assert_eq!(fs::read_to_string(store.path(&gone).join("note")).expect("read"), "gone\n");
    assert_eq!(
        list_sorted(&store),
        [
            in_place(RAW, "raw", RawImage),
            in_place(FOLDER, "folder", Files),
            in_place(DISK, "disk", Ext4Image),
            in_place(TWIN, "twin", ReplicatedImage),
            in_place(UNDONE, "undone", Files),
            kept(&format!("{FOLDER}.replaced-203f36ae"), "20:53:10.83291343", replaced),
            kept(MOVED, "20:52:35.671504024", moved_owner(0)),
            gone,
        ]
    );
}

#[test]
fn a_released_folder_is_kept_beside_the_copy_that_it_has_become() {
    let node = ReleasedNode::unpack("n2");
    assert_eq!(
        list_sorted(&open_store(&node)),
        [
            in_place(FRESH, "fresh", Ext4Image),
            in_place(TWIN, "twin", ReplicatedImage),
            in_place(MOVED_COPY, "moved", ReplicatedImage),
            kept(MOVED, "20:57:40.517933021", moved_owner(1)),
        ]
    );
}

#[test]
fn a_released_folder_is_arriving_at_the_end_of_its_move() {
    let disk = tempfile::tempdir().expect("a folder");
    for folder in [MOVED, ".owners"] {
        fs::create_dir(disk.path().join(folder)).expect("created");
    }
    fs::write(disk.path().join(".owners").join(MOVED), ARRIVING_RECORD).expect("written");
    let arriving = FolderOwner { moves: 1, is_arriving: true, ..owner(MOVED, "moved", Files) };
    assert_eq!(
        list_sorted(&FolderStore { root: disk.path().to_owned() }),
        [VolumeFolder { volume: MOVED.to_owned(), is_kept: false, owner: Some(arriving) }]
    );
}
