//! Parses one header field, as far as it affects the framing.

use super::{RequestRejection, refuse};

/// The maximum number of digits in a Content-Length, which keeps it within 63 bits.
const MAX_DIGITS: usize = 18;

/// The meaning of a field for the framing.
pub(super) enum FramingField {
    Host,
    ContentLength(u64),
    Chunked,
    Upgrade,
    Other,
}

/// Parses `name: value`.
pub(super) fn parse(line: &[u8]) -> Result<FramingField, RequestRejection> {
    if matches!(line.first(), Some(b' ' | b'\t')) {
        return refuse(400, "a header field is folded over two lines");
    }
    let colon = line.iter().position(|byte| *byte == b':');
    let Some((name, value)) = colon.map(|colon| (&line[..colon], &line[colon + 1..])) else {
        return refuse(400, "a header field has no colon");
    };
    if !is_token(name) {
        return refuse(400, "invalid characters in a header field name");
    }
    if value.iter().any(|byte| byte.is_ascii_control() && *byte != b'\t') {
        return refuse(400, "control characters in a header field value");
    }
    classify(name, value.trim_ascii())
}

fn classify(name: &[u8], value: &[u8]) -> Result<FramingField, RequestRejection> {
    // The length alone rules out most other fields.
    let is = |known: &[u8]| name.eq_ignore_ascii_case(known);
    Ok(match name.len() {
        4 if is(b"host") => FramingField::Host,
        7 if is(b"upgrade") => FramingField::Upgrade,
        14 if is(b"content-length") => FramingField::ContentLength(length(value)?),
        17 if is(b"transfer-encoding") && value.eq_ignore_ascii_case(b"chunked") => FramingField::Chunked,
        17 if is(b"transfer-encoding") => {
            return refuse(400, "unsupported Transfer-Encoding: only chunked is allowed");
        }
        _ => FramingField::Other,
    })
}

fn length(value: &[u8]) -> Result<u64, RequestRejection> {
    let digits = !value.is_empty() && value.len() <= MAX_DIGITS && value.iter().all(u8::is_ascii_digit);
    if !digits {
        return refuse(400, "Content-Length is not a valid number");
    }
    Ok(value.iter().fold(0, |sum, digit| sum * 10 + u64::from(digit - b'0')))
}

/// A `token` of RFC 9110, section 5.6.2.
pub(super) fn is_token(text: &[u8]) -> bool {
    let is_token_byte = |byte: &u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(byte);
    !text.is_empty() && text.iter().all(is_token_byte)
}
