//! A folder of backups: its newest one, and which ones `--keep` removes.

use std::num::NonZeroUsize;

use anyhow::{Context as _, Result};
use jiff::{SignedDuration, Timestamp};
use xebec_cluster_backup::BackupLocation;
use xebec_cluster_backup::file_names::{file_name, list_times};
use xebec_cluster_backup::s3::BucketNotice;

use crate::output::{self, Output};

/// A host whose hardware clock keeps local time is off by less.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_hours(24);

/// Keeps `keep` backups: the one of the time `newest` and those just before it. Removes the older ones.
pub(super) async fn prune(
    folder: &BackupLocation,
    newest: Timestamp,
    keep: NonZeroUsize,
    out: &mut Output,
) -> Result<()> {
    let times = list_times(folder).await.with_context(|| format!("--keep: {folder}"))?;
    let expired = find_expired(&times, newest, keep);
    for time in expired {
        let file = folder.join(&file_name(*time));
        file.remove().await.with_context(|| format!("--keep: cannot remove {file}"))?;
        out.line(format!("removed {file}"))?;
    }
    if !expired.is_empty() && folder.notices().await.contains(&BucketNotice::KeptVersions) {
        output::warning(&BucketNotice::KeptVersions.to_string());
    }
    Ok(())
}

pub(super) async fn newest(folder: &BackupLocation) -> Result<BackupLocation> {
    let times = list_times(folder).await?;
    let (time, passed_over) = choose_newest(&times, Timestamp::now())
        .context("the folder has no backup that is named by its time: name one backup file")?;
    if let Some(latest) = passed_over {
        output::warning(&format!(
            "{} is dated in the future, and is passed over: if this host's clock is behind, set it or name that file",
            file_name(latest)
        ));
    }
    Ok(folder.join(&file_name(time)))
}

/// Also returns the latest time that is in the future. If all are, the clock of this host is the wrong one.
fn choose_newest(times: &[Timestamp], now: Timestamp) -> Option<(Timestamp, Option<Timestamp>)> {
    let latest = *times.last()?;
    let newest =
        times.iter().rfind(|time| time.duration_since(now) < MAX_CLOCK_SKEW).map_or(latest, |time| *time);
    Some((newest, (newest != latest).then_some(latest)))
}

/// Backups that are named later than `newest` are ignored. They come from a clock that ran ahead, and must not
/// displace the current ones.
fn find_expired(times: &[Timestamp], newest: Timestamp, keep: NonZeroUsize) -> &[Timestamp] {
    let older = times.partition_point(|time| time.as_second() < newest.as_second());
    &times[..older.saturating_sub(keep.get() - 1)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_from_a_clock_that_was_ahead_is_not_the_newest() {
        let day = |number: i64| Timestamp::constant(number * 86400, 0);
        let times = [1, 2, 367].map(day);
        assert_eq!(choose_newest(&times, day(3)), Some((day(2), Some(day(367)))));
        assert_eq!(choose_newest(&times, day(367)), Some((day(367), None)));
        assert_eq!(choose_newest(&times, day(-5)), Some((day(367), None)));
    }

    #[test]
    fn the_oldest_backups_expire_and_those_of_the_future_do_not_count() {
        let times = [1, 2, 3, 4, 9].map(|second| Timestamp::constant(second, 0));
        let newest = Timestamp::constant(4, 500);
        for (keep, expired) in [(1, 3), (3, 1), (4, 0), (100, 0)] {
            assert_eq!(
                find_expired(&times, newest, NonZeroUsize::new(keep).expect("positive")),
                &times[..expired]
            );
        }
    }
}
