//! Masters that lost their data or were removed from the cluster. One with a damaged log or identity heals by
//! itself. Each other refuses to run, prints how to rejoin, and rejoins by exactly those commands.
//! The other masters keep serving the same cluster.

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use anyhow::ensure;
use xebec_json::Value;
use xebec_tests::child_process::expect_failure;
use xebec_tests::masters::Masters;
use xebec_tests::permissions::write_private;
use xebec_tests::{suite, test_cases};

const MASTER_NAMES: [&str; 3] = ["m1", "m2", "m3"];

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        || Some(Masters::three()),
        test_cases![
            master_with_an_empty_log_rejoins,
            master_with_a_damaged_log_heals_by_itself,
            master_with_a_damaged_identity_keeps_its_raft_id,
            master_refuses_the_identity_of_another,
            master_with_an_empty_data_dir_rejoins,
            bootstrap_master_rejoins_without_creating_a_second_cluster,
            removed_follower_exits_and_rejoins,
            removed_leader_exits_and_rejoins
        ],
    )
}

/// What a rejoin must preserve.
struct ClusterBaseline {
    cluster_id: Value,
    config_maps: Vec<String>,
}

impl ClusterBaseline {
    fn capture(masters: &Masters) -> Self {
        let list =
            masters.eventually("the ConfigMaps", || masters.xctl().run(&["get", "configmaps", "-o", "name"]));
        let names = list.lines().filter_map(|line| line.strip_prefix("configmap/"));
        Self { cluster_id: cluster_id(masters, "m3"), config_maps: names.map(str::to_owned).collect() }
    }

    /// Asserts that every master is in the same cluster, has all earlier writes and `marker`, and has
    /// neither panicked nor hung during shutdown.
    fn assert_preserved(&self, masters: &Masters, marker: &str) {
        let written: Vec<&str> = self.config_maps.iter().map(String::as_str).chain([marker]).collect();
        for name in MASTER_NAMES {
            masters
                .eventually(&format!("every write on {name}"), || check_has_markers(masters, name, &written));
            assert_eq!(cluster_id(masters, name), self.cluster_id, "{name}");
            assert!(!masters.log(name).contains("panicked"), "{}", masters.log(name));
            assert!(!masters.log(name).contains("did not stop in time"), "{}", masters.log(name));
        }
    }
}

fn master_with_a_damaged_log_heals_by_itself(masters: &mut Masters) {
    let baseline = ClusterBaseline::capture(masters);
    let data = masters.data_dir("m2");
    masters.kill("m2");
    damage_the_log(&data);
    write_marker(masters, "damaged-log");
    start_and_wait_for_rejoin(masters, "m2", &["damaged-log"]);
    baseline.assert_preserved(masters, "damaged-log");
    assert!(data.join("log/aside/0000000000000000.wal").exists());
}

fn master_with_a_damaged_identity_keeps_its_raft_id(masters: &mut Masters) {
    let baseline = ClusterBaseline::capture(masters);
    let before = raft_id(masters, "m2");
    masters.kill("m2");
    damage_the_identity(&masters.data_dir("m2"));
    write_marker(masters, "damaged-identity");
    start_and_wait_for_rejoin(masters, "m2", &["damaged-identity"]);
    assert_eq!(raft_id(masters, "m2"), before);
    baseline.assert_preserved(masters, "damaged-identity");
}

fn master_refuses_the_identity_of_another(masters: &mut Masters) {
    let [own, other] = ["m2", "m3"].map(|name| masters.master_dir(name).join("data/meta.json"));
    let intact = fs::read(&own).expect("the file is read");
    masters.kill("m2");
    fs::copy(other, &own).expect("the file is copied");
    let message = startup_error(masters, "m2");
    assert!(message.contains("meta.json: raft_id is that of master m3"), "{message}");
    fs::write(own, intact).expect("the file is written");
    start_and_wait_for_rejoin(masters, "m2", &[]);
}

