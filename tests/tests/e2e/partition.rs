//! Three masters under a network partition and under kills. Only one leader commits, and every
//! acknowledged write ends up on every master.

mod cron_jobs;
mod cut_off;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::ensure;
use xebec_tests::masters::Masters;
use xebec_tests::stop_flag::StopOnDrop;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::Xctl;
use xebec_tests::{suite, test_cases};

const WEB: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 1, \
                   selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, \
                   spec: {containers: [{name: web, image: 'example.local/web:1'}]}}}}";

const NO_MAJORITY: &str = "no majority of the masters answers";

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        Masters::on_hosts,
        test_cases![
            isolated_leader_commits_nothing,
            cut_off::follower_sends_its_clients_away_and_refuses_nobody,
            acknowledged_writes_survive_killing_each_master,
            cron_jobs::no_run_is_missed_or_doubled_when_the_leader_dies
        ],
    )
}

/// Asserts that every master has exactly the `acknowledged` ConfigMaps and has not panicked.
fn assert_every_master_has(masters: &Masters, acknowledged: &BTreeSet<String>) {
    for name in masters.names() {
        masters.eventually(&format!("every write on {name}"), || {
            let stored = config_maps(&masters.xctl_for(&name))?;
            ensure!(
                stored == *acknowledged,
                "missing or unexpected: {:?}",
                acknowledged.symmetric_difference(&stored).collect::<Vec<_>>()
            );
            Ok(())
        });
        assert!(!masters.log(&name).contains("panicked"), "{}", masters.log(&name));
    }
}

fn isolated_leader_commits_nothing(masters: &Masters) {
    let leader = masters.xctl().reader().leader().expect("there is a leader");
    let number = leader.trim_start_matches('m').parse().expect("the name is m1, m2 or m3");
    let other = masters.names().into_iter().find(|name| *name != leader).expect("there is a follower");
    let majority = masters.xctl_for(&other);
    let isolated = masters.xctl_for(&leader);
    let majority_reader = majority.reader();
    let isolated_reader = isolated.reader();
    apply_web(masters);
    eventually("the first pod", Duration::from_secs(10), || check_one_replica_set(&majority, 1));

    masters.hosts().isolate(number);
    let next = eventually("another leader", Duration::from_secs(10), || {
        let next = majority_reader.leader()?;
        ensure!(next != leader, "{leader} still leads");
        majority.run(&["create", "configmap", "after-the-cut"])?;
        Ok(next)
    });
    assert_ne!(next, leader);
    for write in 0..3 {
        let name = format!("refused-{write}");
        let start = Instant::now();
        let error = isolated.expect_failure(&["create", "configmap", &name, "--request-timeout", "3s"]);
        assert!(start.elapsed() < Duration::from_secs(5), "the error took {:?}", start.elapsed());
        // The isolated leader needs a moment to notice its lost quorum, so the outcome of the first write
        // may be unknown.
        let is_explained =
            error.contains(NO_MAJORITY) || (write == 0 && error.contains("may or may not have taken effect"));
        assert!(is_explained, "{error}");
        majority.run(&["create", "configmap", &format!("kept-{write}")]).expect("the majority takes writes");
    }
    let error = isolated.expect_failure(&["get", "configmaps", "--request-timeout", "3s"]);
    assert!(error.contains(NO_MAJORITY), "a stale read is refused: {error}");
    let claimed = isolated_reader.leader();
    assert!(
        !matches!(&claimed, Ok(name) if *name == leader),
        "the isolated master claims to lead: {claimed:?}"
    );
    majority.run(&["scale", "deployment/web", "--replicas", "3"]).expect("the scale succeeds");
    eventually("two more pods", Duration::from_secs(10), || check_one_replica_set(&majority, 3));

    masters.hosts().heal();
    masters.eventually("the deposed leader to follow the new one", || {
        let seen_by_isolated = isolated_reader.leader()?;
        let seen_by_majority = majority_reader.leader()?;
        ensure!(seen_by_isolated == seen_by_majority, "{seen_by_isolated} and {seen_by_majority}");
        config_maps(&isolated).map(drop)
    });
    for name in masters.names() {
        eventually("one ReplicaSet with three pods", Duration::from_secs(5), || {
            check_one_replica_set(&masters.xctl_for(&name), 3)
        });
    }
    let acknowledged = ["after-the-cut", "kept-0", "kept-1", "kept-2"].map(str::to_owned).into();
    assert_every_master_has(masters, &acknowledged);
}

fn apply_web(masters: &Masters) {
    let file = masters.dir().join("web.yaml");
    std::fs::write(&file, WEB).expect("the file is written");
    masters.xctl().run(&["apply", "-f", &file.display().to_string()]).expect("the manifest is applied");
}

fn acknowledged_writes_survive_killing_each_master(masters: &mut Masters) {
    let xctl = masters.xctl();
    let existing = masters.eventually("the existing ConfigMaps", || config_maps(&xctl));
    let stop = AtomicBool::new(false);
    let acknowledged = Mutex::new(existing);
    thread::scope(|scope| {
        let _stop = StopOnDrop(&stop);
        scope.spawn(|| write_until(&stop, &xctl, &acknowledged));
        let written = || acknowledged.lock().expect("lock is not poisoned").len();
        for name in masters.names() {
            let before = written();
            masters.kill(&name);
            masters.eventually(&format!("ten writes without {name}"), || {
                ensure!(written() >= before + 10, "{} writes", written() - before);
                Ok(())
            });
            masters.start(&name);
            masters.eventually(&format!("{name} to respond again"), || {
                config_maps(&masters.xctl_for(&name)).map(drop)
            });
        }
    });
    assert_every_master_has(masters, &acknowledged.into_inner().expect("lock is not poisoned"));
}

/// Creates ConfigMaps in sequence and records the acknowledged ones. A create with an unknown outcome is
/// retried under the same name.
fn write_until(stop: &AtomicBool, xctl: &Xctl, acknowledged: &Mutex<BTreeSet<String>>) {
    let mut number = 0;
    while !stop.load(Ordering::Relaxed) {
        let name = format!("write-{number}");
        let created = xctl.run(&["create", "configmap", &name, "--request-timeout", "10s"]);
        match created {
            Ok(_) => drop(acknowledged.lock().expect("lock is not poisoned").insert(name)),
            Err(error) if format!("{error:#}").contains("already exists") => {
                acknowledged.lock().expect("lock is not poisoned").insert(name);
            }
            // Retry with the same name.
            Err(_) => continue,
        }
        number += 1;
    }
}

/// Returns the names of the ConfigMaps that the tests created.
fn config_maps(xctl: &Xctl) -> anyhow::Result<BTreeSet<String>> {
    let list = xctl.run(&["get", "configmaps", "-o", "name"])?;
    let names = list.lines().filter_map(|line| line.strip_prefix("configmap/"));
    Ok(names.filter(|name| *name != "kube-root-ca.crt").map(str::to_owned).collect())
}

/// Checks that there is exactly one ReplicaSet and this number of pods.
fn check_one_replica_set(xctl: &Xctl, pods: usize) -> anyhow::Result<()> {
    let list = xctl.run(&["get", "replicasets,pods", "-o", "name"])?;
    let count = |kind: &str| list.lines().filter(|line| line.starts_with(kind)).count();
    ensure!((count("replicaset.apps/"), count("pod/")) == (1, pods), "found {list}");
    Ok(())
}
