//! Domain names in wire form: length-prefixed labels and the root's zero, uncompressed and in lower
//! case, so that equal names have equal bytes (RFC 1035, 3.1 and 2.3.3).

use std::fmt;

use serde::{Deserialize, Serialize};

/// The longest name in bytes, including length bytes and the root.
pub const MAX_NAME_BYTES: usize = 255;
const MAX_LABEL_BYTES: usize = 63;
/// The maximum number of labels in a name: each takes at least two bytes.
const MAX_LABELS: usize = MAX_NAME_BYTES / 2;

/// A fully qualified name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Name(Box<[u8]>);

impl Name {
    /// The name without labels, which sorts before every other.
    pub(super) fn root() -> Self {
        Self(Box::new([0]))
    }

    /// Parses dotted text with or without a trailing dot. Returns `None` for a name that no message
    /// can carry: one with an empty label, a label over 63 bytes, or over 255 bytes in total.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.strip_suffix('.').unwrap_or(text);
        if text.is_empty() {
            return Self::from_labels([]);
        }
        Self::from_labels(text.split('.').map(str::as_bytes))
    }

    /// Builds a name from labels, the leftmost first.
    pub(super) fn from_labels<'a>(labels: impl IntoIterator<Item = &'a [u8]>) -> Option<Self> {
        let mut wire = Vec::new();
        for label in labels {
            push_label(&mut wire, label)?;
        }
        wire.push(0);
        (wire.len() <= MAX_NAME_BYTES).then(|| Self(wire.into()))
    }

    /// Puts `labels`, in wire form without a root, in front of this name.
    pub(super) fn prepend_labels(&self, labels: &[u8]) -> Option<Self> {
        let wire = [labels, &self.0].concat();
        (wire.len() <= MAX_NAME_BYTES).then(|| Self(wire.into()))
    }

    /// Whether a name in wire form is this one or below it.
    #[must_use]
    pub fn contains(&self, name: &[u8]) -> bool {
        Labels::parse(name).count_before(self).is_some()
    }

    /// The wire form.
    #[must_use]
    pub fn wire(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.len() == 1 {
            return f.write_str(".");
        }
        for label in Labels::parse(&self.0).iter() {
            write!(f, "{}.", label.escape_ascii())?;
        }
        Ok(())
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// Appends a label with its length, in lower case. Returns `None` if it is not a valid label.
pub(super) fn push_label(wire: &mut Vec<u8>, label: &[u8]) -> Option<()> {
    if !(1..=MAX_LABEL_BYTES).contains(&label.len()) {
        return None;
    }
    wire.push(u8::try_from(label.len()).ok()?);
    wire.extend(label.iter().map(u8::to_ascii_lowercase));
    Some(())
}

/// The positions of the labels in a name in wire form.
pub(super) struct Labels<'a> {
    wire: &'a [u8],
    starts: [u8; MAX_LABELS + 1],
    count: usize,
}

impl<'a> Labels<'a> {
    /// Finds the labels. Stops at a truncated one.
    pub(super) fn parse(wire: &'a [u8]) -> Self {
        let mut labels = Self { wire, starts: [0; MAX_LABELS + 1], count: 0 };
        let mut at = 0;
        while labels.count < MAX_LABELS
            && let Some(length) = wire.get(at).map(|length| usize::from(*length))
            && length > 0
            && at + length < wire.len()
            && let Ok(start) = u8::try_from(at)
        {
            labels.starts[labels.count] = start;
            labels.count += 1;
            at += 1 + length;
        }
        labels.starts[labels.count] = u8::try_from(at).unwrap_or(u8::MAX);
        labels
    }

    /// The number of labels, without the root.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// The text of a label.
    pub(super) fn get(&self, index: usize) -> &'a [u8] {
        let start = self.start(index) + 1;
        self.wire.get(start..self.start(index + 1)).unwrap_or_default()
    }

    /// The wire form of the labels from `from` up to `to`.
    pub(super) fn range(&self, from: usize, to: usize) -> &'a [u8] {
        self.wire.get(self.start(from)..self.start(to)).unwrap_or_default()
    }

    /// The position of a label.
    pub(super) fn start(&self, index: usize) -> usize {
        usize::from(self.starts[index.min(self.count)])
    }

    /// The number of labels in front of `zone`, or `None` if the name is outside it.
    pub(super) fn count_before(&self, zone: &Name) -> Option<usize> {
        let start = self.wire.len().checked_sub(zone.wire().len())?;
        if self.wire[start..] != *zone.wire() {
            return None;
        }
        // Bytes inside a label may look like other labels: only label boundaries count.
        (0..=self.count).rev().find(|index| self.start(*index) == start)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &'a [u8]> + '_ {
        (0..self.count).map(|index| self.get(index))
    }
}
