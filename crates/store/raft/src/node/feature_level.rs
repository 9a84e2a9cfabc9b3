//! The feature level: the newest formats that the masters have agreed to write.
//!
//! It is a record in the state. Each release has a level of its own, which follows from its version. A cluster is founded
//! at its founder's level. The level rises only at the end of an upgrade, when every member supports it, and it never
//! falls. Members are asked each time, because a stored answer would outlive a master's way back.
//!
//! A master of the previous release may join during the rise, and is refused only at its next start. So a level that
//! changes how entries are applied must also raise their format, which stops such a master at once.

use std::fmt;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio::time::{Instant, sleep, timeout};
use xebec_state::{Key, Operation, Precondition, State, Transaction, TransactionReply};

use crate::{MemberStatus, ProposeError, RaftNode};

/// The header in which a master answers an announcement with the level that it supports.
pub(crate) const LEVEL_HEADER: &str = "xebec-feature-level";
const LEVELS_PER_MAJOR_VERSION: u32 = 1000;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// A set of formats. Each level includes the lower ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeatureLevel(pub u32);

/// Why a master and its cluster do not agree on a level.
#[derive(Debug, thiserror::Error)]
pub enum FeatureLevelError {
    /// A master is too old.
    #[error(
        "master {name} supports feature level {supported}, but the cluster needs {needed}: upgrade {name}"
    )]
    Unsupported {
        /// The master.
        name: String,
        /// Its newest level.
        supported: FeatureLevel,
        /// The level that it lacks.
        needed: FeatureLevel,
    },
    /// A master does not answer.
    #[error("master {0} must agree to a new feature level, but does not answer: start or remove it")]
    Silent(String),
    /// The level could not be stored.
    #[error("the masters could not agree on a new feature level: {0}")]
    Propose(#[from] ProposeError),
}

impl FeatureLevel {
    /// The level of a cluster without a record.
    pub const INITIAL: Self = Self(1);
    /// The level of this binary.
    pub const SUPPORTED: Self =
        Self::from_numbers(env!("CARGO_PKG_VERSION_MAJOR"), env!("CARGO_PKG_VERSION_MINOR"))
            .expect("the minor version is below 1000");

    /// The level of a release: 5 for `0.5.1` and for `0.5.0-dev`, 1002 for `1.2.0`. `None` if this is no version.
    #[must_use]
    pub fn from_version(version: &str) -> Option<Self> {
        let mut numbers = version.split('.');
        Self::from_numbers(numbers.next()?, numbers.next()?)
    }

    const fn from_numbers(major: &str, minor: &str) -> Option<Self> {
        match (u16::from_str_radix(major, 10), u32::from_str_radix(minor, 10)) {
            (Ok(major), Ok(minor)) if minor < LEVELS_PER_MAJOR_VERSION => {
                Some(Self(major as u32 * LEVELS_PER_MAJOR_VERSION + minor))
            }
            _ => None,
        }
    }

    /// The level of a cluster. An unreadable record counts as newer than any binary.
    #[must_use]
    pub fn from_state(state: &State) -> Self {
        let record = state.get(&key());
        record.map_or(Self::INITIAL, |entry| Self(serde_json::from_slice(&entry.value).unwrap_or(u32::MAX)))
    }

    /// Checks that a master can work at this level.
    ///
    /// # Errors
    /// [`FeatureLevelError::Unsupported`].
    pub fn admit(self, name: &str, supported: Self) -> Result<(), FeatureLevelError> {
        if supported < self {
            return Err(FeatureLevelError::Unsupported { name: name.to_owned(), supported, needed: self });
        }
        Ok(())
    }

    /// Stores this level without asking any member, as the founder of a cluster does.
    #[must_use]
    pub fn to_operation(self) -> Operation {
        Operation::Put(key(), self.to_string().into())
    }
}

impl fmt::Display for FeatureLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl RaftNode {
    /// Raises the cluster to at least this level. Needs no other master if it is there already.
    ///
    /// # Errors
    /// A member is too old, or a member or a leader is still missing after `patience`.
    pub fn raise_feature_level(
        &self,
        level: FeatureLevel,
        patience: Duration,
    ) -> BoxFuture<'_, Result<(), FeatureLevelError>> {
        Box::pin(async move {
            let deadline = Instant::now() + patience;
            while FeatureLevel::from_state(&self.state()) < level {
                match self.propose_feature_level(level).await {
                    Ok(()) => {}
                    Err(error @ FeatureLevelError::Unsupported { .. }) => return Err(error),
                    Err(error) if Instant::now() >= deadline => return Err(error),
                    Err(_) => sleep(RETRY_INTERVAL).await,
                }
            }
            Ok(())
        })
    }

    async fn propose_feature_level(&self, level: FeatureLevel) -> Result<(), FeatureLevelError> {
        self.barrier().await?;
        let state = self.state();
        if FeatureLevel::from_state(&state) >= level {
            return Ok(());
        }
        let members = self.members();
        let answers = join_all(members.iter().map(|member| self.ask_feature_level(member))).await;
        for (MemberStatus { member, .. }, answer) in members.iter().zip(answers) {
            level
                .admit(&member.name, answer.ok_or_else(|| FeatureLevelError::Silent(member.name.clone()))?)?;
        }
        let unchanged = match state.get(&key()) {
            Some(entry) => Precondition::AtRevision(key(), entry.revision),
            None => Precondition::Absent(key()),
        };
        let operations = vec![level.to_operation()];
        let transaction =
            Transaction { preconditions: vec![unchanged], operations, ..Transaction::default() };
        if let TransactionReply::Applied { .. } = self.propose(&transaction).await? {
            tracing::info!(%level, "raised the cluster's feature level");
        }
        Ok(())
    }

    async fn ask_feature_level(&self, status: &MemberStatus) -> Option<FeatureLevel> {
        if status.raft_id == self.handle.peers.own_id {
            return Some(FeatureLevel::SUPPORTED);
        }
        let address = self.handle.peers.addresses.resolve(status.raft_id, &status.member);
        let response = timeout(ANSWER_TIMEOUT, self.handle.announce_to(&address, None)).await.ok()?.ok()?;
        if response.get_ref().raft_id != status.raft_id {
            return None;
        }
        response.metadata().get(LEVEL_HEADER)?.to_str().ok()?.parse().ok().map(FeatureLevel)
    }
}

fn key() -> Key {
    Key::new("xebec/cluster", "", "feature-level")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_release_has_a_higher_level() {
        let level = |version| FeatureLevel::from_version(version).map(|level| level.0);
        let releases = ["0.1.0", "0.4.0-dev", "0.4.7", "0.5.0-rc.1", "0.10.0", "0.999.0", "1.0.0", "2.1.0"];
        assert_eq!(releases.map(level), [1, 4, 4, 5, 10, 999, 1000, 2001].map(Some));
        assert_eq!(["", "nightly", "5", "0.x.0", "0.1000.0", "99999999.0.0"].map(level), [None; 6]);
        assert_eq!(FeatureLevel::from_version(env!("CARGO_PKG_VERSION")), Some(FeatureLevel::SUPPORTED));
    }
}
