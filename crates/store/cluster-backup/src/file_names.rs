//! The names that backups get in a folder.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

use crate::BackupLocation;

/// In UTC, so that names sort by age. Without colons, which scp takes for a host.
const NAME_FORMAT: &str = "xebec-%Y-%m-%dT%H%M%SZ.backup";
const NAME_START: &str = "xebec-";

/// The name of a backup that is taken at this time.
pub fn file_name(time: Timestamp) -> String {
    time.strftime(NAME_FORMAT).to_string()
}

/// The times of a folder's backups, the oldest first. Files with other names do not count.
pub async fn list_times(folder: &BackupLocation) -> anyhow::Result<Vec<Timestamp>> {
    let files = folder.list(NAME_START, 0).await?;
    let mut times = Vec::from_iter(files.iter().filter_map(|file| parse_name(&file.name)));
    times.sort_unstable();
    Ok(times)
}

fn parse_name(name: &str) -> Option<Timestamp> {
    let time = Offset::UTC.to_timestamp(DateTime::strptime(NAME_FORMAT, name).ok()?).ok()?;
    (file_name(time) == name).then_some(time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exact_names_are_those_of_backups() {
        let time = "2026-03-01T04:05:06Z".parse().expect("a time");
        assert_eq!(file_name(time), "xebec-2026-03-01T040506Z.backup");
        assert_eq!(parse_name(&file_name(time)), Some(time));
        for name in
            ["xebec-2026-3-1T040506Z.backup", "xebec-2026-03-01T040506Z.backup.tmp", "xebec-old.backup"]
        {
            assert_eq!(parse_name(name), None, "{name}");
        }
    }
}
