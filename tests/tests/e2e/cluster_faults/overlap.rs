//! Runs the two events of a schedule so that they overlap. An event begins, calls [`EventRun::hold`], and ends.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use anyhow::{Context as _, Result};

use super::backup_target::BackupTarget;
use super::cluster::FaultCluster;
use super::containers::{ObservedWorkload, RunningContainer};
use super::host::{HostName, NODES};
use super::impairment::{ActiveImpairment, DeclaredImpairment};
use super::observer::ClusterObserver;
use super::schedule::{ClusterEvent, FaultSchedule, HostRole, ScheduledEvent};
use super::{faults, narrate, procedures, volume_work};

/// How long an event waits for the other to get through its beginning, which it may itself prevent.
const MAX_WAIT_ROUNDS: usize = 20;

/// What both events share.
pub(crate) struct EventPair<'a> {
    pub(crate) schedule: &'a FaultSchedule,
    pub(crate) observer: &'a ClusterObserver,
    /// Held while the operator replaces masters, which nobody does twice at a time.
    pub(crate) replacing_masters: Mutex<()>,
    /// The containers and the store's revision before the events.
    pub(crate) containers: Vec<RunningContainer>,
    pub(crate) revision: String,
    target: Option<&'a BackupTarget>,
    leader: HostName,
    database_node: HostName,
    begun_events: AtomicUsize,
}

pub(crate) struct EventRun<'a> {
    pub(crate) cluster: &'a FaultCluster,
    pub(crate) pair: &'a EventPair<'a>,
    scheduled: &'a ScheduledEvent,
}

pub(crate) fn run_events(
    cluster: &FaultCluster,
    observer: &ClusterObserver,
    schedule: &FaultSchedule,
    target: Option<&BackupTarget>,
) -> Result<()> {
    let containers = RunningContainer::list();
    let database = containers.iter().find(|container| container.workload == ObservedWorkload::Database);
    let pair = &EventPair {
        schedule,
        observer,
        replacing_masters: Mutex::default(),
        revision: cluster
            .operate("create configmap before-the-events -o jsonpath={.metadata.resourceVersion}")?,
        target,
        leader: cluster.leader()?,
        database_node: database.context("the database does not run")?.node,
        containers,
        begun_events: AtomicUsize::new(0),
    };
    let first = EventRun { cluster, pair, scheduled: &schedule.first };
    let second = EventRun { cluster, pair, scheduled: &schedule.second };
    thread::scope(|scope| {
        let first_thread = scope.spawn(|| first.run());
        pair.wait_until_begun(1);
        observer.wait_for_rounds(schedule.delay);
        let second_outcome = second.run();
        first_thread.join().expect("no panic").and(second_outcome)
    })?;
    first.repeat_repair().and(second.repeat_repair())
}

impl EventPair<'_> {
    fn wait_until_begun(&self, events: usize) {
        for _ in 0..MAX_WAIT_ROUNDS {
            if self.begun_events.load(Ordering::Relaxed) >= events {
                return;
            }
            self.observer.wait_for_rounds(1);
        }
    }
}

impl EventRun<'_> {
    fn run(&self) -> Result<()> {
        let target = || self.pair.target.expect("a schedule with this event has backups");
        let outcome = match self.scheduled.event {
            ClusterEvent::CutLinks(ref links) => faults::cut_links(self, links),
            ClusterEvent::Kill(victim) => faults::kill(self, victim),
            ClusterEvent::Freeze(victim) => faults::freeze(self, victim),
            ClusterEvent::PowerLoss(role) => faults::cut_power(self, self.host_of(role)),
            ClusterEvent::FullDisks(ref roles) => faults::fill_disks(self, roles),
            ClusterEvent::FullStore => faults::fill_store(self),
            ClusterEvent::Upgrade => procedures::upgrade(self),
            ClusterEvent::Rotation => procedures::rotate_keys(self),
            ClusterEvent::Restore { deletes_claim } => procedures::back_up_and_restore(self, deletes_claim),
            ClusterEvent::Recover { survivor, old_masters_return } => {
                procedures::lose_majority_and_recover(self, self.host_of(survivor), old_masters_return)
            }
            ClusterEvent::Undo => procedures::break_and_undo(self),
            ClusterEvent::BrokenTarget(fault) => target().impair(self, fault),
            ClusterEvent::Prunings => volume_work::keep_pruning(self),
            ClusterEvent::VolumeRestores => volume_work::keep_restoring(self, target()),
            ClusterEvent::VolumeMoves => volume_work::keep_moving(self),
        };
        outcome.with_context(|| format!("{:?}", self.scheduled.event))
    }

    /// A restore may have brought back what this event had already repaired.
    fn repeat_repair(&self) -> Result<()> {
        match self.scheduled.event {
            ClusterEvent::FullStore => faults::empty_store(self.cluster),
            ClusterEvent::Undo => procedures::undo(self),
            _ => Ok(()),
        }
    }

    /// Returns when it is time for the event to end.
    pub(crate) fn hold(&self) {
        self.pair.begun_events.fetch_add(1, Ordering::Relaxed);
        self.pair.wait_until_begun(2);
        self.pair.observer.wait_for_rounds(self.scheduled.rounds);
    }

    /// Like [`Self::hold`], and takes a step again and again meanwhile, whether it fails or not.
    pub(crate) fn hold_and_repeat(&self, mut step: impl FnMut() -> Result<()>) {
        thread::scope(|scope| {
            let holding = scope.spawn(|| self.hold());
            while !holding.is_finished() {
                let outcome = step().map_or_else(|error| format!("{error:#}"), |()| "done".to_owned());
                narrate(&format!("a step of {:?}: {outcome}", self.scheduled.event));
                self.pair.observer.wait_for_rounds(1);
            }
        });
    }

    pub(crate) fn declare(&self, impairment: DeclaredImpairment) -> ActiveImpairment {
        self.cluster.impairments.declare(impairment)
    }

    pub(crate) fn host_of(&self, role: HostRole) -> HostName {
        let EventPair { leader, database_node, .. } = *self.pair;
        let host = match role {
            HostRole::Leader => Some(leader),
            HostRole::Follower(index) => leader.other_masters().nth(index),
            HostRole::DatabaseNode => Some(database_node),
            HostRole::OtherNode(index) => NODES.into_iter().filter(|node| *node != database_node).nth(index),
        };
        host.expect("there are two followers and two other nodes")
    }
}
