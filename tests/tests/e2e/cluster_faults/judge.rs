//! Finds the broken promises in what was observed. It does no I/O.

use jiff::Timestamp;

use super::backup_target::SavedRows;
use super::containers::{ObservedWorkload, RunningContainer};
use super::host::{HostName, MASTERS, NODES};
use super::impairment::DeclaredImpairment;
use super::observer::{ObservedRound, ObservedVerdict};
use super::requests::{ClusterService, ServiceRequest};

/// For how many rounds in a row a Service may fail although it has a reachable pod.
const MAX_OUTAGE_ROUNDS: usize = 15;
/// Within how many rounds a system pod that has ended needs a successor.
const SUCCESSION_ROUNDS: usize = 6;
/// For how many rounds a node may go on removing pods after it has returned.
const AFTERMATH_ROUNDS: usize = 30;
/// After how many failed rounds in a row `why` must know of the failure.
const NOTICE_ROUNDS: usize = 5;

/// A line of the witness: what the database has found or confirmed, or what the operator restores.
struct WitnessedRows<'a> {
    verb: &'a str,
    rows: usize,
    time: Timestamp,
}

fn read_witness(witness: &str) -> impl Iterator<Item = WitnessedRows<'_>> {
    witness.lines().map(|line| {
        let [verb, rows, time] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{line:?} has three words")
        };
        let microseconds = time.replace('.', "").parse().expect("the third word is a number");
        WitnessedRows {
            verb,
            rows: rows.parse().expect("the second word is a number"),
            time: Timestamp::from_microsecond(microseconds).expect("it is a time"),
        }
    })
}

/// Only a restore changes what the database finds at a start. So it loses no confirmed row, gets no replaced one back,
/// and never starts on an empty folder again.
pub(crate) fn judge_rows(witness: &str) -> Option<String> {
    let mut known = 0;
    // Each order excuses one change.
    let mut restores = Vec::new();
    for WitnessedRows { verb, rows, time } in read_witness(witness) {
        let restore = restores.iter().position(|restored| *restored == rows);
        match (verb, restore) {
            ("restoring", _) => restores.push(rows),
            ("abandoned", Some(index)) => {
                restores.swap_remove(index);
            }
            ("found", Some(index)) => known = restores.swap_remove(index),
            // The last row may have been written, and not confirmed.
            ("found", None) if (known..=known + 1).contains(&rows) => known = rows,
            ("confirmed", _) if rows > known => known = rows,
            _ => return Some(format!("the database had {known} rows, and then \"{verb} {rows}\" at {time}")),
        }
    }
    None
}

/// A backup has whole rows, and all that were confirmed before it began.
pub(crate) fn judge_backup(witness: &str, backup: &SavedRows) -> Option<String> {
    let SavedRows { id, time, file } = backup;
    let saved = file.lines().count();
    if *file != (1..=saved).map(|row| format!("{row:7}\n")).collect::<String>() {
        return Some(format!("backup {id} has the rows {file:?}"));
    }
    let reports = read_witness(witness).filter(|line| ["found", "confirmed"].contains(&line.verb));
    let (before, after): (Vec<_>, Vec<_>) = reports.partition(|line| line.time < *time);
    // After a restore, the database reports its rows only when it has started.
    let confirmed = before.last()?.rows.min(after.first().map_or(usize::MAX, |line| line.rows));
    (saved < confirmed).then(|| format!("backup {id} of {time} has {saved} of {confirmed} confirmed rows"))
}

pub(crate) fn judge_observations(rounds: &[ObservedRound]) -> Vec<String> {
    let mut violations = find_lost_pods(rounds);
    violations.extend(find_lost_system_pod(rounds));
    violations.extend(rounds.iter().find_map(find_twins));
    violations.extend(
        rounds.iter().find_map(|round| Some(format!("{} {}", round.time, round.intrusions.first()?))),
    );
    violations.extend(ServiceRequest::all().filter_map(|request| find_outage(rounds, request)));
    violations
}

