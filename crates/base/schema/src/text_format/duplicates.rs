//! Records fields that occur twice in a document. There can be many thousands, so only the first
//! few get a path.

use std::cell::{Cell, OnceCell, RefCell};

use xebec_json::Value;

use super::ParsedValue;
use crate::field_path::FieldPath;

/// The maximum number of recorded fields.
pub(super) const MAX_RECORDED: usize = 32;

/// Collects the paths of duplicate fields, each once.
#[derive(Default)]
pub(super) struct DuplicateFields {
    recorded: Cell<usize>,
    paths: RefCell<Vec<String>>,
    first: OnceCell<(usize, String)>,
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

    /// Records where a duplicate is, if it is the first.
    pub(super) fn record_line(&self, line: usize, key: &str) {
        self.first.get_or_init(|| (line, key.to_owned()));
    }

    pub(super) fn with_value(self, value: Value) -> ParsedValue {
        ParsedValue { value, duplicates: self.paths.into_inner(), first_duplicate: self.first.into_inner() }
    }
}
