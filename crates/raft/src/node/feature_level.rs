//! The feature level: the newest formats that the masters have agreed to write.
//!
//! It is a record in the state. It rises only when a feature needs it and every member supports it, and
//! it never falls. Members are asked each time, because a stored answer would outlive a downgrade.
//!
//! An older master may join during the rise. Level 2 changes only a master's own folder, and a rotation of keys waits
//! for every member, so that is safe. A level that changes how entries are applied must also raise their format, which
//! stops such a master.

use std::fmt;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Response, Status};
use xebec_state::{Key, Operation, Precondition, State, Transaction, TransactionReply};

use crate::{MemberStatus, ProposeError, RaftNode};

/// The header in which a master answers an announcement with the level that it supports.
pub(crate) const LEVEL_HEADER: &str = "xebec-feature-level";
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
    /// The formats of release 0.1.0.
    pub const INITIAL: Self = Self(1);
    /// Data folders may be encrypted.
    pub const ENCRYPTION: Self = Self(2);
    /// No master goes back to release 0.2.0, and the cluster's keys may be rotated.
    pub const KEY_ROTATION: Self = Self(3);
    /// No master goes back to release 0.3.0, which would restore the record of a replicated volume as it was.
    pub const REPLICATION: Self = Self(4);
    /// The newest level of this binary.
    pub const SUPPORTED: Self = Self::REPLICATION;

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

    /// Older masters send no header, or know no announcements.
    fn from_answer<T>(answer: Result<Response<T>, Status>) -> Option<Self> {
        match answer {
            Ok(response) => {
                let header = response.metadata().get(LEVEL_HEADER);
                Some(header.and_then(|level| level.to_str().ok()?.parse().ok()).map_or(Self::INITIAL, Self))
            }
            Err(status) => (status.code() == Code::Unimplemented).then_some(Self::INITIAL),
        }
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
        let operations = vec![Operation::Put(key(), level.to_string().into())];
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
        match timeout(ANSWER_TIMEOUT, self.handle.announce_to(&address, None)).await.ok()? {
            Ok(response) if response.get_ref().raft_id != status.raft_id => None,
            answer => FeatureLevel::from_answer(answer),
        }
    }
}

fn key() -> Key {
    Key::new("xebec/cluster", "", "feature-level")
}
