//! Regular expressions that users write. They are small, and match in linear time.
//!
//! As in nginx, they match bytes. `regex_lite` takes only text, so each byte becomes the character with its number.

use regex_lite::{Regex, RegexBuilder};

/// A pattern counts as the first of these sizes that its compiled form fits into.
const SIZE_CLASSES: [usize; 2] = [4 << 10, 16 << 10];
const MAX_SOURCE_BYTES: usize = 1024;
const MAX_GROUPS: usize = 15;

/// Why a pattern is not used.
#[derive(Debug, thiserror::Error)]
pub(super) enum PatternError {
    #[error("{0}: write it in the syntax of RE2, and split it if it is large")]
    Invalid(#[from] regex_lite::Error),
    #[error("the pattern has more than {MAX_SOURCE_BYTES} bytes or {MAX_GROUPS} groups: split it")]
    TooLarge,
    #[error("the namespace has too many patterns: remove some, or use plain paths")]
    TooMany,
}

/// Bytes in the form that patterns match.
#[derive(Debug)]
pub(super) struct ByteText(pub(super) String);

impl ByteText {
    pub(super) fn new(bytes: impl IntoIterator<Item = u8>) -> Self {
        Self(bytes.into_iter().map(char::from).collect())
    }

    /// The bytes that a part of such a text stands for.
    pub(super) fn bytes_of(part: &str) -> Vec<u8> {
        part.chars().filter_map(|character| u8::try_from(character).ok()).collect()
    }
}

/// A compiled regular expression.
#[derive(Debug)]
pub(super) struct Pattern {
    regex: Regex,
    /// Bounds its memory, and the work for each byte of a text.
    pub(super) size_bytes: usize,
}

impl Pattern {
    pub(super) const MAX_SIZE_BYTES: usize = SIZE_CLASSES[1];

    /// A pattern that matches the start of a path, ignoring case.
    pub(super) fn for_path(source: &str) -> Result<Self, PatternError> {
        Self::new(&format!("(?i)^{source}"))
    }

    pub(super) fn new(source: &str) -> Result<Self, PatternError> {
        if source.len() > MAX_SOURCE_BYTES {
            return Err(PatternError::TooLarge);
        }
        let mut builder = RegexBuilder::new(&ByteText::new(source.bytes()).0);
        let mut build =
            |size_bytes| builder.size_limit(size_bytes).build().map(|regex| Self { regex, size_bytes });
        let pattern = build(SIZE_CLASSES[0]).or_else(|_| build(SIZE_CLASSES[1]))?;
        // The whole match counts as a capture.
        if pattern.regex.captures_len() > MAX_GROUPS + 1 { Err(PatternError::TooLarge) } else { Ok(pattern) }
    }

    pub(super) fn is_match(&self, text: &ByteText) -> bool {
        self.regex.is_match(&text.0)
    }

    pub(super) fn captures<'t>(&self, text: &'t ByteText) -> Option<regex_lite::Captures<'t>> {
        self.regex.captures(&text.0)
    }
}
