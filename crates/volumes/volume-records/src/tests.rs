//! The records of release 0.4.0 are read whole.
//!
//! Each file in `tests/objects-0.4.0/` is an object as a cluster of that release's binary served it, while `xctl` moved,
//! backed up, restored and replicated claims on the nodes `n1` and `n2`. A sample is never edited: if a test fails, mend
//! the reader.

use std::fmt::Debug;

use jiff::Timestamp;
use serde::Serialize;
use xebec_apimachinery::object::Object;

use crate::local_disk::{FolderContent, LOCAL_DISK_ROOM, awaits_format, disk_node_labels};
use crate::local_path::{EARLIER_CLAIM, folder_node};
use crate::replicated::ReplicationSupport;
use crate::replication::{
    ComparisonTask, CopyComparison, CopyMember, CopyRecord, CopyReport, CopySide, CopyStanding, CopyWait,
    REPLICATION, ReplicatedVolume, VolumeRecord,
};
use crate::volume_backup::{BACKUP_STATUS, BackupStatus, LastBackup};
use crate::volume_move::{
    MOVE_STATUS, MOVE_TO, MOVE_TO_CLASS, MovePhase, MoveStatus, closed_for, count_moves,
};
use crate::volume_restore::{BackupChoice, RESTORE, RestoreOrder, RestorePhase, source_backup};

const ROOT: &str = "/node/local-path";
const CLUSTER_ID: &str = "eaa8d126-6c91-4b0e-9368-939c3047245e";
const BACKUP_OF_DISK: &str = "ae37ed8bb64974c5cf5c0ec40632fa754f32946202e1b69fc24ac20802e4af0e";

macro_rules! sample {
    ($name:literal) => {
        Object::from_json(include_bytes!(concat!("tests/objects-0.4.0/", $name, ".json"))).expect("an object")
    };
}

fn time(of_day: &str) -> Timestamp {
    format!("2027-01-09T{of_day}Z").parse().expect("a time")
}

/// Also checks that the record is written as it was stored, because the release reads it during an upgrade.
#[track_caller]
fn assert_record<T: Debug + PartialEq + Serialize>(volume: &Object, key: &str, read: Option<T>, expected: T) {
    assert_eq!(read.as_ref(), Some(&expected));
    assert_eq!(serde_json::to_string(&expected).ok().as_deref(), volume.annotation(key));
}

#[test]
fn a_volume_of_each_class_is_found_on_its_nodes() {
    for (volume, content, node, disk_nodes, is_unformatted) in [
        (sample!("folder"), FolderContent::Files, "n1", vec![], false),
        (sample!("disk-unformatted"), FolderContent::Ext4Image, "n1", vec!["n1"], true),
        (sample!("raw"), FolderContent::RawImage, "n1", vec!["n1"], false),
        (sample!("copies-failed-over"), FolderContent::ReplicatedImage, "n2", vec!["n1", "n2"], false),
    ] {
        assert_eq!(FolderContent::from_volume(&volume), Some(content));
        assert_eq!(folder_node(&volume), Some(node), "{content:?}");
        assert_eq!(disk_node_labels(&volume), disk_nodes, "{content:?}");
        assert_eq!(awaits_format(&volume), is_unformatted, "{content:?}");
    }
}

#[test]
fn a_node_offers_its_folder_its_room_and_drbd() {
    let node = sample!("node");
    assert_eq!(CopyMember::from_node(&node), CopyMember::new("n1", ROOT));
    assert_eq!(node.annotation(LOCAL_DISK_ROOM), Some("3020Mi"));
    assert_eq!(ReplicationSupport::from_node(&node), ReplicationSupport::Ready);
}

#[test]
fn a_claim_gets_the_data_of_a_deleted_one_or_of_a_backup() {
    assert_eq!(sample!("undone").annotation(EARLIER_CLAIM), Some("2b6efa48-b4d3-432a-8f6b-47ee715d2179"));
    assert_eq!(source_backup(&sample!("claim-from-backup")), Some(BACKUP_OF_DISK));
}

