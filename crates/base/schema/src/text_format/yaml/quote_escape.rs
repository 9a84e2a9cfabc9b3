//! Supports the escape `\'` in double quotes, which the parsers of Kubernetes accept and the parser
//! used here rejects.
//!
//! Before parsing, such an escape gets a second backslash and a marker, which are valid in every
//! scalar style. Both are removed from the parsed strings.

use std::borrow::Cow;

/// A text that the parser accepts.
pub(super) struct EscapedQuotes<'t> {
    pub(super) text: Cow<'t, str>,
    /// The marker in front of each such quote.
    added: Option<String>,
}

impl<'t> EscapedQuotes<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        // The marker is a character without a meaning that does not occur in the text.
        let mark = if text.contains("\\'") {
            ('\u{e000}'..='\u{e01f}').find(|&it| !text.contains(it))
        } else {
            None
        };
        let Some(mark) = mark else { return Self { text: Cow::Borrowed(text), added: None } };
        let added = format!("\\{mark}");
        let mut escaped = String::with_capacity(text.len() + text.len() / 8);
        let mut is_escape = false;
        for letter in text.chars() {
            if is_escape && letter == '\'' {
                escaped.push_str(&added);
            }
            is_escape = letter == '\\' && !is_escape;
            escaped.push(letter);
        }
        Self { text: Cow::Owned(escaped), added: Some(added) }
    }

    /// Restores the original string from a parsed one.
    pub(super) fn restore(&self, parsed: String) -> String {
        match &self.added {
            Some(added) if parsed.contains(added.as_str()) => parsed.replace(added.as_str(), ""),
            _ => parsed,
        }
    }
}