/// Follows the advice in the master's error.
fn master_with_an_empty_log_rejoins(masters: &mut Masters) {
    let baseline = ClusterBaseline::capture(masters);
    let data = masters.data_dir("m2");
    let marker = "empty-log";
    let before = raft_id(masters, "m2");
    masters.kill("m2");
    empty_the_log(&data);
    let message = startup_error(masters, "m2");
    assert!(message.contains(&data.display().to_string()), "{marker}: {message}");
    assert!(message.contains("to rejoin: remove the old member"), "{marker}: {message}");
    write_marker(masters, marker);
    assert_unsafe_removals_are_refused(masters);
    assert_eq!(suggested_commands(&message), ["xctl cluster remove-master m2", "xctl token create --master"]);
    run_suggested_commands(masters, "m2", &message);
    fs::rename(&data, data.with_file_name(format!("aside-{marker}"))).expect("the rename succeeds");
    start_and_wait_for_rejoin(masters, "m2", &[marker]);
    assert_ne!(raft_id(masters, "m2"), before, "a Raft ID is never reused");
    baseline.assert_preserved(masters, marker);
}

/// While `m2` is down, removing a healthy master would lose the quorum. An unknown name is refused too.
fn assert_unsafe_removals_are_refused(masters: &Masters) {
    let message = masters.xctl().expect_failure(&["cluster", "remove-master", "m3"]);
    assert!(message.contains("no majority") && message.contains("no answer from m2"), "{message}");
    let message = masters.xctl().expect_failure(&["cluster", "remove-master", "m9"]);
    assert_eq!(message, "error: there is no master \"m9\": the masters are m1, m2, m3");
}

/// The master's name is taken, and its join token is used up.
fn master_with_an_empty_data_dir_rejoins(masters: &mut Masters) {
    let baseline = ClusterBaseline::capture(masters);
    masters.kill("m2");
    fs::remove_dir_all(masters.data_dir("m2")).expect("the directory is removed");
    let message = startup_error(masters, "m2");
    assert!(message.contains("a master named \"m2\" is already a member: remove it first"), "{message}");
    write_marker(masters, "empty-folder");
    assert_eq!(suggested_commands(&message), ["xctl cluster remove-master m2", "xctl token create --master"]);
    run_suggested_commands(masters, "m2", &message);
    start_and_wait_for_rejoin(masters, "m2", &["empty-folder"]);
    baseline.assert_preserved(masters, "empty-folder");
}

fn bootstrap_master_rejoins_without_creating_a_second_cluster(masters: &mut Masters) {
    let baseline = ClusterBaseline::capture(masters);
    masters.kill("m1");
    fs::remove_dir_all(masters.data_dir("m1")).expect("the directory is removed");
    let message = startup_error(masters, "m1");
    assert!(message.contains("a cluster already exists (its admin_kubeconfig exists at "), "{message}");
    let kubeconfig = masters.kubeconfig();
    let moved = masters.dir().join("away.kubeconfig");
    fs::rename(&kubeconfig, &moved).expect("the rename succeeds");
    let without_kubeconfig = startup_error(masters, "m1");
    fs::rename(&moved, &kubeconfig).expect("the rename succeeds");
    assert!(
        without_kubeconfig.contains("a cluster already exists (a master answers at "),
        "{without_kubeconfig}"
    );
    write_marker(masters, "m1-is-lost");
    for message in [&message, &without_kubeconfig] {
        assert_eq!(
            suggested_commands(message),
            ["xctl cluster remove-master m1", "xctl token create --master"]
        );
    }
    run_suggested_commands(masters, "m1", &message);
    start_and_wait_for_rejoin(masters, "m1", &["m1-is-lost"]);
    masters.kill("m1");
    start_and_wait_for_rejoin(masters, "m1", &[]);
    baseline.assert_preserved(masters, "m1-is-lost");
}

/// A follower learns of its removal when it asks the others for their votes.
fn removed_follower_exits_and_rejoins(masters: &mut Masters) {
    let leader = masters.wait_for_leader();
    let follower = MASTER_NAMES.into_iter().find(|name| *name != leader).expect("there is a follower");
    remove_and_rejoin(masters, follower, "a-follower-is-out");
}

fn removed_leader_exits_and_rejoins(masters: &mut Masters) {
    let leader = masters.wait_for_leader();
    remove_and_rejoin(masters, &leader, "the-leader-is-out");
}

/// Removes a running master from the cluster and follows the advice in its error.
fn remove_and_rejoin(masters: &mut Masters, name: &str, marker: &str) {
    let baseline = ClusterBaseline::capture(masters);
    masters.xctl().run(&["cluster", "remove-master", name]).expect("the master is removed");
    assert_eq!(masters.wait_for_exit(name).code(), Some(1));
    let message = last_error(masters, name);
    let data = masters.data_dir(name);
    let prefix = format!(
        "error: master {name} was removed from the cluster; to join again: move {} \
         aside, save a master token",
        data.display()
    );
    assert!(message.starts_with(&prefix), "{message}");
    assert_eq!(startup_error(masters, name), message, "the removal is remembered after a restart");
    write_marker(masters, marker);
    assert_eq!(suggested_commands(&message), ["xctl token create --master"]);
    run_suggested_commands(masters, name, &message);
    fs::rename(&data, data.with_file_name(format!("aside-{marker}"))).expect("the rename succeeds");
    start_and_wait_for_rejoin(masters, name, &[marker]);
    baseline.assert_preserved(masters, marker);
}