#[test]
fn a_move_is_read_at_each_step() {
    let status = |phase, bytes| MoveStatus {
        phase,
        copied_bytes: bytes,
        total_bytes: bytes,
        error: String::new(),
        obstacle: None,
    };
    let copying = sample!("move-copying");
    assert_record(&copying, MOVE_STATUS, MoveStatus::from_volume(&copying), status(MovePhase::Copying, 0));
    assert_eq!(
        (copying.annotation(MOVE_TO), closed_for(&copying), count_moves(&copying)),
        (Some("n2"), None, 0)
    );

    let moved = sample!("moved");
    assert_eq!(
        (folder_node(&moved), MoveStatus::from_volume(&moved), count_moves(&moved)),
        (Some("n2"), None, 1)
    );

    let closed = sample!("move-to-class");
    assert_record(&closed, MOVE_STATUS, MoveStatus::from_volume(&closed), status(MovePhase::Stopping, 4096));
    assert_eq!((closed_for(&closed), closed.annotation(MOVE_TO_CLASS)), (Some("n2"), Some("replicated")));
}

#[test]
fn a_backup_is_read_with_its_requests_and_its_error() {
    let last = |id: &str, began: &str, ended: &str| {
        Some(LastBackup {
            id: id.to_owned(),
            time: time(began),
            ended_at: time(ended),
            cluster_id: CLUSTER_ID.to_owned(),
        })
    };
    let first = "32eaa9079b898374cbc5dfbd73029d8a5af7a4c316283972b886407b07b74cbb";
    let requested = BackupStatus {
        last: last(first, "20:52:32.813841007", "20:52:58.298439005"),
        requests: 1,
        ..BackupStatus::default()
    };
    let second = "dea22b38d0d404081f4d9186b57b84a83e4e82866bdd2e49b6fd27fe0009004d";
    let served = BackupStatus {
        last: last(second, "20:57:27.103222212", "20:57:30.088499913"),
        error: "its last backup is not that of one instant: the pre hook of pod twin-bbrsdh6g4h-sn65b has failed: its \
                command exited with 3"
            .to_owned(),
        requests: 1,
        served_requests: 1,
        ..BackupStatus::default()
    };
    for (volume, expected) in
        [(sample!("backup-requested"), requested), (sample!("copies-failed-over"), served)]
    {
        assert_record(&volume, BACKUP_STATUS, Some(BackupStatus::from_volume(&volume)), expected);
    }
}

#[test]
fn a_restore_is_read_in_place_for_a_new_claim_and_after_a_lost_cluster() {
    let named =
        |id: &str, backup: &str| RestoreOrder::new(id.to_owned(), BackupChoice::Named(backup.to_owned()));
    let in_place = |phase| RestoreOrder {
        cluster_id: Some(CLUSTER_ID.to_owned()),
        phase,
        ..named("203f36ae", "fd938dd6fe47692d3abe02a900b34eddb237fbce496fb21747f9cece3da2488e")
    };
    let after_loss = RestoreOrder {
        cluster_id: Some("8df69a3d-9f9c-4042-a7e6-2c9857dab58a".to_owned()),
        phase: RestorePhase::Checking,
        error: "node n1 may still have the data: start it, or delete the Node if its disk is lost: node n1 has no \
                session with any master: check that its agent runs"
            .to_owned(),
        ..RestoreOrder::new("6ce1d392".to_owned(), BackupChoice::Since(time("20:52:32.813896786")))
    };
    for (volume, expected) in [
        (sample!("restore-stopping"), in_place(RestorePhase::Stopping)),
        (sample!("restore-replacing"), in_place(RestorePhase::Replacing)),
        (sample!("restore-new-claim"), RestoreOrder { is_empty: true, ..named("0", BACKUP_OF_DISK) }),
        (sample!("restore-lost-cluster"), after_loss),
    ] {
        assert_record(&volume, RESTORE, RestoreOrder::from_volume(&volume), expected);
    }
}

