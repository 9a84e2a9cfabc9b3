//! Reads the values of annotations, and describes those that are invalid.

use std::time::Duration;

use xebec_apimachinery::object::Object;

use super::{MAX_VALUE_BYTES, NAMES, PREFIX};
use crate::EndpointTimeouts;
use crate::problem::quoted_part;

const CLOSED: &str = "this Ingress answers 403";

pub(super) struct AnnotationReader<'a> {
    /// By the name after the prefix.
    values: Vec<(&'a str, &'a str)>,
    pub(super) problems: Vec<String>,
    /// Whether a value is invalid that no default can stand in for.
    pub(super) is_unusable: bool,
    /// Whether a restriction is invalid.
    pub(super) is_closed: bool,
}

impl<'a> AnnotationReader<'a> {
    pub(super) fn new(ingress: &'a Object) -> Self {
        let values =
            super::implemented_annotations(ingress).map(|(key, value)| (&key[PREFIX.len()..], value));
        Self { values: values.collect(), problems: Vec::new(), is_unusable: false, is_closed: false }
    }

    /// An empty value counts as none.
    pub(super) fn text(&self, name: &str) -> Option<&'a str> {
        debug_assert!(NAMES.contains(name), "{name} is not listed");
        self.values.iter().find(|(key, value)| *key == name && !value.is_empty()).map(|(_, value)| *value)
    }

    /// An invalid value is reported, and counts as none. `form` completes "is not".
    pub(super) fn read<T>(
        &mut self,
        name: &str,
        form: &str,
        parse: impl FnOnce(&'a str) -> Option<T>,
    ) -> Option<T> {
        self.read_or_report(name, form, "it is ignored", parse)
    }

    /// For a value without which requests would go where they should not.
    pub(super) fn read_essential<T>(
        &mut self,
        name: &str,
        form: &str,
        parse: impl FnOnce(&'a str) -> Option<T>,
    ) -> Option<T> {
        let value = self.read_or_report(name, form, "this Ingress answers 503", parse);
        self.is_unusable |= value.is_none() && self.text(name).is_some();
        value
    }

    pub(super) fn read_restriction<T>(
        &mut self,
        name: &str,
        form: &str,
        parse: impl FnOnce(&'a str) -> Option<T>,
    ) -> Option<T> {
        let value = self.read_or_report(name, form, CLOSED, parse);
        self.is_closed |= value.is_none() && self.text(name).is_some();
        value
    }

    pub(super) fn close(&mut self, problem: String) {
        self.problems.push(format!("{problem}; {CLOSED}"));
        self.is_closed = true;
    }

    /// Also if it is empty.
    pub(super) fn has(&self, name: &str) -> bool {
        self.values.iter().any(|(key, _)| *key == name)
    }

    pub(super) fn read_or_report<T>(
        &mut self,
        name: &str,
        form: &str,
        effect: &str,
        parse: impl FnOnce(&'a str) -> Option<T>,
    ) -> Option<T> {
        let text = self.text(name)?;
        if text.len() > MAX_VALUE_BYTES {
            self.problems.push(format!("{PREFIX}{name} is longer than {MAX_VALUE_BYTES} bytes; {effect}"));
            return None;
        }
        let value = parse(text);
        if value.is_none() {
            self.problems.push(format!("{PREFIX}{name}: {:?} is not {form}; {effect}", quoted_part(text)));
        }
        value
    }

    pub(super) fn is_on(&mut self, name: &str) -> bool {
        self.read(name, "true or false", parse_bool) == Some(true)
    }

    pub(super) fn number(&mut self, name: &str) -> Option<u32> {
        self.read(name, "a whole number", |text| text.parse().ok())
    }

    /// Charts write 0 for "no limit".
    pub(super) fn timeout(&mut self, name: &str) -> Option<Duration> {
        let seconds = self
            .read(name, "a number of seconds", |text| text.strip_suffix('s').unwrap_or(text).parse().ok())?;
        Some(if seconds == 0 {
            EndpointTimeouts::MAX
        } else {
            Duration::from_secs(seconds).min(EndpointTimeouts::MAX)
        })
    }
}

/// The spellings that Go accepts.
pub(crate) fn parse_bool(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "1" => Some(true),
        "false" | "f" | "0" => Some(false),
        _ => None,
    }
}
