//! What this master has heard from each other one, and what follows from it.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::proto::v1::{DiskPosition, HealthExchange, HealthReport};

/// A master that has not reported for this long is silent.
const REPORT_LIFETIME: Duration = Duration::from_secs(3);

/// The last report of one master.
struct PeerReport {
    report: HealthReport,
    heard_at: Instant,
    /// The most that its disk is known to have held.
    highest: DiskPosition,
    /// Whether its state differed from this master's, when either of the two could last compare.
    differs: bool,
    /// The same, when this master could.
    found_difference: bool,
}

/// The last reports, by Raft id.
#[derive(Default)]
pub(super) struct PeerReports(BTreeMap<u64, PeerReport>);

impl PeerReports {
    /// `differs` is the comparison of the report's digest with this master's, if that was possible.
    pub(super) fn record(
        &mut self,
        id: u64,
        report: HealthReport,
        differs: Option<bool>,
        says_it_differs: bool,
        now: Instant,
    ) {
        let position = report.position.unwrap_or_default();
        let known = self.0.remove(&id);
        // A master that rebuilds knows what it has lost.
        let highest = match &known {
            Some(known) if !report.is_rebuilding => DiskPosition {
                term: position.term.max(known.highest.term),
                index: position.index.max(known.highest.index),
            },
            _ => position,
        };
        let found_earlier =
            known.is_some_and(|known| known.found_difference && known.report.process_id == report.process_id);
        let found_difference = differs.unwrap_or(found_earlier);
        let differs = differs.unwrap_or(found_earlier || says_it_differs);
        self.0.insert(id, PeerReport { report, heard_at: now, highest, differs, found_difference });
    }

    /// The part of a message to a master that says what is known about it.
    pub(super) fn knowledge_of(&self, id: u64) -> HealthExchange {
        let known = self.0.get(&id);
        let differing = known.filter(|known| known.found_difference);
        HealthExchange {
            receiver_position: known.map(|known| known.highest),
            differing_process_id: differing.map_or(0, |known| known.report.process_id),
            ..HealthExchange::default()
        }
    }

    /// The reports of the masters that are not silent.
    pub(super) fn current(&self, now: Instant) -> impl Iterator<Item = (u64, &HealthReport)> {
        self.0
            .iter()
            .filter(move |(_, known)| now - known.heard_at < REPORT_LIFETIME)
            .map(|(id, known)| (*id, &known.report))
    }

    /// The reports of the voters whose state differs from this master's.
    pub(super) fn differing<'a>(
        &'a self,
        voters: &'a [u64],
        now: Instant,
    ) -> impl Iterator<Item = &'a HealthReport> {
        self.current(now)
            .filter(|(id, _)| voters.contains(id) && self.0[id].differs)
            .map(|(_, report)| report)
    }

    /// Whether a majority differs from this master, and not from each other.
    pub(super) fn is_outvoted(&self, voters: &[u64], now: Instant) -> bool {
        let half = voters.len() / 2;
        let agreeing = self
            .differing(voters, now)
            .filter(|report| (1..=half).contains(&(report.differing_voters as usize)));
        agreeing.count() > half
    }

    /// Forgets masters that were removed, or that have never been members.
    pub(super) fn forget_silent(&mut self, is_member: impl Fn(u64) -> bool, now: Instant) {
        self.0.retain(|id, known| is_member(*id) || now - known.heard_at < REPORT_LIFETIME);
    }

    /// Forgets all reports, but not what the masters' disks have held.
    pub(super) fn expire(&mut self, now: Instant) {
        let long_ago = now.checked_sub(REPORT_LIFETIME).unwrap_or(now);
        self.0.values_mut().for_each(|known| known.heard_at = long_ago);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_majority_that_agrees_outvotes_a_master() {
        let is_outvoted = |differing_voters: &[u32]| {
            let mut reports = PeerReports::default();
            let now = Instant::now();
            for (id, differing_voters) in (2..).zip(differing_voters.iter().copied()) {
                reports.record(
                    id,
                    HealthReport { differing_voters, ..HealthReport::default() },
                    Some(true),
                    false,
                    now,
                );
            }
            reports.is_outvoted(&[1, 2, 3], now)
        };
        assert!(is_outvoted(&[1, 1]));
        assert!(!is_outvoted(&[1]), "either of the two may be wrong");
        assert!(!is_outvoted(&[2, 2]), "all three differ");
    }

    #[test]
    fn restart_ends_a_difference_and_rebuilding_lowers_the_position() {
        let mut reports = PeerReports::default();
        let now = Instant::now();
        let mut hear = |process_id, index, is_rebuilding, differs| {
            let position = Some(DiskPosition { term: 1, index });
            reports.record(
                2,
                HealthReport { process_id, position, is_rebuilding, ..HealthReport::default() },
                differs,
                false,
                now,
            );
            let known = reports.knowledge_of(2);
            (known.differing_process_id, known.receiver_position.expect("known").index)
        };
        assert_eq!(hear(7, 90, false, Some(true)), (7, 90));
        assert_eq!(hear(7, 95, false, None), (7, 95));
        assert_eq!(hear(8, 10, false, None), (0, 95));
        assert_eq!(hear(8, 10, true, None), (0, 10));
    }
}