/// A [`ReplicatedVolume`] without the version that it replaces.
#[derive(Debug, PartialEq)]
struct ExpectedCopies {
    record: VolumeRecord,
    members: [CopyMember; 2],
    is_failover: bool,
    comparison: CopyComparison,
}

impl ExpectedCopies {
    /// Both copies exist, and the first one is the primary.
    fn new(copies: [(CopyStanding, u64); 2], [first, second]: [CopyReport; 2]) -> Self {
        let member = |node: &str, key: &str, report| CopyMember {
            port: 17000,
            key: key.to_owned(),
            report,
            ..CopyMember::new(node, ROOT)
        };
        let copies = copies.map(|(standing, epoch)| CopyRecord { standing, epoch, is_damaged: false });
        Self {
            record: VolumeRecord { primary: CopySide::First, copies },
            members: [
                member("n1", "ZA5cDSiKimSLCJlQLM8MDZMKACYCODOONlSXJII1WRQ=", first),
                member("n2", "N2jCEEc8X1qJBIo2QbJvHao4Y42Smo4R5t7ckoykEGo=", second),
            ],
            is_failover: false,
            comparison: CopyComparison::default(),
        }
    }

    #[track_caller]
    fn assert_stored_in(&self, volume: &Object) {
        let stored = ReplicatedVolume::from_volume(volume).expect("a record");
        let members = CopySide::BOTH.map(|side| stored.member(side).clone());
        let read = Self {
            record: stored.record,
            members,
            is_failover: stored.is_failover,
            comparison: stored.comparison.clone(),
        };
        assert_eq!(&read, self);
        assert_eq!(serde_json::to_string(&stored).ok().as_deref(), volume.annotation(REPLICATION));
    }
}

#[test]
fn the_copies_of_a_volume_are_read_from_their_creation_to_a_failover() {
    use CopyStanding::{Alone, Current, Joined, Out, Synced};
    let quiet = CopyReport::default;
    let waiting = |wait| CopyReport { wait: Some(wait), ..quiet() };

    let mut new = ExpectedCopies::new([(Alone, 0), (Out, 0)], [quiet(), waiting(CopyWait::PeerToGoOnAlone)]);
    new.record.copies[1].is_damaged = true;
    for member in &mut new.members {
        member.port = 0;
        member.key.clear();
    }
    new.assert_stored_in(&sample!("copies-new"));

    let error = "node n1 has no address that this node can reach".to_owned();
    let reports = [quiet(), CopyReport { error, ..waiting(CopyWait::PeerToGoOnAlone) }];
    ExpectedCopies::new([(Alone, 0), (Out, 0)], reports).assert_stored_in(&sample!("copies-unreachable"));

    let reports = [CopyWait::PeerToFollow, CopyWait::PeerToReturn].map(waiting);
    ExpectedCopies::new([(Current, 1), (Joined, 0)], reports).assert_stored_in(&sample!("copies-joined"));

    let reports = [quiet(), CopyReport { resync_percent: Some(44), ..waiting(CopyWait::Resync) }];
    ExpectedCopies::new([(Current, 1), (Synced, 0)], reports).assert_stored_in(&sample!("copies-synced"));

    let mut comparing = ExpectedCopies::new([(Current, 1), (Current, 0)], [quiet(), quiet()]);
    comparing.comparison.request = Some(ComparisonTask::Compare);
    comparing.assert_stored_in(&sample!("copies-comparing"));

    let mut failed_over = ExpectedCopies::new([(Out, 1), (Alone, 2)], [quiet(), quiet()]);
    failed_over.record.primary = CopySide::Second;
    failed_over.is_failover = true;
    failed_over.comparison.finished_at = Some(time("20:52:53.983931523"));
    failed_over.assert_stored_in(&sample!("copies-failed-over"));
}
