//! A folder of backups: their names, and which ones `--keep` removes.

use std::num::NonZeroUsize;

use anyhow::{Context as _, Result};
use jiff::Timestamp;
use jiff::civil::DateTime;

use super::location::BackupLocation;
use crate::output::Output;

/// In UTC, so that names sort by age. Without colons, which scp takes for a host.
const NAME_FORMAT: &str = "xebec-%Y-%m-%dT%H%M%SZ.backup";
const NAME_START: &str = "xebec-";

/// The name of a backup that is taken at this time.
pub(super) fn file_name(time: Timestamp) -> String {
    time.strftime(NAME_FORMAT).to_string()
}

/// Keeps `keep` backups: the one named `newest` and those just before it. Removes the older ones.
pub(super) async fn prune(
    folder: &BackupLocation,
    newest: &str,
    keep: NonZeroUsize,
    out: &mut Output,
) -> Result<()> {
    let names = folder.list(NAME_START).await.with_context(|| format!("--keep: {folder}"))?;
    for name in expired_names(names.into_iter(), newest, keep) {
        let file = folder.join(&name);
        file.remove().await.with_context(|| format!("--keep: cannot remove {file}"))?;
        out.line(format!("removed {file}"))?;
    }
    Ok(())
}

pub(super) async fn newest(folder: &BackupLocation) -> Result<BackupLocation> {
    let name = folder.list(NAME_START).await?.into_iter().filter(|name| is_backup_name(name)).max();
    Ok(folder
        .join(&name.context("the folder has no backup that is named by its time: name one backup file")?))
}

/// Backups that are named later than `newest` are ignored. They come from a clock that ran ahead, and must not
/// displace the current ones.
fn expired_names(names: impl Iterator<Item = String>, newest: &str, keep: NonZeroUsize) -> Vec<String> {
    let mut older: Vec<String> = names.filter(|name| is_backup_name(name) && **name < *newest).collect();
    older.sort_unstable();
    older.truncate(older.len().saturating_sub(keep.get() - 1));
    older
}

fn is_backup_name(name: &str) -> bool {
    DateTime::strptime(NAME_FORMAT, name).is_ok_and(|time| time.strftime(NAME_FORMAT).to_string() == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_older_backups_of_this_naming_expire() {
        let day = |day: u8| file_name(format!("2026-03-0{day}T04:05:06Z").parse().expect("a time"));
        assert_eq!(day(1), "xebec-2026-03-01T040506Z.backup");
        let foreign = ["a.backup", "xebec-2026-03-01T040506Z.backup.gz", "xebec-2025-3-1T040506Z.backup"];
        let expired = |keep: usize| {
            let names = [3, 9, 1, 4, 2].map(day).into_iter().chain(foreign.map(str::to_owned));
            expired_names(names, &day(4), keep.try_into().expect("not zero"))
        };
        assert_eq!(expired(1), [1, 2, 3].map(day));
        assert_eq!(expired(3), [day(1)]);
        assert!(expired(7).is_empty());
    }
}