/// `why` calls nothing healthy that keeps failing, unless it says that it lacks the counts of a node.
pub(crate) fn judge_verdicts(rounds: &[ObservedRound], verdicts: &[ObservedVerdict]) -> Option<String> {
    let mut all_clears =
        verdicts.iter().filter(|it| it.text.contains(" is healthy") && !it.text.contains("is not known"));
    all_clears.find_map(|verdict| {
        let span = rounds.get(verdict.rounds.start().checked_sub(NOTICE_ROUNDS)?..=*verdict.rounds.end())?;
        let mut requests = ServiceRequest::all().filter(|request| request.service == verdict.service);
        let failing = requests.find(|it| span.iter().all(|round| round.failed_requests.contains_key(it)))?;
        Some(format!("{} {failing:?} keeps failing, and why says: {}", span.last()?.time, verdict.text))
    })
}

/// No two pods of one name run.
fn find_twins(round: &ObservedRound) -> Option<String> {
    round.shop_containers().find_map(|first| {
        let second = round
            .shop_containers()
            .find(|other| other.pod_name == first.pod_name && other.pid != first.pid)?;
        Some(format!("{} {} runs on {} and on {}", round.time, first.pod_name, first.node, second.node))
    })
}

/// A node that reaches a working majority loses no pod.
fn find_lost_pods(rounds: &[ObservedRound]) -> Vec<String> {
    let mut violations = Vec::new();
    for index in 1..rounds.len() {
        let recent = &rounds[index.saturating_sub(AFTERMATH_ROUNDS)..=index];
        let later = &rounds[index..];
        for container in rounds[index - 1].shop_containers() {
            if later.iter().any(|round| round.runs(container)) {
                continue;
            }
            let is_restarted =
                later.iter().flat_map(|round| &round.containers).any(|next| next.shim == container.shim);
            // A full disk excuses an eviction, but no failed probe.
            let is_evicted = !is_restarted
                && recent.iter().any(|round| round.has(DeclaredImpairment::FullDisk(container.node)));
            if !is_evicted && !recent.iter().any(|round| round.endangers(container)) {
                let fate = if is_restarted { "restarts" } else { "loses" };
                violations
                    .push(format!("{} {} {fate} {}", rounds[index].time, container.node, container.pod_name));
            }
        }
    }
    violations
}

/// A system pod may end, but its node then gets another one.
fn find_lost_system_pod(rounds: &[ObservedRound]) -> Option<String> {
    rounds.windows(1 + SUCCESSION_ROUNDS).enumerate().find_map(|(index, window)| {
        let recent = &rounds[index.saturating_sub(AFTERMATH_ROUNDS)..index + window.len()];
        let lost = window[0].containers.iter().find(|container| {
            let mut later = window[1..].iter().flat_map(|round| &round.containers);
            !container.workload.belongs_to_shop()
                && !later.any(|next| next.workload == container.workload && next.node == container.node)
                && !recent.iter().any(|round| round.endangers(container))
        })?;
        Some(format!("{} {} loses its {:?} pod, and gets no other", window[1].time, lost.node, lost.workload))
    })
}

/// A Service with a reachable ready pod answers.
fn find_outage(rounds: &[ObservedRound], request: ServiceRequest) -> Option<String> {
    let mut failed_rounds = 0;
    // The pods that no event has touched. A node that is cut off may know no newer ones.
    let mut untouched: Vec<&RunningContainer> = rounds.first()?.containers.iter().collect();
    for round in rounds {
        untouched.retain(|container| {
            // A system pod that Xebec itself has ended needs a successor.
            let is_evicted = container.workload.belongs_to_shop() && !round.runs(container);
            !is_evicted && !round.endangers(container)
        });
        match round.failed_requests.get(&request) {
            Some(error) if round.could_serve(request, &untouched) => {
                failed_rounds += 1;
                if failed_rounds > MAX_OUTAGE_ROUNDS {
                    let ServiceRequest { service, node } = request;
                    return Some(format!(
                        "{} {service:?} has failed {failed_rounds} times on {node}: {error}",
                        round.time
                    ));
                }
            }
            _ => failed_rounds = 0,
        }
    }
    None
}

