//! Which backups are kept.
//!
//! Periods are counted, and not measured against a clock. So nothing expires while no backups are made, and the
//! backups of deleted data go as those of other data arrive. A period is as recent as the last backup that was made in
//! it, so a wrong clock adds a period, and takes none away.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;
use serde::{Deserialize, Serialize};

use crate::listing::BackupCondition;

/// How many backups of each data are kept, as the newest ones and as the last of a day, a week and a month in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupRetention {
    /// While a claim has the data.
    pub last: u32,
    /// Days.
    pub daily: u32,
    /// Weeks.
    pub weekly: u32,
    /// Months.
    pub monthly: u32,
}

impl Default for BackupRetention {
    fn default() -> Self {
        Self { last: 3, daily: 7, weekly: 4, monthly: 6 }
    }
}

/// What the retention needs to know of a backup.
pub struct DatedBackup<S> {
    /// The same for all backups of one data.
    pub series: S,
    /// When it began.
    pub time: Timestamp,
    /// A better one goes before a newer one.
    pub condition: BackupCondition,
    /// A claim has the data.
    pub is_live: bool,
}

impl BackupRetention {
    /// The indexes of the backups that go. One from the future stays, and displaces none.
    pub fn find_expired<S: Eq + Hash>(self, oldest_first: &[DatedBackup<S>], now: Timestamp) -> Vec<usize> {
        let dated = oldest_first.iter().enumerate().rev().filter(|(_, backup)| backup.time <= now);
        let newest_first = Vec::from_iter(dated);
        let mut best_first = newest_first.clone();
        best_first.sort_by_key(|(_, backup)| backup.condition);

        let mut kept = HashSet::new();
        let mut counts = HashMap::<&S, u32>::new();
        for (index, backup) in &newest_first {
            if backup.is_live && backup.condition != BackupCondition::Damaged {
                let count = counts.entry(&backup.series).or_default();
                *count += 1;
                if *count <= self.last {
                    kept.insert(*index);
                }
            }
        }
        let mut served = HashSet::new();
        let best_of_live = best_first.iter().filter(|(_, it)| it.is_live && served.insert(&it.series));
        kept.extend(best_of_live.map(|(index, _)| index));

        // The newest day always counts, so that a claim which was just deleted keeps a backup.
        for (count, period) in
            [(self.daily.max(1), day as fn(Date) -> Period), (self.weekly, week), (self.monthly, month)]
        {
            let period_of = |backup: &DatedBackup<S>| period(Offset::UTC.to_datetime(backup.time).date());
            let mut seen = HashSet::new();
            let periods = newest_first.iter().map(|(_, it)| period_of(it)).filter(|it| seen.insert(*it));
            let recent = HashSet::<Period>::from_iter(periods.take(count as usize));
            let mut served = HashSet::new();
            for (index, backup) in &best_first {
                let period = period_of(backup);
                if recent.contains(&period) && served.insert((&backup.series, period)) {
                    kept.insert(*index);
                }
            }
        }
        newest_first.into_iter().map(|(index, _)| index).filter(|index| !kept.contains(index)).collect()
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

    /// Each word is `CLAIM:MONTH-DAYTHOUR`. A `!` marks an inconsistent backup, and a `?` a damaged one. The claim `gone`
    /// is deleted.
    fn kept(retention: BackupRetention, words: &str) -> String {
        let read = |word: &str| {
            let (series, time) = word.trim_end_matches(['!', '?']).split_once(':').expect("a colon");
            DatedBackup {
                series: series.to_owned(),
                time: format!("2026-{time}:00:00Z").parse().expect("a time"),
                condition: match word.chars().last() {
                    Some('!') => BackupCondition::Inconsistent,
                    Some('?') => BackupCondition::Damaged,
                    _ => BackupCondition::Sound,
                },
                is_live: series != "gone",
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
            ("a:01-01T03 a:03-01T03? a:03-02T03?", "a:01-01T03 a:03-02T03?"),
            ("a:03-01T03 a:12-01T03 a:12-02T03", "a:03-01T03 a:12-01T03 a:12-02T03"),
            ("a:03-01T03 a:03-02T03 a:01-01T03", "a:01-01T03"),
            ("gone:03-01T03 gone:03-02T03 b:03-02T04", "gone:03-02T03 b:03-02T04"),
            ("gone:03-02T03 b:03-03T03", "b:03-03T03"),
        ] {
            assert_eq!(kept(retention, all), expected);
        }
    }
}
