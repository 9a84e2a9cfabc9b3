//! Parses durations as Go and Kubernetes do.

const SECOND_NS: i64 = 1_000_000_000;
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

/// The OpenAPI format `duration`, in nanoseconds: Go's notation, or words such as `2 days`.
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
