//! The transaction that Raft replicates, its reply, and their encoding: protobuf with a format number.

use bytes::Bytes;
use prost::Message;

use crate::{ChangeAuthor, Key, ProposalId};

/// The newest format that this binary reads and writes. A newer one stops the replica.
pub(crate) const FORMAT: u32 = 1;

/// An atomic change of the state.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Transaction {
    /// Checked in order against the state before the transaction.
    pub preconditions: Vec<Precondition>,
    /// Performed in order. Each increases the revision by one.
    pub operations: Vec<Operation>,
    /// The term in which the proposer led. Set by the leader's loops. The transaction is refused if
    /// its log entry has another term.
    pub fence: Option<u64>,
    /// Stored with the resulting events, so that a proposer finds them if the reply is lost.
    pub id: Option<ProposalId>,
    /// Set if the first operation belongs in the history of changes.
    pub author: Option<Box<ChangeAuthor>>,
    /// A release up to 0.2.0 has stored it in the log, and named no author even for a user's write.
    pub is_unattributed: bool,
}

/// A condition for the whole transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Precondition {
    /// The object does not exist.
    Absent(Key),
    /// The object exists, and was last changed at this revision.
    AtRevision(Key, u64),
    /// The object exists, at any revision. Used for the namespace of a new object.
    Exists(Key),
}

/// A change of one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Creates or replaces an object. The value is canonical JSON without
    /// `metadata.resourceVersion`.
    Put(Key, Bytes),
    /// Deletes an object. Does not increase the revision if it does not exist.
    Delete(Key),
}

/// The result of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransactionReply {
    /// The transaction was applied. Contains the revision after each operation.
    Applied {
        /// One per operation.
        revisions: Vec<u64>,
    },
    /// The transaction was refused, and changed nothing.
    Refused(RefusalReason),
}

/// Why a transaction was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RefusalReason {
    /// A precondition was not met.
    Precondition {
        /// The index in [`Transaction::preconditions`].
        index: usize,
        /// The revision of the object. `None` if it does not exist.
        found: Option<u64>,
    },
    /// The proposer is no longer the leader.
    Fenced {
        /// The term of the log entry.
        term: u64,
    },
}

/// Why a transaction or a reply cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// The bytes are not valid protobuf.
    #[error("invalid {what}: {source}")]
    Damaged {
        /// `transaction` or `reply`.
        what: &'static str,
        /// The decoder's error.
        source: prost::DecodeError,
    },
    /// The fields contradict each other.
    #[error("invalid {what}: {why}")]
    Malformed {
        /// `transaction` or `reply`.
        what: &'static str,
        /// The contradiction.
        why: &'static str,
    },
    /// Written by a newer binary.
    #[error("format {found} is newer than this binary's {FORMAT}: upgrade this master")]
    Newer {
        /// The format found.
        found: u32,
    },
}

impl Transaction {
    /// Encodes the transaction for the log.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        wire::Transaction::from(self).encode_to_vec().into()
    }

    /// Decodes the result of [`Transaction::encode`].
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        let wire = wire::Transaction::decode(bytes)
            .map_err(|source| DecodeError::Damaged { what: "transaction", source })?;
        if wire.format > FORMAT {
            return Err(DecodeError::Newer { found: wire.format });
        }
        wire.try_into()
    }
}

impl TransactionReply {
    /// Encodes the reply for a follower.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        wire::TransactionReply::from(self).encode_to_vec().into()
    }

    /// Decodes the result of [`TransactionReply::encode`].
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        let wire = wire::TransactionReply::decode(bytes)
            .map_err(|source| DecodeError::Damaged { what: "reply", source })?;
        Ok(wire.into())
    }
}

/// The protobuf messages. Field numbers never change.
mod wire {
    use super::{Bytes, DecodeError, FORMAT, RefusalReason};
    use crate::{ChangeAuthor, Key, ProposalId};

    /// Number 5 is reserved: stored entries of releases up to 0.2.0 have it.
    #[derive(Clone, PartialEq, prost::Message)]
    pub(super) struct Transaction {
        #[prost(uint32, tag = "1")]
        pub(super) format: u32,
        #[prost(message, repeated, tag = "2")]
        pub(super) preconditions: Vec<Precondition>,
        #[prost(message, repeated, tag = "3")]
        pub(super) operations: Vec<Operation>,
        #[prost(uint64, optional, tag = "4")]
        pub(super) fence: Option<u64>,
        /// Zero means none.
        #[prost(fixed64, tag = "6")]
        pub(super) id: u64,
        #[prost(message, optional, boxed, tag = "7")]
        pub(super) author: Option<Box<ChangeAuthor>>,
        /// Missing in the entries that releases up to 0.2.0 have stored.
        #[prost(bool, tag = "8")]
        pub(super) names_authors: bool,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub(super) struct ObjectKey {
        #[prost(string, tag = "1")]
        resource: String,
        #[prost(string, tag = "2")]
        namespace: String,
        #[prost(string, tag = "3")]
        name: String,
    }

    /// `must_exist` with a revision is `AtRevision`, without one `Exists`.
    #[derive(Clone, PartialEq, prost::Message)]
    pub(super) struct Precondition {
        #[prost(message, optional, tag = "1")]
        key: Option<ObjectKey>,
        #[prost(bool, tag = "2")]
        must_exist: bool,
        #[prost(uint64, optional, tag = "3")]
        revision: Option<u64>,
    }

