//! Bounds what a document expands to, while it is read and before anything is expanded.
//!
//! An alias (`*a`) stands for everything that its anchor contains, and a short tag for the prefix that
//! a `%TAG` directive gave it. The memory for what they repeat is limited to about what a
//! document of the same length could take without them.

use super::YamlError;
use crate::text_format::budget::ByteBudget;

/// The memory that the aliases of any document may repeat.
const BASE_REPEATED_BYTES: usize = 2 << 20;
/// The memory that aliases may repeat for each byte of the document.
const REPEATED_BYTES_PER_BYTE: usize = 128;
/// The parser compares each tag with every directive.
const MAX_TAG_DIRECTIVES: usize = 64;

/// The memory of a document's tree.
pub(super) struct TreeExpansion {
    tree: ByteBudget,
    repeated: ByteBudget,
    bytes: usize,
}

impl TreeExpansion {
    /// The budgets of a document whose JSON may have `max_bytes`.
    pub(super) fn new(text: &str, max_bytes: usize) -> Result<Self, YamlError> {
        let lines = text.split(['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}']);
        if lines.filter(|line| line.starts_with("%TAG")).count() > MAX_TAG_DIRECTIVES {
            return Err(YamlError::new(0, format!("more than {MAX_TAG_DIRECTIVES} %TAG directives")));
        }
        let repeated = text.len().saturating_mul(REPEATED_BYTES_PER_BYTE).saturating_add(BASE_REPEATED_BYTES);
        Ok(Self { tree: ByteBudget::for_tree(max_bytes), repeated: ByteBudget::new(repeated), bytes: 0 })
    }

    /// The memory of all that was read so far.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Counts what the document spells out.
    pub(super) fn add(&mut self, bytes: usize) -> Result<(), YamlError> {
        self.tree.take(bytes)?;
        self.bytes += bytes;
        Ok(())
    }

    /// Counts what an alias or a tag repeats.
    pub(super) fn repeat(&mut self, bytes: usize) -> Result<(), YamlError> {
        self.repeated.take(bytes)?;
        self.add(bytes)
    }
}
