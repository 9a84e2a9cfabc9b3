//! Limits the size of a decoded document, as JSON or as a tree in memory.

use std::cell::Cell;

/// How many times its largest text a document may take in memory. The densest real objects,
/// definitions without descriptions, stay below it.
const MAX_TREE_FACTOR: usize = 32;

/// The remaining number of bytes that a document may expand to.
pub(crate) struct ByteBudget {
    remaining: Cell<usize>,
}

/// The document expands to more than the limit.
#[derive(Debug, thiserror::Error)]
#[error("the document has too many values: split it into several objects")]
pub(crate) struct BudgetExceeded;

impl ByteBudget {
    pub(crate) fn new(bytes: usize) -> Self {
        Self { remaining: Cell::new(bytes) }
    }

    /// The memory for the tree of a document whose JSON may have `max_bytes`.
    pub(crate) fn for_tree(max_bytes: usize) -> Self {
        Self::new(max_bytes.saturating_mul(MAX_TREE_FACTOR))
    }

    /// Subtracts bytes before they are allocated.
    pub(crate) fn take(&self, bytes: usize) -> Result<(), BudgetExceeded> {
        let remaining = self.remaining.get().checked_sub(bytes).ok_or(BudgetExceeded)?;
        self.remaining.set(remaining);
        Ok(())
    }
}