fn empty_the_log(data: &Path) {
    fs::remove_dir_all(data.join("log")).expect("the directory is removed");
    fs::create_dir(data.join("log")).expect("the directory is accessible");
}

/// Inverts eight bytes at each of sixteen evenly spaced offsets in the used part of the log.
fn damage_the_log(data: &Path) {
    let path = data.join("log/0000000000000000.wal");
    let mut bytes = fs::read(&path).expect("the file is readable");
    let used = bytes.iter().rposition(|byte| *byte != 0).expect("the log is not empty");
    for index in 0..16 {
        let from = used * index / 16;
        bytes.iter_mut().skip(from).take(8).for_each(|byte| *byte ^= 0xff);
    }
    fs::write(path, bytes).expect("the file is written");
}

fn damage_the_identity(data: &Path) {
    fs::write(data.join("meta.json"), "{").expect("the file is written");
}

/// Starts a master that must refuse to run and returns its error.
fn startup_error(masters: &Masters, name: &str) -> String {
    let message = expect_failure(&mut masters.command(name, &["master"]));
    let error = message.lines().find(|line| line.starts_with("error: "));
    error.unwrap_or_else(|| panic!("no error line in: {message}")).to_owned()
}

/// Returns the last error in a master's log.
fn last_error(masters: &Masters, name: &str) -> String {
    let log = masters.log(name);
    let error = log.lines().rfind(|line| line.starts_with("error: "));
    error.unwrap_or_else(|| panic!("no error line in: {log}")).to_owned()
}

/// Returns the `xctl` commands that an error message quotes.
fn suggested_commands(message: &str) -> Vec<&str> {
    message.split('`').filter(|part| part.starts_with("xctl ")).collect()
}

/// Runs the suggested commands verbatim and saves a new token to the master's token file.
fn run_suggested_commands(masters: &Masters, name: &str, message: &str) {
    for command in suggested_commands(message) {
        let words: Vec<&str> = command.split(' ').skip(1).collect();
        let answer = masters.xctl().run(&words).expect("the suggested command succeeds");
        if answer.starts_with("xbc1") {
            write_private(&masters.master_dir(name).join("token"), &answer);
        }
    }
}

/// Starts a master and waits until it is a voter and has the `written` ConfigMaps.
fn start_and_wait_for_rejoin(masters: &mut Masters, name: &str, written: &[&str]) {
    masters.start(name);
    let reader = masters.xctl_for(name).reader();
    masters.eventually(&format!("{name} to be a voter again"), || {
        let voters = reader.voters()?;
        ensure!(voters == MASTER_NAMES, "the voters are {voters:?}");
        check_has_markers(masters, name, written)
    });
}

/// Creates a ConfigMap, retrying across leader changes.
fn write_marker(masters: &Masters, marker: &str) {
    masters.eventually(&format!("{marker} to be written"), || {
        match masters.xctl().run(&["create", "configmap", marker]) {
            Err(error) if !format!("{error:#}").contains("already exists") => Err(error),
            _ => Ok(()),
        }
    });
}

/// Checks that a master has these ConfigMaps.
fn check_has_markers(masters: &Masters, name: &str, written: &[&str]) -> anyhow::Result<()> {
    let list = masters.xctl_for(name).run(&["get", "configmaps", "-o", "name"])?;
    for marker in written {
        ensure!(list.lines().any(|line| line == format!("configmap/{marker}")), "{marker} is not in {list}");
    }
    Ok(())
}

fn cluster_id(masters: &Masters, name: &str) -> Value {
    masters.xctl_for(name).json(&["cluster", "status"]).expect("the status is available")["clusterId"].clone()
}

fn raft_id(masters: &Masters, name: &str) -> Value {
    let status = masters.xctl_for(name).json(&["cluster", "status"]).expect("the status is available");
    let members = status["masters"].as_array().expect("the result is a list");
    members.iter().find(|master| master["name"] == name).expect("the master is a member")["raftId"].clone()
}
