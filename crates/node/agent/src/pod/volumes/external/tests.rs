//! An agent finds the volumes that release 0.4.0 has set up for pods, and its marks of the data that has existed.

use std::fs::{self, File};
use std::time::SystemTime;

use jiff::Timestamp;
use xebec_messages::missing_data::MissingDataCause;

use super::local_path::LocalPathRoot;
use super::records::{VolumeBackend, VolumeLabel, VolumeRecord, VolumeRecords};
use super::use_marks::UseMarks;
use crate::pod::volumes::error::VolumeError;
use crate::tests::released_node::{DISK, FOLDER, GONE, RAW, ReleasedNode, TWIN, UNDONE};

fn folder_record(volume: &str, uid: &str) -> VolumeRecord {
    VolumeRecord {
        volume_uid: uid.to_owned(),
        volume_name: volume.to_owned(),
        path: format!("/node/local-path/{volume}").into(),
        is_block: false,
        read_only: false,
        backend: VolumeBackend::HostPath,
        label: VolumeLabel::Unchanged,
    }
}

fn disk_record(volume: &str, uid: &str) -> VolumeRecord {
    VolumeRecord {
        path: format!("/node/kubelet/plugins/xebec.io/local-disk/mounts/{volume}/data").into(),
        backend: VolumeBackend::LocalDisk { image: format!("/node/local-path/{volume}/disk.img").into() },
        ..folder_record(volume, uid)
    }
}

fn find_cause(outcome: Result<(), VolumeError>) -> Option<MissingDataCause> {
    match outcome {
        Ok(()) => None,
        Err(VolumeError::MissingData(missing)) => Some(missing.cause),
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn released_records_name_the_volumes_of_each_pod() {
    const APP: &str = "d7199d41-4981-4d1d-843c-760da00d816f";
    let node = ReleasedNode::unpack("n1");
    let records = VolumeRecords::new(node.data_dir().volume_records());
    let raw = VolumeRecord {
        path: "/dev/loop2".into(),
        is_block: true,
        ..disk_record(RAW, "2e394ed8-d628-4818-ab55-60242f053dd3")
    };
    let twin = disk_record(TWIN, "4235203a-0cd2-438d-86a2-eb0642be3ba8");
    let undone = folder_record(UNDONE, "f19262e2-e669-40dd-b4a4-f0ff62e925a1");
    let expected = [
        (APP, "disk", disk_record(DISK, "f42d9736-2848-46da-917e-df72a6673c39")),
        (APP, "folder", folder_record(FOLDER, "896b24c3-e772-41d0-8e0b-819838178af0")),
        (APP, "raw", raw),
        ("37c93ab5-96c8-4428-adb7-cf8717d831d2", "twin", twin),
        ("24491d82-6f74-4cd9-9639-f9343a63421b", "undone", undone),
    ];
    assert_eq!(records.list().expect("listed").len(), expected.len());
    for (pod, name, record) in expected {
        assert_eq!(records.get_ready(pod, name).expect("read"), Some(record));
    }
}

#[test]
fn released_marks_tell_lost_data_from_a_new_volume() {
    let node = ReleasedNode::unpack("n1");
    let data_dir = node.data_dir();
    let root = LocalPathRoot::new(&data_dir);
    let uses = UseMarks::new(&data_dir);
    // Git keeps no times, so the file gets the one that it had on the node.
    let started_at: Timestamp = "2027-01-09T20:51:09Z".parse().expect("a time");
    let stamp = File::open(node.locate("/node/local-path-created/.complete-since")).expect("opened");
    stamp.set_modified(SystemTime::try_from(started_at).expect("it fits")).expect("set");
    assert_eq!(root.marks_complete_since().expect("read"), started_at);

    let unmounted = tempfile::tempdir().expect("a folder");
    assert!(uses.has_lost_disk(unmounted.path(), "root"), "the node had a disk for its volumes");

    let volume = node.volume("gone");
    let folder = root.folder(&volume).expect("it is below the root");
    assert_eq!(find_cause(uses.check_not_gone(&volume, &folder)), Some(MissingDataCause::FolderGone));
    assert_eq!(find_cause(root.provide(&volume, &uses)), Some(MissingDataCause::FolderGone));
    fs::remove_file(data_dir.local_path_marks().join(GONE)).expect("removed");
    assert_eq!(find_cause(root.provide(&volume, &uses)), None, "only the mark tells");
}
