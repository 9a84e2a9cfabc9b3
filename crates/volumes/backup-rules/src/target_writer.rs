//! Which cluster writes to a target. A restored cluster has the target and the keys of its ancestor, which may still
//! run, as during a rehearsal.
//!
//! The writer names itself in a *mark* at the target, and renews that all the time. It looks at the mark before each
//! change of the list of backups. Another cluster measures the writer's silence on its own steady clock.

use std::time::Duration;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

/// How often the writer renews the mark.
pub const RENEWAL_INTERVAL: Duration = Duration::from_secs(30);
/// Two renewals are missing, and an election of the writer's masters has had its time.
const MIN_SILENCE: Duration = Duration::from_secs(75);
/// A reboot of the writer does not hand the target to a rehearsal.
const MAX_SILENCE: Duration = Duration::from_secs(3600);

/// What a cluster may do at its target. All of them read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TargetRole {
    /// It makes and prunes backups. So did each cluster of release 0.4.0.
    #[default]
    Writer,
    /// It or its ancestor has been the writer, and it has not heard from the present one lately.
    Heir,
    /// The same, but the present writer is alive.
    Standby,
    /// It has found the backups of another cluster. Its objects would replace those as the newest, so only a command makes
    /// it the writer.
    Reader,
}

impl TargetRole {
    /// Why it makes no backups, and what to do. `None` for the writer.
    #[must_use]
    pub fn describe_limit(self) -> Option<&'static str> {
        match self {
            Self::Writer => None,
            Self::Heir => Some(
                "this cluster waits for the target's earlier writer, and takes its place within an hour unless it returns; \
                 `xctl backups take-over` does so at once",
            ),
            Self::Standby | Self::Reader => Some(
                "the target is another cluster's, so this one only reads it: enable backups with another target, or run \
                 `xctl backups take-over` if the other cluster is to stop",
            ),
        }
    }

    /// Whether a user's request for a backup can be served, if only after a wait.
    #[must_use]
    pub fn takes_requests(self) -> bool {
        matches!(self, Self::Writer | Self::Heir)
    }
}

/// Whom the mark names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MarkOwner {
    /// The cluster that reads it.
    ThisCluster,
    /// Any other one.
    OtherCluster,
    /// There is none, as at a target of release 0.4.0.
    Nobody,
}

/// What a leader knows after it has read the mark.
#[derive(Clone, Copy, Debug)]
pub struct WriterFacts {
    /// So far.
    pub role: TargetRole,
    /// Now.
    pub owner: MarkOwner,
    /// For how long this leader has seen the same mark.
    pub silence: Duration,
    /// It has seen another one before that.
    pub has_seen_renewal: bool,
    /// A user waits for a backup, and so takes the writer to be gone.
    pub is_backup_requested: bool,
    /// That of the schedule.
    pub period: Option<SignedDuration>,
}

impl WriterFacts {
    /// The role from now on. A writer renews the mark.
    #[must_use]
    pub fn decide_role(&self) -> TargetRole {
        let patience = match self.period {
            _ if self.is_backup_requested => MIN_SILENCE,
            Some(period) => period.unsigned_abs().clamp(MIN_SILENCE, MAX_SILENCE),
            None => MAX_SILENCE,
        };
        match (self.role, self.owner) {
            (_, MarkOwner::ThisCluster) | (TargetRole::Writer, MarkOwner::Nobody) => TargetRole::Writer,
            (TargetRole::Writer, MarkOwner::OtherCluster) => TargetRole::Standby,
            (TargetRole::Reader, _) => TargetRole::Reader,
            _ if self.silence >= patience => TargetRole::Writer,
            _ if self.silence >= MIN_SILENCE => TargetRole::Heir,
            _ if self.has_seen_renewal => TargetRole::Standby,
            (role, _) => role,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_heir_waits_for_an_hour_of_silence_unless_a_user_asks_for_a_backup() {
        use TargetRole::{Heir, Reader, Standby, Writer};

        for (role, seconds, has_seen_renewal, is_backup_requested, expected) in [
            (Heir, 74, false, true, Heir),
            (Heir, 75, false, true, Writer),
            (Heir, 0, true, true, Standby),
            (Standby, 74, false, false, Standby),
            (Standby, 3599, true, false, Heir),
            (Heir, 3600, true, false, Writer),
            (Reader, 86400, false, true, Reader),
            (Writer, 0, false, false, Standby),
        ] {
            let facts = WriterFacts {
                role,
                owner: MarkOwner::OtherCluster,
                silence: Duration::from_secs(seconds),
                has_seen_renewal,
                is_backup_requested,
                period: Some(SignedDuration::from_hours(24)),
            };
            assert_eq!(facts.decide_role(), expected, "{facts:?}");
        }
    }
}
