//! Regular expressions that users write. They are small, and match in linear time.
//!
//! As in nginx, they match bytes. `regex_lite` takes only text, so each byte becomes the character with its number.

use http::StatusCode;
use regex_lite::{Regex, RegexBuilder};

use crate::ErrorReason;

/// A pattern counts as the first of these sizes that its compiled form fits into.
const SIZE_CLASSES: [usize; 2] = [4 << 10, 16 << 10];
const MAX_SOURCE_BYTES: usize = 1024;
const MAX_GROUPS: usize = 15;
/// The limit for the compiled patterns of a namespace: 1,024 of the usual size.
const MAX_NAMESPACE_BYTES: usize = 4 << 20;
/// The limit for one request: the sizes of the tried patterns, times the lengths of their texts.
const MAX_WORK: usize = 128 << 20;
const SCAN_WORK_PER_BYTE: usize = 32;
const TOO_MUCH_WORK: ErrorReason =
    ErrorReason::new(StatusCode::URI_TOO_LONG, "the request is too long for the patterns of this host");

/// Why a pattern is not used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PatternError {
    #[error("{0}: write it in the syntax of RE2, and split it if it is large")]
    Invalid(#[from] regex_lite::Error),
    #[error("the pattern has more than {MAX_SOURCE_BYTES} bytes or {MAX_GROUPS} groups: split it")]
    TooLarge,
    #[error("the namespace has too many patterns: remove some, or use plain paths")]
    TooMany,
}

/// Bytes in the form that patterns match.
#[derive(Debug)]
pub(crate) struct ByteText(pub(crate) String);

impl ByteText {
    pub(crate) fn new(bytes: impl IntoIterator<Item = u8>) -> Self {
        Self(bytes.into_iter().map(char::from).collect())
    }

    /// The bytes that a part of such a text stands for.
    pub(crate) fn bytes_of(part: &str) -> Vec<u8> {
        part.chars().filter_map(|character| u8::try_from(character).ok()).collect()
    }
}

/// A compiled regular expression.
#[derive(Debug)]
pub(crate) struct BoundedRegex {
    regex: Regex,
    /// Bounds its memory, and the work for each byte of a text.
    size_bytes: usize,
}

impl BoundedRegex {
    pub(crate) fn new(source: &str) -> Result<Self, PatternError> {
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

    pub(crate) fn is_match(&self, text: &ByteText) -> bool {
        self.regex.is_match(&text.0)
    }

    pub(crate) fn captures<'t>(&self, text: &'t ByteText) -> Option<regex_lite::Captures<'t>> {
        self.regex.captures(&text.0)
    }
}

/// Counts the memory of one namespace's patterns.
#[derive(Default)]
pub(crate) struct PatternAllowance {
    used_bytes: usize,
}

impl PatternAllowance {
    pub(crate) fn compile(&mut self, source: &str) -> Result<BoundedRegex, PatternError> {
        if self.is_exhausted() {
            return Err(PatternError::TooMany);
        }
        let pattern = BoundedRegex::new(source);
        self.used_bytes += pattern.as_ref().map_or(SIZE_CLASSES[1], |pattern| pattern.size_bytes);
        pattern
    }

    /// Counts the patterns of `other` too.
    pub(crate) fn add(&mut self, other: &Self) {
        self.used_bytes += other.used_bytes;
    }

    /// Whether a pattern may have been refused.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.used_bytes >= MAX_NAMESPACE_BYTES
    }
}

/// Counts the work of finding one request's rule. Beyond the limit the request fails, so that no other rule serves it.
#[derive(Default)]
pub(crate) struct MatchBudget {
    work: usize,
}

impl MatchBudget {
    pub(crate) fn try_match(&mut self, pattern: &BoundedRegex, text: &ByteText) -> Result<bool, ErrorReason> {
        self.spend(pattern.size_bytes * text.0.len()).map(|()| pattern.is_match(text))
    }

    /// For a plain pass over a text.
    pub(crate) fn spend_on_scan(&mut self, bytes: usize) -> Result<(), ErrorReason> {
        self.spend(SCAN_WORK_PER_BYTE * bytes)
    }

    fn spend(&mut self, work: usize) -> Result<(), ErrorReason> {
        self.work += work;
        if self.work > MAX_WORK { Err(TOO_MUCH_WORK) } else { Ok(()) }
    }
}
