//! The records of a PAX header: `LENGTH KEY=VALUE\n`. Only the length ends a record, since a value may contain
//! any byte.
//!
//! <https://pubs.opengroup.org/onlinepubs/9699919799/utilities/pax.html#tag_20_92_13_03>

use std::iter;

use rustix::fs::Timespec;

use super::LayerError;

const INVALID_RECORD: LayerError = LayerError::InvalidHeader("PAX record");

/// Valid records, as they were read.
#[derive(Default)]
pub(in crate::image::layer) struct PaxRecords(Vec<u8>);

impl PaxRecords {
    pub(super) fn parse(bytes: Vec<u8>) -> Result<PaxRecords, LayerError> {
        let mut rest = bytes.as_slice();
        while !rest.is_empty() {
            take_record(&mut rest).ok_or(INVALID_RECORD)?;
        }
        Ok(PaxRecords(bytes))
    }

    /// The names and values of extended attributes.
    pub(in crate::image::layer) fn xattrs(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.iter().filter_map(|(key, value)| Some((key.strip_prefix(b"SCHILY.xattr.")?, value)))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let mut rest = self.0.as_slice();
        iter::from_fn(move || take_record(&mut rest))
    }

    /// The last value of a key. An empty one leaves the header's field in force.
    pub(in crate::image::layer) fn get(&self, key: &str) -> Option<&[u8]> {
        let (_, value) = self.iter().filter(|(other, _)| *other == key.as_bytes()).last()?;
        (!value.is_empty()).then_some(value)
    }

    pub(super) fn number(&self, key: &str) -> Result<Option<i64>, LayerError> {
        self.get(key).map(|value| parse_decimal(value).ok_or(INVALID_RECORD)).transpose()
    }

    pub(super) fn time(&self, key: &str) -> Result<Option<Timespec>, LayerError> {
        self.get(key).map(|value| parse_time(value).ok_or(INVALID_RECORD)).transpose()
    }
}

fn take_record<'a>(records: &mut &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    let (digits, _) = split_at_byte(records, b' ')?;
    let (record, rest) = records.split_at_checked(parse_decimal(digits)?.try_into().ok()?)?;
    let (key, value) = split_at_byte(record.get(digits.len() + 1..)?.strip_suffix(b"\n")?, b'=')?;
    *records = rest;
    (!key.is_empty() && !key.contains(&0)).then_some((key, value))
}

fn split_at_byte(bytes: &[u8], separator: u8) -> Option<(&[u8], &[u8])> {
    let index = bytes.iter().position(|byte| *byte == separator)?;
    Some((&bytes[..index], &bytes[index + 1..]))
}

pub(super) fn parse_decimal(digits: &[u8]) -> Option<i64> {
    str::from_utf8(digits).ok()?.parse().ok()
}

/// Seconds with a fraction of any length. A negative time loses its fraction.
fn parse_time(text: &[u8]) -> Option<Timespec> {
    let (seconds, fraction) = split_at_byte(text, b'.').unwrap_or((text, b""));
    if !fraction.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let digits = fraction.iter().chain(iter::repeat(&b'0')).take(9);
    let nanoseconds = digits.fold(0, |number, digit| number * 10 + i64::from(digit - b'0'));
    Some(Timespec {
        tv_sec: parse_decimal(seconds)?,
        tv_nsec: if text.starts_with(b"-") { 0 } else { nanoseconds },
    })
}
