//! A whole cluster under two overlapping events, judged by what its users see.
//!
//! A seed draws a [`schedule`]. Each event runs on a thread of its own, and declares what it [impairs](impairment). An
//! [`observer`] looks at processes and sends requests about once a second, without asking the API. Afterwards the
//! cluster must regain its [`health`], and the [`judge`] reads the observations.
//!
//! `cargo xtask faults` runs other seeds than the one here, and begins an upgrade on the last release.

#![allow(clippy::print_stdout, reason = "a run tells its story")]

mod backup_target;
mod cluster;
mod containers;
mod faults;
mod health;
mod host;
mod impairment;
mod judge;
mod observer;
mod overlap;
mod procedures;
mod requests;
mod schedule;
mod volume_work;

use std::process::ExitCode;
use std::sync::atomic::AtomicBool;
use std::{env, thread};

use anyhow::{Context as _, Result};
use xebec_tests::stop_flag::StopOnDrop;
use xebec_tests::{suite, test_cases};

use backup_target::BackupTarget;
use cluster::FaultCluster;
use observer::ClusterObserver;
use schedule::{ClusterEvent, FaultSchedule};

const SEED: u64 = 0;

pub(crate) fn run_suite() -> ExitCode {
    suite::run(FaultCluster::create, test_cases![users_lose_nothing_under_two_overlapping_events])
}

fn users_lose_nothing_under_two_overlapping_events(cluster: &FaultCluster) {
    let seed = env::var("XEBEC_FAULTS_SEED").map_or(SEED, |text| text.parse().expect("the seed is a number"));
    let schedule = FaultSchedule::from_seed(seed);
    println!("seed {seed}: {schedule:?}");

    let observer = ClusterObserver::default();
    let is_over = AtomicBool::new(false);
    let target = schedule.has_backups().then(|| BackupTarget::create(cluster, schedule.find_target_fault()));
    let mut verdicts = Vec::new();
    let outcome = thread::scope(|scope| -> Result<Vec<String>> {
        let _stop = StopOnDrop(&is_over);
        scope.spawn(|| cluster.supervise(&is_over));
        cluster.boot(schedule.has(&ClusterEvent::Upgrade))?;
        health::wait_until_healthy(cluster).context("before the events")?;
        target.iter().try_for_each(|target| target.enable(cluster, schedule.has(&ClusterEvent::Prunings)))?;
        scope.spawn(|| observer.run(cluster, &is_over));
        scope.spawn(|| verdicts = observer.collect_verdicts(cluster, &is_over));
        observer.wait_for_rounds(1);
        overlap::run_events(cluster, &observer, &schedule, target.as_ref())?;
        health::wait_until_healed(cluster).context("after the events")?;
        target.as_ref().map_or(Ok(Vec::new()), |target| volume_work::judge_volume(cluster, target))
    });

    let rounds = observer.into_observations();
    let mut violations = judge::judge_observations(&rounds);
    violations.extend(judge::judge_verdicts(&rounds, &verdicts));
    violations.extend(judge::judge_rows(&cluster.read_witness("rows")));
    violations.extend(cluster.find_panics());
    violations.extend(outcome.unwrap_or_else(|error| vec![format!("{error:#}")]));
    assert!(violations.is_empty(), "seed {seed}: {schedule:?}\n- {}", violations.join("\n- "));
}

/// The time of day in UTC, as the logs of the hosts have it.
fn time_of_day() -> String {
    jiff::Timestamp::now().strftime("%T%.3f").to_string()
}

fn narrate(step: &str) {
    println!("{} {step}", time_of_day());
}
