//! The text of a description: aligned fields, indented sections and tables.

use std::borrow::Borrow;

use xebec_apimachinery::object::{LAST_APPLIED, Object};
use xebec_json::Value;
use xebec_model::object::{metadata, status};
use xebec_model::{condition, owner_reference};

use crate::output::printable::printable;
use crate::output::text_table;

/// Width of the column of field names.
const NAME_WIDTH: usize = 24;
/// Longer annotation values are truncated.
const MAX_VALUE_LENGTH: usize = 160;

/// The text, and the current indentation.
#[derive(Default)]
pub(super) struct DescriptionPage {
    text: String,
    depth: usize,
}

impl DescriptionPage {
    /// Adds `Name:    value`. Further lines of the value are aligned with the first.
    pub(super) fn field(&mut self, name: &str, value: impl AsRef<str>) {
        let width = NAME_WIDTH.saturating_sub(2 * self.depth).max(name.len() + 2);
        let mut label = format!("{}:", printable(name));
        let value = printable(value.as_ref());
        let lines: Vec<&str> = value.lines().collect();
        if lines.is_empty() {
            self.line(format!("{label:width$}<none>"));
        }
        for line in lines {
            self.line(format!("{label:width$}{line}"));
            label.clear();
        }
    }

    /// Adds a field unless its value is empty.
    pub(super) fn optional(&mut self, name: &str, value: impl AsRef<str>) {
        if !value.as_ref().is_empty() {
            self.field(name, value);
        }
    }

    /// Adds one unformatted line.
    pub(super) fn line(&mut self, text: impl AsRef<str>) {
        self.styled_line(&printable(text.as_ref()));
    }

    fn styled_line(&mut self, text: &str) {
        let line = format!("{}{text}", " ".repeat(2 * self.depth));
        self.text.push_str(line.trim_end());
        self.text.push('\n');
    }

    /// Adds `Name:` and an indented section below it.
    pub(super) fn section(&mut self, name: &str, fill: impl FnOnce(&mut Self)) {
        self.line(format!("{name}:"));
        self.depth += 1;
        fill(self);
        self.depth -= 1;
    }

    /// Adds a table below a heading, unless the table is empty.
    pub(super) fn table(&mut self, name: &str, headers: &[&str], rows: &[Vec<String>]) {
        if rows.is_empty() {
            return;
        }
        self.section(name, |page| {
            for line in text_table::format_rows(headers, rows) {
                page.styled_line(&line);
            }
        });
    }

    /// Adds the common fields of all objects, such as name, labels and owner.
    pub(super) fn metadata(&mut self, object: &Object) {
        self.field("Name", object.name());
        self.optional("Namespace", object.namespace());
        self.field("Labels", pairs(object.labels()));
        let annotations = object.annotations().filter(|(key, _)| *key != LAST_APPLIED);
        self.field("Annotations", pairs(annotations));
        self.optional("Created", metadata::CREATION_TIMESTAMP.text(object));
        self.optional("Deleted", metadata::DELETION_TIMESTAMP.text(object));
        let mut owners = metadata::OWNER_REFERENCES.get(object);
        if let Some(owner) = owners.find(|owner| owner_reference::CONTROLLER.get(owner)) {
            let kind = owner_reference::KIND.get(owner);
            let name = owner_reference::NAME.get(owner);
            self.field("Controlled By", format!("{kind}/{name}"));
        }
        self.optional("Finalizers", join(metadata::FINALIZERS.get(object), "\n"));
    }

    /// Adds `status.conditions` as a table.
    pub(super) fn conditions(&mut self, object: &Object) {
        let columns = [
            condition::TYPE.untyped(),
            condition::STATUS.untyped(),
            condition::LAST_TRANSITION_TIME.untyped(),
            condition::REASON.untyped(),
            condition::MESSAGE.untyped(),
        ];
        let row = |condition| columns.map(|column| column.text(condition).to_owned()).to_vec();
        let rows: Vec<_> = status::CONDITIONS.get(object).map(row).collect();
        self.table("Conditions", &["TYPE", "STATUS", "SINCE", "REASON", "MESSAGE"], &rows);
    }

    /// Returns the text.
    pub(super) fn finish(self) -> String {
        self.text
    }
}

/// One `key=value` line for each pair. Long values are truncated.
pub(super) fn pairs<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let lines: Vec<String> = pairs
        .map(|(key, value)| {
            let mut truncated: String = value.chars().take(MAX_VALUE_LENGTH).collect();
            if truncated.len() < value.len() {
                truncated.push('…');
            }
            format!("{key}={}", truncated.replace('\n', " "))
        })
        .collect();
    lines.join("\n")
}

/// Joins texts with a separator.
pub(super) fn join(texts: impl Iterator<Item = impl Borrow<str>>, separator: &str) -> String {
    texts.collect::<Vec<_>>().join(separator)
}

/// Formats a scalar. Returns `""` for any other value, so a number that is not set differs from 0.
pub(super) fn scalar(value: Option<&Value>) -> String {
    match value {
        Some(Value::String(text)) => text.to_string(),
        Some(Value::Number(number)) => number.to_string(),
        Some(Value::Bool(bool)) => bool.to_string(),
        _ => String::new(),
    }
}