    /// A put has a value, a delete has none.
    #[derive(Clone, PartialEq, prost::Message)]
    pub(super) struct Operation {
        #[prost(message, optional, tag = "1")]
        key: Option<ObjectKey>,
        #[prost(bytes = "bytes", optional, tag = "2")]
        value: Option<Bytes>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub(super) struct TransactionReply {
        #[prost(uint64, repeated, tag = "1")]
        revisions: Vec<u64>,
        /// 1 + the index of the precondition that did not hold.
        #[prost(uint64, optional, tag = "2")]
        refused_precondition: Option<u64>,
        #[prost(uint64, optional, tag = "3")]
        found: Option<u64>,
        #[prost(uint64, optional, tag = "4")]
        fenced_by: Option<u64>,
    }

    impl From<&Key> for ObjectKey {
        fn from(key: &Key) -> Self {
            Self {
                resource: key.resource.to_string(),
                namespace: key.namespace.to_string(),
                name: key.name.to_string(),
            }
        }
    }

    fn key(key: Option<ObjectKey>) -> Result<Key, DecodeError> {
        let key = key.ok_or(DecodeError::Malformed { what: "transaction", why: "no key" })?;
        Ok(Key::new(&key.resource, &key.namespace, &key.name))
    }

    impl From<&super::Transaction> for Transaction {
        fn from(from: &super::Transaction) -> Self {
            Self {
                format: FORMAT,
                preconditions: from.preconditions.iter().map(Into::into).collect(),
                operations: from.operations.iter().map(Into::into).collect(),
                fence: from.fence,
                id: ProposalId::to_wire(from.id),
                author: from.author.clone(),
                names_authors: !from.is_unattributed,
            }
        }
    }

    impl TryFrom<Transaction> for super::Transaction {
        type Error = DecodeError;

        fn try_from(from: Transaction) -> Result<Self, DecodeError> {
            Ok(Self {
                preconditions: from
                    .preconditions
                    .into_iter()
                    .map(TryInto::try_into)
                    .collect::<Result<_, _>>()?,
                operations: from.operations.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
                fence: from.fence,
                id: ProposalId::from_wire(from.id),
                author: from.author,
                is_unattributed: !from.names_authors,
            })
        }
    }

    impl From<&super::Precondition> for Precondition {
        fn from(from: &super::Precondition) -> Self {
            let (key, must_exist, revision) = match from {
                super::Precondition::Absent(key) => (key, false, None),
                super::Precondition::Exists(key) => (key, true, None),
                super::Precondition::AtRevision(key, revision) => (key, true, Some(*revision)),
            };
            Self { key: Some(key.into()), must_exist, revision }
        }
    }

    impl TryFrom<Precondition> for super::Precondition {
        type Error = DecodeError;

        fn try_from(from: Precondition) -> Result<Self, DecodeError> {
            let key = key(from.key)?;
            match (from.must_exist, from.revision) {
                (false, None) => Ok(Self::Absent(key)),
                (true, None) => Ok(Self::Exists(key)),
                (true, Some(revision)) => Ok(Self::AtRevision(key, revision)),
                (false, Some(_)) => Err(DecodeError::Malformed {
                    what: "transaction",
                    why: "an `Absent` precondition has a revision",
                }),
            }
        }
    }

    impl From<&super::Operation> for Operation {
        fn from(from: &super::Operation) -> Self {
            match from {
                super::Operation::Put(key, value) => {
                    Self { key: Some(key.into()), value: Some(value.clone()) }
                }
                super::Operation::Delete(key) => Self { key: Some(key.into()), value: None },
            }
        }
    }

    impl TryFrom<Operation> for super::Operation {
        type Error = DecodeError;

        fn try_from(from: Operation) -> Result<Self, DecodeError> {
            let key = key(from.key)?;
            Ok(match from.value {
                // The state keeps the value. A slice would keep the whole buffer that it has arrived in.
                Some(value) => Self::Put(key, Bytes::copy_from_slice(&value)),
                None => Self::Delete(key),
            })
        }
    }

    impl From<&super::TransactionReply> for TransactionReply {
        fn from(from: &super::TransactionReply) -> Self {
            let mut reply = Self::default();
            match from {
                super::TransactionReply::Applied { revisions } => reply.revisions.clone_from(revisions),
                super::TransactionReply::Refused(RefusalReason::Precondition { index, found }) => {
                    reply.refused_precondition = Some(*index as u64 + 1);
                    reply.found = *found;
                }
                super::TransactionReply::Refused(RefusalReason::Fenced { term }) => {
                    reply.fenced_by = Some(*term)
                }
            }
            reply
        }
    }

    impl From<TransactionReply> for super::TransactionReply {
        fn from(from: TransactionReply) -> Self {
            match (from.refused_precondition, from.fenced_by) {
                (Some(index), _) => Self::Refused(RefusalReason::Precondition {
                    index: usize::try_from(index.saturating_sub(1)).unwrap_or(usize::MAX),
                    found: from.found,
                }),
                (None, Some(term)) => Self::Refused(RefusalReason::Fenced { term }),
                (None, None) => Self::Applied { revisions: from.revisions },
            }
        }
    }
}
