//! The OpenAPI string formats that are CEL types. Validation shares them, so a rule can read every valid value.

use base64::Engine;
use base64::engine::general_purpose::{GeneralPurpose, PAD};
use jiff::SignedDuration;
use jiff::civil::{Date, DateTime};
pub use xebec_apimachinery::time::parse_duration;

use crate::functions::urls::UrlParts;

pub(crate) const SECOND_NS: i64 = 1_000_000_000;

/// The format `byte`: base64.
#[must_use]
pub fn parse_bytes(text: &str) -> Option<Vec<u8>> {
    const DECODER: GeneralPurpose =
        GeneralPurpose::new(&base64::alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));
    DECODER.decode(text.replace(['\r', '\n'], "")).ok()
}

/// The format `uri`: an absolute URI or an absolute path.
#[must_use]
pub fn is_uri(text: &str) -> bool {
    UrlParts::parse(text).is_some()
}

/// The format `date`, as its midnight.
#[must_use]
pub fn parse_date(text: &str) -> Option<DateTime> {
    let [_, _, _, _, b'-', _, _, b'-', _, _] = text.as_bytes() else { return None };
    text.parse::<Date>().ok().map(DateTime::from)
}

/// The format `date-time` (RFC 3339), in UTC.
#[must_use]
pub fn parse_date_time(text: &str) -> Option<DateTime> {
    let (date, rest) = text.split_once(['T', 't'])?;
    let (time, zone) = rest.split_at(rest.find(['Z', 'z', '+', '-'])?);
    let [_, _, b':', _, _, b':', _, _, ..] = time.as_bytes() else { return None };
    let (time, excess) = time.split_at_checked(time.len().min("00:00:00.000000000".len()))?;
    let offset = if zone.eq_ignore_ascii_case("z") { SignedDuration::ZERO } else { parse_offset(zone)? };
    let local = parse_date(date)?.date().to_datetime(time.parse().ok()?);
    if excess.bytes().all(|digit| digit.is_ascii_digit()) { local.checked_sub(offset).ok() } else { None }
}

/// An offset from UTC, such as `-02:30`.
pub(crate) fn parse_offset(text: &str) -> Option<SignedDuration> {
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let (hours, minutes) = text.strip_prefix(['+', '-']).unwrap_or(text).split_once(':')?;
    let minutes = i64::from(hours.parse::<u8>().ok()?) * 60 + i64::from(minutes.parse::<u8>().ok()?);
    Some(SignedDuration::from_mins(sign * minutes))
}
