//! A record of the history, as disks, backups and other masters get it. Field numbers never change.

use bytes::Bytes;
use jiff::Timestamp;
use xebec_state::{ChangeAuthor, Key};

use crate::query::Moment;
use crate::run_state::RunState;

/// The storage name of Namespaces.
pub const NAMESPACES: &str = "namespaces";
/// The storage name of Secrets.
pub const SECRETS: &str = "secrets";
pub(crate) const CLAIMS: &str = "persistentvolumeclaims";
pub(crate) const VOLUMES: &str = "persistentvolumes";

/// What a record is about. All but the first are gaps, which say that changes up to the record's revision may be
/// missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, prost::Enumeration)]
pub enum RecordScope {
    /// One change.
    Change = 0,
    /// Changes of one object may be missing.
    Object = 1,
    /// Changes in one namespace may be missing. The objects without a namespace count as one.
    Namespace = 2,
    /// Changes of any object may be missing: a *cluster-wide gap*.
    Cluster = 3,
}

/// A change or a gap. Its revision and its scope identify it.
#[derive(Clone, PartialEq, prost::Message)]
pub struct HistoryRecord {
    /// The revision that the change gave the store.
    #[prost(uint64, tag = "1")]
    pub revision: u64,
    /// A [`RecordScope`].
    #[prost(enumeration = "RecordScope", tag = "2")]
    pub scope: i32,
    /// Who made the change, and when. For a gap, only the time is set.
    #[prost(message, required, tag = "3")]
    pub author: ChangeAuthor,
    /// The storage name of the kind.
    #[prost(string, tag = "4")]
    pub resource: String,
    /// The object's namespace. For a Namespace it is its own name, so that its history includes its deletion.
    #[prost(string, tag = "5")]
    pub namespace: String,
    /// The uid of that namespace, which tells it from an earlier one of the same name.
    #[prost(string, tag = "6")]
    pub namespace_uid: String,
    /// The object's name.
    #[prost(string, tag = "7")]
    pub name: String,
    /// The [remembered form](crate::remembered_form) of the object, unless the change created it.
    #[prost(bytes = "bytes", optional, tag = "8")]
    pub before: Option<Bytes>,
    /// The same afterwards, unless the change deleted it.
    #[prost(bytes = "bytes", optional, tag = "9")]
    pub after: Option<Bytes>,
    /// For the deletion of a Job or a pod: a [`RunState`].
    #[prost(enumeration = "RunState", tag = "10")]
    pub run_state: i32,
    /// For the deletion of a claim: the ID of its volume's newest backup, if it has one.
    #[prost(string, tag = "11")]
    pub last_backup: String,
}

impl HistoryRecord {
    /// Turns this record into the gap that replaces it and the older records of `scope`.
    #[must_use]
    pub fn into_gap(self, scope: RecordScope, time_ms: i64) -> Self {
        let author = ChangeAuthor { time_ms, ..ChangeAuthor::default() };
        let gap = Self {
            scope: scope.into(),
            author,
            before: None,
            after: None,
            last_backup: String::new(),
            ..self
        };
        match scope {
            RecordScope::Change | RecordScope::Object => gap,
            RecordScope::Namespace => Self { resource: String::new(), name: String::new(), ..gap },
            RecordScope::Cluster => Self::cluster_gap(gap.revision, time_ms),
        }
    }

    /// Says that any change up to this revision and time may be missing.
    #[must_use]
    pub fn cluster_gap(revision: u64, time_ms: i64) -> Self {
        let author = ChangeAuthor { time_ms, ..ChangeAuthor::default() };
        Self { revision, scope: RecordScope::Cluster.into(), author, ..Self::default() }
    }

    /// The object's key in the store.
    #[must_use]
    pub fn key(&self) -> Key {
        Key::new(&self.resource, if self.resource == NAMESPACES { "" } else { &self.namespace }, &self.name)
    }

    /// Whether the change came after a moment.
    #[must_use]
    pub fn is_after(&self, moment: Moment) -> bool {
        match moment {
            Moment::Time(time) => self.author.time_ms > time.as_millisecond(),
            Moment::Revision(revision) => self.revision > revision,
        }
    }

    /// The time of the change, by the clock of the master that took the request.
    #[must_use]
    pub fn time(&self) -> Timestamp {
        Timestamp::from_millisecond(self.author.time_ms).unwrap_or_default()
    }
}
