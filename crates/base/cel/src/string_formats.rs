//! The OpenAPI string formats that are CEL types. Validation shares them, so a rule can read every valid value.

use base64::Engine;
use base64::engine::general_purpose::{GeneralPurpose, PAD};
use jiff::SignedDuration;
use jiff::civil::{Date, DateTime};

use crate::functions::urls::UrlParts;

pub(crate) const SECOND_NS: i64 = 1_000_000_000;
/// The units of a duration: Go's symbols, other symbols, the start of the word, and nanoseconds.
const DURATION_UNITS: [(&[&str], &[&str], &str, i64); 8] = [
    (&["ns"], &[], "nano", 1),
    (&["us", "µs", "μs"], &[], "micro", 1_000),
    (&["ms"], &[], "milli", 1_000_000),
    (&["s"], &[], "sec", SECOND_NS),
    (&["m"], &[], "min", 60 * SECOND_NS),
    (&["h"], &["hr"], "hour", 3_600 * SECOND_NS),
    (&[], &["d"], "day", 86_400 * SECOND_NS),
    (&[], &["w", "wk"], "week", 604_800 * SECOND_NS),
];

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
    let (sign, rest) = split_sign(text);
    let (hours, minutes) = rest.split_once(':')?;
    let minutes = i64::from(hours.parse::<u8>().ok()?) * 60 + i64::from(minutes.parse::<u8>().ok()?);
    Some(SignedDuration::from_mins(sign * minutes))
}

/// The format `duration`, in nanoseconds: Go's notation, or words such as `2 days`.
#[must_use]
pub fn parse_duration(text: &str) -> Option<i64> {
    parse_go_duration(text).or_else(|| parse_worded_duration(text))
}

/// A duration such as `-1h2.5s`, in nanoseconds.
#[must_use]
pub fn parse_go_duration(text: &str) -> Option<i64> {
    let (sign, mut rest) = split_sign(text);
    if rest == "0" {
        return Some(0);
    }
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let mut total: i64 = 0;
    loop {
        let number = take_while(&mut rest, is_numeric);
        let symbol = take_while(&mut rest, |c| !is_numeric(c));
        let (.., unit_ns) = DURATION_UNITS.iter().find(|(symbols, ..)| symbols.contains(&symbol))?;
        total = total.checked_add(sign * scale(number, *unit_ns)?)?;
        if rest.is_empty() {
            return Some(total);
        }
    }
}

/// Multiplies a decimal number. Its whole part stays exact.
fn scale(number: &str, factor: i64) -> Option<i64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let whole: i64 = if whole.is_empty() && !fraction.is_empty() { 0 } else { whole.parse().ok()? };
    let fraction: f64 = format!("0.{fraction}").parse().ok()?;
    whole.checked_mul(factor)?.checked_add((fraction * factor as f64).round() as i64)
}

/// Like Kubernetes, this skips whatever is no number with a unit.
fn parse_worded_duration(mut rest: &str) -> Option<i64> {
    let mut total = None;
    while !rest.is_empty() {
        take_while(&mut rest, |c| !c.is_ascii_digit());
        let number = take_while(&mut rest, |c| c.is_ascii_digit());
        rest = rest.trim_start();
        let word = &*take_while(&mut rest, char::is_alphabetic).to_lowercase();
        let unit = DURATION_UNITS.iter().find(|(go, other, start, _)| {
            go.contains(&word) || other.contains(&word) || word.starts_with(start)
        });
        if let Some((.., unit_ns)) = unit {
            total =
                Some(number.parse::<i64>().ok()?.saturating_mul(*unit_ns).saturating_add(total.unwrap_or(0)));
        }
    }
    total
}

fn split_sign(text: &str) -> (i64, &str) {
    (if text.starts_with('-') { -1 } else { 1 }, text.strip_prefix(['+', '-']).unwrap_or(text))
}

fn take_while<'t>(rest: &mut &'t str, belongs: impl Fn(char) -> bool) -> &'t str {
    let (taken, after) = rest.split_at(rest.find(|c| !belongs(c)).unwrap_or(rest.len()));
    *rest = after;
    taken
}
