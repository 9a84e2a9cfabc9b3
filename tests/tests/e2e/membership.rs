//! Masters that move, join and leave by the commands of docs/operate/masters.md, in a cluster whose settings
//! only its first master was given.

use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::{Result, ensure};
use xebec_json::Value;
use xebec_tests::child_process::{expect_failure, run_command_line};
use xebec_tests::curl::curl;
use xebec_tests::masters::Masters;
use xebec_tests::xctl::Xctl;
use xebec_tests::{programs, suite, test_cases};

const SETTINGS: &str = "[cluster]\npod_cidr = \"172.20.0.0/14\"\nservice_cidr = \"172.30.0.0/16\"\n\
                        pod_security.enforce = \"restricted\"\n";
const ALL: [&str; 3] = ["m1", "m2", "m3"];

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        || Some(Masters::three_with_settings(SETTINGS)),
        test_cases![
            joined_master_has_the_settings_of_the_cluster,
            other_networks_are_refused,
            leader_switches_a_part_off_for_a_follower,
            copy_of_a_running_master_is_refused,
            master_that_was_set_back_moves,
            follower_moves,
            all_masters_move_at_once,
            three_masters_become_one_and_move_on_the_way
        ],
    )
}

fn joined_master_has_the_settings_of_the_cluster(masters: &Masters) {
    assert_settings(masters, "m3");
}

fn other_networks_are_refused(masters: &mut Masters) {
    let other = "[cluster]\nservice_cidr = \"10.43.0.0/16\"\n";
    let refusal = "cluster.service_cidr = \"10.43.0.0/16\": this cluster uses 172.30.0.0/16";
    masters.kill("m2");
    let member = masters.read_config("m2") + other;
    let joiner = member.replace("\"m2\"", "\"m4\"").replace("m2/data", "m2/empty");
    for config in [member, joiner] {
        let message = startup_error(masters, &config);
        assert!(message.contains(refusal), "{message}");
    }
    masters.start("m2");
    wait_for_members(masters, &ALL);
}

fn leader_switches_a_part_off_for_a_follower(masters: &mut Masters) {
    // A restarted master can win an election by chance. Such a round says nothing about followers.
    let has_stayed_a_follower = (0..3).any(|_| switch_a_part_off_and_on_at_a_follower(masters));
    assert!(has_stayed_a_follower, "the restarted master became the leader in every round");
}

/// Returns whether that master was still a follower after each step.
fn switch_a_part_off_and_on_at_a_follower(masters: &mut Masters) -> bool {
    let leader = masters.wait_for_leader();
    let follower = if leader == "m2" { "m3" } else { "m2" };
    let config = masters.read_config(follower);
    let mut has_stayed_a_follower = true;
    for (list, expected) in [("['local-path']", ""), ("[]", "local-disk local-path replicated")] {
        masters.restart_with(follower, &format!("{config}[cluster]\ndisable = {list}\n"));
        masters.eventually("the storage classes", || {
            let classes =
                masters.xctl().run(&["get", "storageclasses", "-o=jsonpath={.items[*].metadata.name}"])?;
            ensure!(classes.trim() == expected, "{classes}");
            Ok(())
        });
        has_stayed_a_follower &= masters.wait_for_leader() != follower;
    }
    masters.write_config(follower, &config);
    wait_for_members(masters, &ALL);
    has_stayed_a_follower
}

fn copy_of_a_running_master_is_refused(masters: &mut Masters) {
    masters.kill("m2");
    run_command_line(&format!("cp -a {0}/data {0}/copy", masters.master_dir("m2").display()));
    masters.start("m2");
    wait_for_members(masters, &ALL);
    let config = masters.read_config("m2").replace("m2/data", "m2/copy").replace(":644", ":744");
    let refusal = format!("a copy of that of the master at {}", masters.peer_address("m2"));
    let message = startup_error(masters, &config);
    assert!(message.contains(&refusal), "{message}");

    mark_as_set_back(&masters.master_dir("m2").join("copy"));
    let message = startup_error(masters, &config);
    assert!(message.contains(&refusal), "{message}");
    wait_for_members(masters, &ALL);
}

/// As when the snapshot of a virtual machine starts on another host.
fn master_that_was_set_back_moves(masters: &mut Masters) {
    masters.kill("m3");
    mark_as_set_back(&masters.data_dir("m3"));
    masters.change_address("m3", &[]);
    masters.start("m3");
    wait_for_members(masters, &ALL);
}

/// A master does this itself when it hears that it once had more entries. That may or may not happen during its start.
fn mark_as_set_back(data_dir: &Path) {
    fs::write(data_dir.join("rebuilding"), "").expect("the file is written");
}

fn follower_moves(masters: &mut Masters) {
    let leader = masters.wait_for_leader();
    move_master(masters, if leader == "m2" { "m3" } else { "m2" });
    wait_for_members(masters, &ALL);
}

