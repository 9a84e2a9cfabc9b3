//! Which backups are kept. Pure.
//!
//! Periods are counted, and not measured against a clock. So nothing expires while no backups are made, and the
//! backups of a deleted claim go as those of others arrive.

use std::collections::{BTreeSet, HashMap, HashSet};

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;
use serde::{Deserialize, Serialize};

/// How many backups of each claim are kept, as the newest ones and as the last of a day, a week and a month in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BackupRetention {
    pub(crate) last: u32,
    pub(crate) daily: u32,
    pub(crate) weekly: u32,
    pub(crate) monthly: u32,
}

impl Default for BackupRetention {
    fn default() -> Self {
        Self { last: 3, daily: 7, weekly: 4, monthly: 6 }
    }
}

pub(crate) struct DatedBackup {
    /// The same for all backups of a claim.
    pub(crate) series: String,
    pub(crate) time: Timestamp,
    pub(crate) is_consistent: bool,
    pub(crate) has_claim: bool,
}

impl BackupRetention {
    /// The indexes of the backups that go. One from the future stays, and displaces none.
    pub(crate) fn find_expired(self, backups: &[DatedBackup], now: Timestamp) -> Vec<usize> {
        let mut newest_first = Vec::from_iter((0..backups.len()).filter(|index| backups[*index].time <= now));
        newest_first.sort_by_key(|index| std::cmp::Reverse(backups[*index].time));
        let mut kept = HashSet::new();
        let mut counts = HashMap::<&str, u32>::new();
        for &index in newest_first.iter().filter(|index| backups[**index].has_claim) {
            let count = counts.entry(&backups[index].series).or_default();
            *count += 1;
            if *count <= self.last {
                kept.insert(index);
            }
        }
        // In each period, a consistent backup goes before a newer one that is not.
        let mut best_first = newest_first.clone();
        best_first.sort_by_key(|index| !backups[*index].is_consistent);
        let mut served = HashSet::new();
        kept.extend(
            best_first.iter().filter(|it| backups[**it].has_claim && served.insert(&backups[**it].series)),
        );
        // The newest day always counts, so that a claim which was just deleted keeps a backup.
        for (count, period) in
            [(self.daily.max(1), day as fn(Date) -> Period), (self.weekly, week), (self.monthly, month)]
        {
            let period_of = |index: usize| period(Offset::UTC.to_datetime(backups[index].time).date());
            let all = BTreeSet::from_iter(newest_first.iter().map(|index| period_of(*index)));
            let recent = HashSet::<Period>::from_iter(all.into_iter().rev().take(count as usize));
            let mut served = HashSet::new();
            let in_recent = best_first.iter().filter(|index| recent.contains(&period_of(**index)));
            kept.extend(
                in_recent.filter(|index| served.insert((&backups[**index].series, period_of(**index)))),
            );
        }
        newest_first.retain(|index| !kept.contains(index));
        newest_first
    }
}

/// A year, and a number within it.
type Period = (i16, i16);

fn day(date: Date) -> Period {
    (date.year(), date.day_of_year())
}

fn week(date: Date) -> Period {
    let week = date.iso_week_date();
    (week.year(), week.week().into())
}

fn month(date: Date) -> Period {
    (date.year(), date.month().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is `CLAIM:MONTH-DAYTHOUR`. A `!` marks an inconsistent backup, and the claim `gone` is deleted.
    fn kept(retention: BackupRetention, words: &str) -> String {
        let read = |word: &str| {
            let (series, time) = word.trim_end_matches('!').split_once(':').expect("a colon");
            DatedBackup {
                series: series.to_owned(),
                time: format!("2026-{time}:00:00Z").parse().expect("a time"),
                is_consistent: !word.ends_with('!'),
                has_claim: series != "gone",
            }
        };
        let backups = Vec::from_iter(words.split(' ').map(read));
        let expired = retention.find_expired(&backups, "2026-10-01T00:00:00Z".parse().expect("a time"));
        let kept = words.split(' ').enumerate().filter(|(index, _)| !expired.contains(index));
        Vec::from_iter(kept.map(|(_, word)| word)).join(" ")
    }

    #[test]
    fn the_last_backup_of_each_recent_period_is_kept() {
        let retention = BackupRetention { last: 1, daily: 2, weekly: 2, monthly: 2 };
        let all = "a:01-30T03 a:02-26T03 a:02-27T03 a:03-07T03 a:03-08T03 a:03-09T03 a:03-10T03 a:03-11T03 a:03-11T09";
        assert_eq!(kept(retention, all), "a:02-27T03 a:03-08T03 a:03-10T03 a:03-11T09");
    }

    #[test]
    fn neither_failures_nor_a_wrong_clock_cost_a_claim_its_good_backup() {
        let retention = BackupRetention { last: 1, daily: 1, weekly: 0, monthly: 0 };
        for (all, expected) in [
            ("a:01-01T03 b:03-01T03 b:03-02T03", "a:01-01T03 b:03-02T03"),
            ("a:01-01T03 a:03-01T03! a:03-02T03!", "a:01-01T03 a:03-02T03!"),
            ("a:03-01T03 a:12-01T03 a:12-02T03", "a:03-01T03 a:12-01T03 a:12-02T03"),
            ("gone:03-01T03 gone:03-02T03 b:03-02T04", "gone:03-02T03 b:03-02T04"),
            ("gone:03-02T03 b:03-03T03", "b:03-03T03"),
        ] {
            assert_eq!(kept(retention, all), expected);
        }
    }
}
