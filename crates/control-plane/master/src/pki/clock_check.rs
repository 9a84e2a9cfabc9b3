//! Refuses a clock that is certainly wrong, as on a board without a battery before its first time sync. A CA from that time
//! may have expired once the clock is set.

use jiff::Timestamp;

use crate::error::MasterError;

/// 2027-01-09, the day of the newest release. The time of the build itself would make no two builds alike.
const SOURCE_DATE: Timestamp = Timestamp::constant(1_799_452_800, 0);

pub(crate) fn check_clock(now: Timestamp) -> Result<(), MasterError> {
    if now < SOURCE_DATE {
        return Err(MasterError::Refused(format!(
            "this host's clock says {now:.0}, but this binary was built after {SOURCE_DATE}: set the clock, \
             because certificates are dated by it"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use xebec_raft::EncryptionPlan;

    use super::*;
    use crate::bootstrap::prepare_membership;
    use crate::config::founder_config;

    #[test]
    fn source_date_is_that_of_the_newest_release() {
        let changelog =
            std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../CHANGELOG.md"));
        let changelog = changelog.expect("readable");
        let mut releases = changelog.lines().filter_map(|line| line.strip_prefix("## [")?.split_once("] - "));
        let (_, day) = releases.next().expect("a release");
        let expected: Timestamp = format!("{day}T00:00:00Z").parse().expect("a date");
        assert_eq!(SOURCE_DATE.as_second(), expected.as_second(), "set SOURCE_DATE to {day}");
    }

    #[tokio::test]
    async fn wrong_clock_founds_no_cluster() {
        let root = tempfile::tempdir().expect("temporary folder");
        let config = founder_config(&root.path().join("master"), "");
        let plan = EncryptionPlan::new(&config.data_dir, None).await.expect("planned");
        let error = prepare_membership(&config, &plan, Timestamp::UNIX_EPOCH).await.err().expect("refused");
        assert!(error.to_string().contains("clock says 1970-01-01T00:00:00Z"), "{error}");
        assert!(!config.data_dir.exists());
        assert!(prepare_membership(&config, &plan, SOURCE_DATE).await.is_ok());
    }
}