/// Like the master of `xebec up`, m1 is told nothing about the others.
fn all_masters_move_at_once(masters: &mut Masters) {
    for name in ALL {
        masters.kill(name);
    }
    masters.change_address("m1", &[]);
    masters.change_address("m2", &["m1"]);
    masters.change_address("m3", &["m1"]);
    for name in ALL {
        masters.start(name);
    }
    wait_for_members(masters, &ALL);
}

/// Removes the bootstrap master, and then the leader of two.
fn three_masters_become_one_and_move_on_the_way(masters: &mut Masters) {
    remove_master(masters, "m1");
    wait_for_members(masters, &["m2", "m3"]);
    assert!(!masters.admin_config()["clusters"].to_string().contains(&masters.client_address("m1")));
    move_master(masters, "m2");
    wait_for_members(masters, &["m2", "m3"]);

    let reader = local_xctl(masters, "m2").reader();
    let leader = masters.eventually("a leader", || reader.leader());
    let last = if leader == "m2" { "m3" } else { "m2" };
    remove_master(masters, &leader);
    wait_for_members(masters, &[last]);
    move_master(masters, last);
    wait_for_members(masters, &[last]);
    assert_settings(masters, last);
    let message = local_xctl(masters, last).expect_failure(&["cluster", "remove-master", last]);
    assert!(message.contains("the cluster's only master cannot be removed"), "{message}");
}

/// Asks the master itself, which must answer before it exits.
fn remove_master(masters: &mut Masters, name: &str) {
    local_xctl(masters, name).run(&["cluster", "remove-master", name]).expect("the master is removed");
    assert_eq!(masters.wait_for_exit(name).code(), Some(1));
}

fn move_master(masters: &mut Masters, name: &str) {
    masters.kill(name);
    masters.change_address(name, &[]);
    masters.start(name);
}

/// Asserts that a master allocates, admits and presents its certificate by [`SETTINGS`].
fn assert_settings(masters: &Masters, name: &str) {
    let xctl = masters.xctl_for(name);
    let dns = masters
        .eventually("the DNS Service", || xctl.json(&["get", "service", "kube-dns", "-n", "kube-system"]));
    assert_eq!(dns["spec"]["clusterIP"], "172.30.0.10");
    let path = masters.dir().join("manifest.yaml");
    let create = |manifest: &str| {
        fs::write(&path, manifest).expect("the file is written");
        xctl.json(&["create", "-f", &path.to_string_lossy()])
    };
    let service = create(
        "{apiVersion: v1, kind: Service, metadata: {generateName: web-}, spec: {ports: [{port: 80}]}}",
    );
    let address = &service.expect("the Service is created")["spec"]["clusterIP"];
    assert!(address.as_str().is_some_and(|address| address.starts_with("172.30.")), "{address}");
    let pod = create(
        "{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: web, image: web}]}}",
    );
    let message = format!("{:#}", pod.expect_err("the pod may run as root"));
    assert!(message.contains("violates PodSecurity \"restricted"), "{message}");

    masters.write_admin_credentials();
    let ca = masters.dir().join("ca.crt");
    let target = format!("::{}", masters.client_address(name));
    curl(&[
        "--noproxy",
        "*",
        "--cacert",
        &ca.to_string_lossy(),
        "--connect-to",
        &target,
        "https://172.30.0.1/version",
    ])
    .expect("the certificate has the address of the Service kubernetes");
}

/// Waits until exactly these masters vote, and each has a leader and has published their addresses.
fn wait_for_members(masters: &Masters, names: &[&str]) {
    for name in names {
        masters.eventually(&format!("{name} to know {names:?}"), || check_members(masters, name, names));
    }
}

fn check_members(masters: &Masters, name: &str, names: &[&str]) -> Result<()> {
    let xctl = masters.xctl_for(name);
    let status = xctl.json(&["cluster", "status"])?;
    ensure!(status["masters"][names.len()].is_null(), "{status}");
    ensure!(names.iter().any(|name| status["leader"] == *name), "{status}");
    let kubeconfig: Value = serde_json::from_slice(&fs::read(masters.local_kubeconfig(name))?)?;
    let servers = kubeconfig["clusters"].to_string();
    ensure!(servers.matches("https://").count() == names.len(), "{servers}");
    for (index, member) in names.iter().enumerate() {
        let entry = &status["masters"][index];
        ensure!(entry["name"] == *member && entry["voter"] == true, "{status}");
        ensure!(entry["peerAddress"] == masters.peer_address(member), "{status}");
        ensure!(servers.contains(&masters.client_address(member)), "{servers}");
    }
    xctl.run(&["get", "namespaces"]).map(drop)
}

fn local_xctl(masters: &Masters, name: &str) -> Xctl {
    Xctl::new(&masters.local_kubeconfig(name))
}

/// Starts a master that must refuse to run, and returns its log.
fn startup_error(masters: &Masters, config: &str) -> String {
    let path = masters.dir().join("refused.toml");
    // The kubeconfig belongs to the master whose configuration was copied.
    fs::write(&path, config.replace("admin_kubeconfig", "#")).expect("the file is written");
    expect_failure(Command::new(programs::xebec()).args(["master", "--config"]).arg(path))
}