impl ObservedRound {
    fn shop_containers(&self) -> impl Iterator<Item = &RunningContainer> {
        self.containers.iter().filter(|container| container.workload.belongs_to_shop())
    }

    fn runs(&self, container: &RunningContainer) -> bool {
        self.containers.iter().any(|running| running.pid == container.pid)
    }

    fn has(&self, impairment: DeclaredImpairment) -> bool {
        self.impairments.contains(&impairment)
    }

    /// Whether the host's master or agent works.
    fn is_up(&self, host: HostName) -> bool {
        !self.has(DeclaredImpairment::Stopped(host))
            && !self.has(DeclaredImpairment::Frozen(host))
            && !self.has(DeclaredImpairment::PoweredOff(host))
    }

    fn are_linked(&self, one: HostName, other: HostName) -> bool {
        !self.has(DeclaredImpairment::CutLink { from: one, to: other })
            && !self.has(DeclaredImpairment::CutLink { from: other, to: one })
    }

    /// Whether the node's agent reaches two masters that work together.
    fn reaches_majority(&self, node: HostName) -> bool {
        let reaches = |master| self.is_up(master) && self.are_linked(node, master);
        let has_partner = |master: HostName| {
            master.other_masters().any(|other| reaches(other) && self.are_linked(master, other))
        };
        self.is_up(node) && MASTERS.into_iter().any(|master| reaches(master) && has_partner(master))
    }

    /// Whether the masters may give the node up. An outage of their own is no reason for that.
    fn is_lost(&self, node: HostName) -> bool {
        let is_intact = self.is_up(node) && MASTERS.into_iter().all(|master| self.are_linked(node, master));
        !is_intact && !self.reaches_majority(node)
    }

    /// Whether an impairment is a reason for the container to end.
    fn endangers(&self, container: &RunningContainer) -> bool {
        let hits_container = |impairment: &DeclaredImpairment| match impairment {
            DeclaredImpairment::KilledPod { workload, node }
            | DeclaredImpairment::FrozenPod { workload, node } => {
                *workload == container.workload && *node == container.node
            }
            DeclaredImpairment::Deleted(workload) => *workload == container.workload,
            DeclaredImpairment::RolledBack { known_containers } => !known_containers.contains(&container.pid),
            _ => false,
        };
        self.is_lost(container.node) || self.impairments.iter().any(hits_container)
    }

    /// Whether the request has a way to one of these pods.
    fn could_serve(&self, request: ServiceRequest, pods: &[&RunningContainer]) -> bool {
        let node = request.node;
        let workload = ObservedWorkload::Proxy;
        let runs_proxy = self.containers.iter().any(|pod| pod.workload == workload && pod.node == node);
        let has_proxy = !self.has(DeclaredImpairment::FrozenPod { workload, node })
            && (runs_proxy || self.reaches_majority(node));
        let hosts = |node, workload| pods.iter().any(|pod| pod.workload == workload && pod.node == node);
        let reaches =
            |from, workload| NODES.into_iter().any(|to| hosts(to, workload) && self.are_linked(from, to));
        has_proxy
            && match request.service {
                ClusterService::Web => reaches(node, ObservedWorkload::Web),
                ClusterService::Dns => reaches(node, ObservedWorkload::Dns),
                ClusterService::Ingress => NODES.into_iter().any(|via| {
                    hosts(via, ObservedWorkload::Ingress)
                        && self.are_linked(node, via)
                        && reaches(via, ObservedWorkload::Web)
                }),
            }
    }
}
