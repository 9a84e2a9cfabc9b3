//! YAML as Kubernetes accepts it: [YAML 1.1], where `no` is false and `010` is 8.
//!
//! Values are converted as in `sigs.k8s.io/yaml`, with one exception: in a string field, `no` and
//! `010` are strings and not errors. Keys are always strings. A map's own entries take precedence
//! over merged ones (`<<`), wherever they are, as the merge key specification says.
//!
//! `node` composes the parser's events into a tree, `scalar` resolves plain scalars, and `convert`
//! converts the tree to JSON by the types of the fields. `deserialize` reads the tree into a Rust type
//! instead, for configuration files. `write` writes YAML.
//!
//! [YAML 1.1]: https://yaml.org/spec/1.1/

mod convert;
mod deserialize;
mod expansion;
mod node;
mod quote_escape;
mod scalar;
mod write;

use std::fmt;

use serde::de::DeserializeOwned;

use super::ParsedValue;
use super::budget::{BudgetExceeded, ByteBudget};
use crate::schema_table::TypeSchema;

pub use self::deserialize::PlainScalars;
pub use self::write::{to_string, to_string_escaping};

/// The maximum size of a configuration file, with its aliases expanded.
const MAX_FILE_BYTES: usize = 64 << 20;

/// Why parsing YAML failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct YamlError {
    /// The line number, starting at 1; 0 if it is unknown.
    pub line: usize,
    /// What is wrong.
    pub message: String,
    /// The document expands to more than the limit.
    pub is_too_large: bool,
}

impl YamlError {
    fn new(line: usize, message: impl Into<String>) -> Self {
        Self { line, message: message.into(), is_too_large: false }
    }
}

impl From<BudgetExceeded> for YamlError {
    fn from(_: BudgetExceeded) -> Self {
        let message = "the document exceeds the size limit when its aliases are expanded";
        Self { is_too_large: true, ..Self::new(0, message) }
    }
}

impl fmt::Display for YamlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&self.message),
            line => write!(f, "{} at line {line}", self.message),
        }
    }
}

impl std::error::Error for YamlError {}

/// Parses a single document; an empty one is null. It has the type `object_type` unless it names its
/// kind. Its JSON form may have at most `max_bytes` bytes, and its aliases expand in proportion to its length.
///
/// # Errors
/// The line and the reason.
pub fn parse(
    text: &str,
    object_type: Option<&'static TypeSchema>,
    max_bytes: usize,
) -> Result<ParsedValue, YamlError> {
    match node::compose(text, max_bytes)? {
        Some(root) => convert::to_json(&root, object_type, &ByteBudget::new(max_bytes)),
        None => Ok(ParsedValue::default()),
    }
}

/// Reads a configuration file that has one document.
///
/// # Errors
/// The field, the reason and the line.
pub fn deserialize<T: DeserializeOwned>(text: &str) -> Result<T, YamlError> {
    deserialize_with(text, PlainScalars::Typed)
}

/// Like [`deserialize()`], with a choice for the values whose type `T` leaves open.
///
/// # Errors
/// The field, the reason and the line.
pub fn deserialize_with<T: DeserializeOwned>(text: &str, scalars: PlainScalars) -> Result<T, YamlError> {
    deserialize::from_tree(node::compose(text, MAX_FILE_BYTES)?, scalars)
}

#[cfg(test)]
mod tests;
