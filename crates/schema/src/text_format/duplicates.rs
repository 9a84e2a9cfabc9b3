//! Records fields that occur twice in a document. There can be many thousands, so only the first
//! few get a path.

use std::cell::{Cell, RefCell};

use crate::field_path::FieldPath;

/// The maximum number of recorded fields.
pub(super) const MAX_RECORDED: usize = 32;

/// Collects the paths of duplicate fields, each once.
#[derive(Default)]
pub(super) struct DuplicateFields {
    recorded: Cell<usize>,
    paths: RefCell<Vec<String>>,
}

impl DuplicateFields {
    /// Records the field at a position.
    pub(super) fn record(&self, field: &FieldPath<'_>) {
        let recorded = self.recorded.get();
        if recorded < MAX_RECORDED {
            self.recorded.set(recorded + 1);
            let path = field.to_text();
            let mut paths = self.paths.borrow_mut();
            if !paths.contains(&path) {
                paths.push(path);
            }
        }
    }

    pub(super) fn into_paths(self) -> Vec<String> {
        self.paths.into_inner()
    }
}
