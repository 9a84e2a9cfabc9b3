//! Parses JSON and YAML documents. Clients and servers share this code, so they read a document
//! alike.

pub(crate) mod budget;
mod duplicates;
pub mod json;
pub mod yaml;

use xebec_json::Value;

/// A parsed document.
#[derive(Debug, Default, PartialEq)]
pub struct ParsedValue {
    /// The value. For a duplicate field the last value wins, as in Go.
    pub value: Value,
    /// The paths of duplicate fields, such as `spec.containers[0].image`.
    pub duplicates: Vec<String>,
    /// In YAML, the line and the key of the first duplicate field.
    pub first_duplicate: Option<(usize, String)>,
}
