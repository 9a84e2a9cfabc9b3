//! Field errors in the words of Kubernetes. Their number and their length are bounded.

use xebec_apimachinery::error::FieldError;
use xebec_json::Value;
use xebec_schema::field_path::FieldPath;

/// The maximum number of reported errors, and of reported unknown fields.
pub(crate) const MAX_FINDINGS: usize = 100;
const MAX_MESSAGE_BYTES: usize = 6 << 10;
const MAX_QUOTED_BYTES: usize = 256;

/// An error that has no path yet.
#[derive(Debug)]
pub(crate) struct Violation {
    pub(crate) reason: &'static str,
    pub(crate) message: String,
}

impl Violation {
    fn new(reason: &'static str, parts: &[&str]) -> Self {
        let parts: Vec<_> = parts
            .iter()
            .filter(|part| !part.is_empty())
            .map(|part| shorten(part, MAX_MESSAGE_BYTES))
            .collect();
        Self { reason, message: parts.join(": ") }
    }

    pub(crate) fn invalid(value: &Value, detail: &str) -> Self {
        Self::new("FieldValueInvalid", &["Invalid value", &quote(value), detail])
    }

    pub(crate) fn wrong_type(found: &str, expected: &str, path: &FieldPath<'_>) -> Self {
        let found = quote_text(found);
        let detail = format!("{} in body must be of type {expected}", path.to_text());
        Self::new("FieldValueTypeInvalid", &["Invalid value", &found, &detail, &found])
    }

    pub(crate) fn required(detail: &str) -> Self {
        Self::new("FieldValueRequired", &["Required value", detail])
    }

    pub(crate) fn forbidden(detail: &str) -> Self {
        Self::new("FieldValueForbidden", &["Forbidden", detail])
    }

    pub(crate) fn duplicate(shown: &str) -> Self {
        Self::new("FieldValueDuplicate", &["Duplicate value", shown])
    }

    pub(crate) fn unsupported(value: &Value, supported: &str) -> Self {
        Self::new(
            "FieldValueNotSupported",
            &["Unsupported value", &quote(value), "supported values", supported],
        )
    }

    pub(crate) fn too_long(max: usize) -> Self {
        Self::new("FieldValueTooLong", &["Too long", &format!("may not be more than {}", count(max, "byte"))])
    }

    pub(crate) fn too_many(found: usize, max: usize) -> Self {
        Self::new(
            "FieldValueTooMany",
            &["Too many", &format!("{found}: must have at most {}", count(max, "item"))],
        )
    }
}

/// The first errors of a check.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) errors: Vec<FieldError>,
}

impl Findings {
    pub(crate) fn add(&mut self, path: &FieldPath<'_>, violation: Violation) {
        if self.errors.len() < MAX_FINDINGS {
            // Kubernetes calls the object itself so.
            let field =
                Some(path.to_text()).filter(|field| !field.is_empty()).unwrap_or_else(|| "<nil>".into());
            self.errors.push(FieldError::new(violation.reason, field, violation.message));
        }
    }

    pub(crate) fn extend(&mut self, errors: Vec<FieldError>) {
        self.errors.extend(errors.into_iter().take(MAX_FINDINGS - self.errors.len()));
    }
}

/// A value in a message. Lists and objects are left out.
pub(crate) fn quote(value: &Value) -> String {
    match value {
        Value::Array(_) | Value::Object(_) => String::new(),
        Value::String(text) => quote_text(text),
        _ => value.to_string(),
    }
}

pub(crate) fn quote_text(text: &str) -> String {
    format!("{:?}", shorten(text, MAX_QUOTED_BYTES))
}

fn shorten(text: &str, max_bytes: usize) -> String {
    let ellipsis = if text.len() > max_bytes { "…" } else { "" };
    [&text[..text.floor_char_boundary(max_bytes)], ellipsis].concat()
}

fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
