//! When a backup or a pruning is due, and when it is late.

use jiff::{SignedDuration, Timestamp};
use xebec_kinds::batch::CronSchedule;
use xebec_volume_records::volume_backup::BackupStatus;

use crate::listing::is_in_future;

/// A backup is overdue after one period of the schedule, within these bounds.
const MIN_DELAY: SignedDuration = SignedDuration::from_hours(1);
const MAX_DELAY: SignedDuration = SignedDuration::from_hours(6);
/// Time for a new claim to get its first data.
const FIRST_BACKUP_DELAY: SignedDuration = SignedDuration::from_mins(30);
/// Less than a day, so that a pruning follows each daily backup.
const PRUNE_INTERVAL: SignedDuration = SignedDuration::from_hours(23);

/// The schedule of a cluster that writes to its target.
pub struct BackupSchedule {
    /// The runs.
    pub cron: CronSchedule,
    /// Since when the cluster has backed up to this repository without a break.
    pub since: Timestamp,
}

/// When a job is to be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DueTime {
    /// When it begins.
    pub due_at: Timestamp,
    /// When it should have ended long ago.
    pub overdue_at: Timestamp,
}

impl BackupSchedule {
    /// When a backup is due whose last one was at `last`. `None` if none ever is.
    #[must_use]
    pub fn due_time(&self, last: Option<Timestamp>, now: Timestamp) -> Option<DueTime> {
        self.with_delay(self.next_time(last, now, |last| self.cron.next_run(last, last))?)
    }

    /// When the backup of a claim is due. A new claim does not wait for the schedule, nor one that has lost its backup.
    #[must_use]
    pub fn claim_due_time(
        &self,
        status: &BackupStatus,
        created_at: Timestamp,
        now: Timestamp,
    ) -> Option<DueTime> {
        match &status.last {
            Some(_) if status.is_lost => self.due_time(None, now),
            Some(last) => self.due_time(Some(last.time), now),
            None => {
                let scheduled = self.due_time(Some(created_at), now)?;
                self.with_delay(
                    scheduled
                        .due_at
                        .min(created_at.checked_add(FIRST_BACKUP_DELAY).ok()?.max(self.start(now))),
                )
            }
        }
    }

    /// When the next check and pruning is due.
    #[must_use]
    pub fn prune_time(&self, last: Option<Timestamp>, now: Timestamp) -> Option<DueTime> {
        let due_at = self.next_time(last, now, |last| last.checked_add(PRUNE_INTERVAL).ok())?;
        Some(DueTime { due_at, overdue_at: due_at.checked_add(PRUNE_INTERVAL).ok()? })
    }

    /// Whether a job of this time counts. It does not if it was for another repository, or by a clock that was far ahead.
    #[must_use]
    pub fn covers(&self, time: Timestamp, now: Timestamp) -> bool {
        !is_in_future(time, now) && time >= self.start(now)
    }

    /// The time between the next two runs.
    #[must_use]
    pub fn period(&self, now: Timestamp) -> Option<SignedDuration> {
        let next = self.cron.next_run(now, now)?;
        Some(self.cron.next_run(next, next)?.duration_since(next))
    }

    fn start(&self, now: Timestamp) -> Timestamp {
        if is_in_future(self.since, now) { Timestamp::UNIX_EPOCH } else { self.since }
    }

    fn next_time(
        &self,
        last: Option<Timestamp>,
        now: Timestamp,
        after: impl Fn(Timestamp) -> Option<Timestamp>,
    ) -> Option<Timestamp> {
        last.filter(|last| self.covers(*last, now)).map_or(Some(self.start(now)), after)
    }

    fn with_delay(&self, due_at: Timestamp) -> Option<DueTime> {
        let period = self.cron.next_run(due_at, due_at).map_or(MAX_DELAY, |next| next.duration_since(due_at));
        Some(DueTime { due_at, overdue_at: due_at.checked_add(period.clamp(MIN_DELAY, MAX_DELAY)).ok()? })
    }
}

/// A claim's status as it follows from the time. `schedule` is `None` while the cluster writes no backups.
#[must_use]
pub fn update_status(
    status: &BackupStatus,
    schedule: Option<&BackupSchedule>,
    due: Option<DueTime>,
    now: Timestamp,
) -> BackupStatus {
    let is_covered = |time| schedule.is_some_and(|schedule| schedule.covers(time, now));
    let is_suspended = status.last.as_ref().is_some_and(|last| !is_covered(last.time));
    BackupStatus { is_overdue: due.is_some_and(|due| now >= due.overdue_at), is_suspended, ..status.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time(text: &str) -> Timestamp {
        format!("2026-03-{text}:00Z").parse().expect("a time")
    }

    fn schedule(text: &str) -> BackupSchedule {
        BackupSchedule { cron: CronSchedule::parse(text).expect("a schedule"), since: time("02T12:00") }
    }

    #[test]
    fn a_backup_is_due_at_the_next_run_or_at_once_for_a_new_repository() {
        let due = |text: &str, last: Option<&str>| {
            schedule(text).due_time(last.map(time), time("09T00:00")).map(|it| [it.due_at, it.overdue_at])
        };
        assert_eq!(due("0 3 * * *", None), Some(["02T12:00", "02T18:00"].map(time)));
        assert_eq!(due("0 3 * * *", Some("01T03:00")), Some(["02T12:00", "02T18:00"].map(time)));
        assert_eq!(due("0 3 * * *", Some("03T03:00")), Some(["04T03:00", "04T09:00"].map(time)));
        assert_eq!(due("0 3 * * *", Some("30T03:00")), Some(["02T12:00", "02T18:00"].map(time)));
        assert_eq!(due("@every 5m", Some("03T03:00")), Some(["03T03:05", "03T04:05"].map(time)));
    }

    #[test]
    fn a_new_claim_gets_its_first_backup_within_the_hour() {
        let due_at = |created_at: &str| {
            let due = schedule("0 3 * * *").claim_due_time(
                &BackupStatus::default(),
                time(created_at),
                time("09T00:00"),
            );
            due.expect("it is scheduled").due_at
        };
        assert_eq!(
            ["01T00:00", "05T12:00", "06T02:50"].map(due_at),
            ["02T12:00", "05T12:30", "06T03:00"].map(time)
        );
    }
}
