//! A folder of backups: its newest one, and which ones `--keep` removes.

use std::num::NonZeroUsize;

use anyhow::{Context as _, Result};
use jiff::Timestamp;
use xebec_cluster_backup::BackupLocation;
use xebec_cluster_backup::file_names::{file_name, list_times};
use xebec_cluster_backup::s3::BucketNotice;

use crate::output::{self, Output};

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
    let time = list_times(folder).await?.pop();
    let time = time.context("the folder has no backup that is named by its time: name one backup file")?;
    Ok(folder.join(&file_name(time)))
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
