//! Which records a reader wants, and the pages in which it gets them.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use jiff::Timestamp;

use crate::record::HistoryRecord;

/// A point in the past. It includes the change that has this time or revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// By the masters' clocks.
    Time(Timestamp),
    /// By the store's revision.
    Revision(u64),
}

impl FromStr for Moment {
    type Err = jiff::Error;

    fn from_str(text: &str) -> Result<Self, jiff::Error> {
        text.parse().map(Self::Revision).or_else(|_| text.parse().map(Self::Time))
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Time(time) => time.fmt(f),
            Self::Revision(revision) => revision.fmt(f),
        }
    }
}

/// The type of the wanted records, and their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordSelection {
    /// Changes, the newest first.
    Changes,
    /// Gaps, the newest first. Read them after the changes, which may become a gap between two pages.
    Gaps,
    /// Both, the oldest first. Whatever is forgotten between two pages leaves its gap on a later one.
    Copy,
}

/// A question to the history. `None` matches everything.
#[derive(Clone, Debug)]
pub struct HistoryQuery {
    /// The type of records.
    pub selection: RecordSelection,
    /// Their revisions.
    pub revisions: Range<u64>,
    /// Only later records.
    pub after: Option<Moment>,
    /// The storage names of their kinds.
    pub resources: Option<Vec<String>>,
    /// As in [`HistoryRecord::namespace`].
    pub namespace: Option<String>,
    /// The name of their objects.
    pub name: Option<String>,
}

impl HistoryQuery {
    /// Asks for all records with these revisions.
    #[must_use]
    pub fn copy(revisions: Range<u64>) -> Self {
        Self {
            selection: RecordSelection::Copy,
            revisions,
            after: None,
            resources: None,
            namespace: None,
            name: None,
        }
    }
}

/// A part of the answer to a [`HistoryQuery`].
#[derive(Debug)]
pub struct HistoryPage {
    /// The records.
    pub records: Vec<HistoryRecord>,
    /// The query for the next page.
    pub next: Option<HistoryQuery>,
    /// This master lacks some of the revisions, and has not recorded that as a gap yet.
    pub is_incomplete: bool,
}
