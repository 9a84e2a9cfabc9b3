//! Records what users see, in rounds of about a second. Rounds are the clock of a run: a slow machine stretches the
//! faults and the judge's patience alike.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex};
use std::thread;

use super::cluster::FaultCluster;
use super::containers::{ObservedWorkload, RunningContainer};
use super::impairment::DeclaredImpairment;
use super::requests::{self, ClusterService, ServiceRequest};
use super::time_of_day;

/// What one round has seen.
pub(crate) struct ObservedRound {
    pub(crate) time: String,
    pub(crate) containers: Vec<RunningContainer>,
    pub(crate) failed_requests: BTreeMap<ServiceRequest, anyhow::Error>,
    /// Describes each forbidden connection that has passed.
    pub(crate) intrusions: Vec<String>,
    pub(crate) impairments: Vec<DeclaredImpairment>,
}

/// What `why` has said of the way to the shop.
pub(crate) struct ObservedVerdict {
    pub(crate) service: ClusterService,
    pub(crate) text: String,
    /// The rounds during which it was asked.
    pub(crate) rounds: RangeInclusive<usize>,
}

#[derive(Default)]
pub(crate) struct ClusterObserver {
    observations: Mutex<Vec<ObservedRound>>,
    round_ended: Condvar,
}

impl ClusterObserver {
    pub(crate) fn run(&self, cluster: &FaultCluster, is_over: &AtomicBool) {
        while !is_over.load(Ordering::Relaxed) {
            let observation = observe(cluster);
            self.observations.lock().expect("lock is not poisoned").push(observation);
            self.round_ended.notify_all();
        }
    }

    /// Asks `why` in turns. It runs beside the rounds, because an outage of the masters holds it up.
    pub(crate) fn collect_verdicts(
        &self,
        cluster: &FaultCluster,
        is_over: &AtomicBool,
    ) -> Vec<ObservedVerdict> {
        let subjects = [(ClusterService::Web, "service/web"), (ClusterService::Ingress, "ingress/web")];
        let mut verdicts = Vec::new();
        for (service, object) in subjects.into_iter().cycle().take_while(|_| !is_over.load(Ordering::Relaxed))
        {
            let first_round = self.count_rounds();
            if let Ok(text) = cluster.try_operate(&format!("why -n shop {object}")) {
                verdicts.push(ObservedVerdict { service, text, rounds: first_round..=self.count_rounds() });
            }
            thread::park_timeout(requests::TIMEOUT);
        }
        verdicts
    }

    fn count_rounds(&self) -> usize {
        self.observations.lock().expect("lock is not poisoned").len()
    }

    pub(crate) fn wait_for_rounds(&self, rounds: usize) {
        let observations = self.observations.lock().expect("lock is not poisoned");
        let wanted = observations.len() + rounds;
        drop(self.round_ended.wait_while(observations, |observations| observations.len() < wanted));
    }

    pub(crate) fn into_observations(self) -> Vec<ObservedRound> {
        self.observations.into_inner().expect("lock is not poisoned")
    }
}

fn observe(cluster: &FaultCluster) -> ObservedRound {
    let time = time_of_day();
    let containers = RunningContainer::list();
    let mut failed_requests = BTreeMap::new();
    let mut intrusions = Vec::new();
    thread::scope(|scope| {
        let allowed: Vec<_> = ServiceRequest::all()
            .map(|request| scope.spawn(move || Some((request, request.send().err()?))))
            .collect();
        let mut forbidden = Vec::new();
        for stranger in containers.iter().filter(|container| container.workload == ObservedWorkload::Stranger)
        {
            for address in requests::database_addresses(&containers) {
                forbidden.push(scope.spawn(move || {
                    requests::call_database(stranger, address).ok()?;
                    Some(format!(
                        "{} on {} reaches the database at {address}",
                        stranger.pod_name, stranger.node
                    ))
                }));
            }
        }
        // Paces the rounds in which every request ends early.
        scope.spawn(|| thread::park_timeout(requests::TIMEOUT));
        failed_requests.extend(allowed.into_iter().filter_map(|thread| thread.join().expect("no panic")));
        intrusions.extend(forbidden.into_iter().filter_map(|thread| thread.join().expect("no panic")));
    });
    ObservedRound {
        time,
        containers,
        failed_requests,
        intrusions,
        impairments: cluster.impairments.observe(),
    }
}
