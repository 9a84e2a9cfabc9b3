//! The end of an upgrade: by the command, by itself, and after a way back or a restore.

use jiff::SignedDuration;
use xebec_cluster_backup::{BackupContent, staging};
use xebec_json::json;
use xebec_rpc::v1::cluster_server::Cluster as _;
use xebec_state::State;

use super::encryption::IsolatedMaster;
use super::*;
use crate::leader::upgrade_end::UpgradeWatch;
use crate::services::ClusterService;
use crate::services::upgrade::UpgradeCountdown;
use xebec_apiserver::store::put_json;

const OWN: &str = env!("CARGO_PKG_VERSION");
const EARLIER: &str = "0.3.0";

fn is_finished(master: &MasterContext) -> bool {
    FeatureLevel::from_state(&master.node.state()) == FeatureLevel::SUPPORTED
}

fn countdown(master: &MasterContext) -> Option<UpgradeCountdown> {
    UpgradeCountdown::read(&master.node.state())
}

async fn write(master: &MasterContext, operation: Operation) {
    let transaction = Transaction { operations: vec![operation], ..Transaction::default() };
    master.node.propose(&transaction).await.expect("applied");
}

async fn set_node_version(master: &MasterContext, version: &str) {
    let runtime = format!("xebec://{version}");
    let node = json!({"status": {"nodeInfo": {"containerRuntimeVersion": runtime}}});
    write(master, put_json(Key::new("nodes", "", "n1"), &node)).await;
}

/// A master whose cluster an earlier release has founded. Only its store runs, so the test alone writes.
async fn start_unfinished() -> TestMaster {
    let mut master = TestMaster::start().await;
    assert!(is_finished(&master.shared), "a new cluster has nothing to finish");
    master.shared.stop.cancel();
    while master.tasks.join_next().await.is_some() {}
    write(&master.shared, FeatureLevel::INITIAL.to_operation()).await;
    master
}

/// A master in the week of an upgrade, with that state on its disk.
fn start_counting(config: &MasterConfig) -> (IsolatedMaster, UpgradeCountdown) {
    let master = IsolatedMaster::start(config);
    let begun = UpgradeCountdown::new(master.shared.now() - SignedDuration::from_hours(48));
    master.runtime.block_on(async {
        master.shared.node.propose(&begun.to_transaction()).await.expect("applied");
        write(&master.shared, FeatureLevel::INITIAL.to_operation()).await;
        master.shared.node.persist_state().await.expect("saved");
    });
    (master, begun)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn command_is_refused_until_the_last_node_is_upgraded() {
    let master = start_unfinished().await;
    let service = ClusterService(master.shared.clone());
    let admin = Some(master.certificate("xebec-admin", "system:masters"));
    let finish = async || {
        service.finish_upgrade(request_with_certificate(admin.clone(), v1::FinishUpgradeRequest {})).await
    };
    let status = async || {
        let request = request_with_certificate(admin.clone(), v1::ClusterStatusRequest {});
        service.status(request).await.expect("answered").into_inner().unfinished_upgrade
    };

    set_node_version(&master.shared, EARLIER).await;
    expect!["cannot finish the upgrade: these nodes run an earlier release: n1: upgrade them, or remove them with `xctl delete node`"]
        .assert_eq(finish().await.expect_err("refused").message());
    let waiting = v1::UnfinishedUpgrade { awaited_nodes: vec!["n1".to_owned()], ..Default::default() };
    assert_eq!(status().await, Some(waiting));

    set_node_version(&master.shared, OWN).await;
    let begun = UpgradeCountdown::new("2027-01-01T10:00:00Z".parse().expect("a time"));
    master.shared.node.propose(&begun.to_transaction()).await.expect("applied");
    let counting =
        v1::UnfinishedUpgrade { finishes_at: "2027-01-08T10:00:00Z".to_owned(), ..Default::default() };
    assert_eq!(status().await, Some(counting));

    for attempt in ["first", "repeated"] {
        assert_eq!(finish().await.expect(attempt).into_inner().feature_level, FeatureLevel::SUPPORTED.0);
    }
    assert_eq!(status().await, None);
    drop(service);
    master.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_finishes_a_week_after_the_last_host_and_writes_nothing_meanwhile() {
    let master = start_unfinished().await;
    let shared = &master.shared;
    let term = shared.node.leadership().borrow().leading.expect("the only master leads");
    let start = shared.now();
    let hour = |hours| start + SignedDuration::from_hours(hours);
    // Returns the number of writes.
    let check = async |watch: &mut UpgradeWatch, hours: i64| {
        let before = shared.node.state().revision();
        watch.check(&shared.node, hour(hours)).await.expect("checked");
        shared.node.state().revision() - before
    };

    let mut watch = UpgradeWatch::new(term);
    set_node_version(shared, EARLIER).await;
    assert_eq!([check(&mut watch, 0).await, check(&mut watch, 200).await], [0, 0]);
    set_node_version(shared, OWN).await;
    assert_eq!(check(&mut UpgradeWatch::new(term + 1), 200).await, 0, "only the leader begins the week");
    assert_eq!([check(&mut watch, 200).await, check(&mut watch, 300).await], [1, 0]);
    assert_eq!(countdown(shared), Some(UpgradeCountdown::new(hour(200))));

    set_node_version(shared, EARLIER).await;
    assert_eq!([check(&mut watch, 301).await, check(&mut watch, 302).await], [1, 0]);
    set_node_version(shared, OWN).await;
    assert_eq!([check(&mut watch, 400).await, check(&mut watch, 567).await], [1, 0]);

    let mut successor = UpgradeWatch::new(term);
    assert_eq!(check(&mut successor, 568).await, 0, "a new leader first watches the hosts");
    assert!(!is_finished(shared));
    assert_eq!([check(&mut successor, 569).await, check(&mut successor, 570).await], [1, 0]);
    assert!(is_finished(shared));
    master.stop().await;
}

#[test]
fn week_outlives_a_restart_but_not_a_run_of_another_release() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let config = config(&dir);
    let (first, begun) = start_counting(&config);
    let files = first.shared.files.clone();
    drop(first);
    assert!(files.was_last_used_by_this_release());
    assert_eq!(countdown(&IsolatedMaster::start(&config).shared), Some(begun));

    // Release 0.4.0 saves the bare certificate.
    let saved = files.read_text("serving.crt").expect("a file");
    files.write("serving.crt", &saved[saved.find("-----BEGIN").expect("PEM")..]).expect("written");
    let master = IsolatedMaster::start(&config);
    master.runtime.block_on(async {
        let mut revisions = master.shared.node.revisions();
        while countdown(&master.shared) == Some(begun) {
            let changed = tokio::time::timeout(JOIN_TIMEOUT, revisions.changed()).await;
            changed.expect("the week is canceled").expect("the store runs");
        }
    });
    assert!(files.was_last_used_by_this_release());
}

#[test]
fn restore_keeps_the_level_and_begins_the_week_anew() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let (first, begun) = start_counting(&config(&dir));
    let archive = BackupContent {
        taken_at_us: 0,
        sealing_key: first.shared.sealing_key.clone(),
        state: State::clone(&first.shared.node.state()),
        history: Vec::new(),
    };
    drop(first);
    let config = MasterConfig { data_dir: dir.path().join("restored"), ..config(&dir) };
    staging::store(&config.data_dir, archive.encode().map(Ok)).expect("staged");
    let restored = IsolatedMaster::start(&config);
    assert!(!is_finished(&restored.shared));
    assert_ne!(countdown(&restored.shared), Some(begun));
}
