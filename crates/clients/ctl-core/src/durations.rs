//! Parses durations in Go's format: `90s`, `10m`, `1h30m`. A plain number means seconds, and `d` 24 hours.

use std::time::Duration;

use jiff::fmt::friendly::SpanParser;

/// A longer duration could overflow the clock when it is added to the current time.
const LONGEST: Duration = Duration::from_millis(u64::MAX);

/// Parses a duration, such as `1h30m`.
///
/// # Errors
/// The message shows the format.
pub fn parse(text: &str) -> Result<Duration, String> {
    // Go accepts units in any order and jiff does not, so the text is split after each unit.
    let mut terms = text.as_bytes().chunk_by(|a, b| !a.is_ascii_alphabetic() || b.is_ascii_alphabetic());
    let add = |total: Duration, term| total.checked_add(parse_term(str::from_utf8(term).ok()?)?);
    let duration = text.parse().map(Duration::from_secs).ok().or_else(|| terms.try_fold(Duration::ZERO, add));
    duration
        .filter(|duration| !text.is_empty() && *duration <= LONGEST)
        .ok_or_else(|| format!("invalid duration {text:?}: expected a value such as 30s, 10m or 1h30m"))
}

/// Parses a time limit, where 0 means no limit.
pub fn parse_limit(text: &str) -> Result<Duration, String> {
    parse(text).map(|limit| if limit.is_zero() { Duration::MAX } else { limit })
}

/// Parses one number with its unit.
fn parse_term(term: &str) -> Option<Duration> {
    match term.strip_suffix('d') {
        // jiff has no days of a fixed length.
        Some(days) => parse_term(&format!("{days}h"))?.checked_mul(24),
        None => SpanParser::new().parse_unsigned_duration(term).ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_go_durations() {
        for (text, ms) in [
            ("5", 5000),
            ("90s", 90_000),
            ("1h30m", 5_400_000),
            ("250ms", 250),
            ("0s", 0),
            ("2d", 172_800_000),
            ("30m1h", 5_400_000),
            ("1s1d1s", 86_402_000),
            ("007s", 7000),
            ("1.5h", 5_400_000),
            ("18446744073709551615ms", u64::MAX),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_millis(ms)));
        }
        for text in ["", "soon", "1w", "m", "d", "1h30", "-1s", "99999999999999999d", "18446744073709551615"]
        {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
