//! Limits the size of a decoded document. A YAML alias (`*a`) expands to everything that its anchor
//! contains, so a small document can expand to any size.

use std::cell::Cell;

/// The remaining number of JSON bytes that a document may expand to.
pub(super) struct ByteBudget {
    remaining: Cell<usize>,
}

/// The document expands to more than the limit.
#[derive(Debug)]
pub(super) struct BudgetExceeded;

impl ByteBudget {
    pub(super) fn new(bytes: usize) -> Self {
        Self { remaining: Cell::new(bytes) }
    }

    /// Subtracts bytes before they are allocated.
    pub(super) fn take(&self, bytes: usize) -> Result<(), BudgetExceeded> {
        let remaining = self.remaining.get().checked_sub(bytes).ok_or(BudgetExceeded)?;
        self.remaining.set(remaining);
        Ok(())
    }
}
