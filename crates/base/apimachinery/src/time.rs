//! Parses and prints timestamps, and prints ages as `kubectl` does. There is no clock here.

mod duration_text;

use jiff::Timestamp;

pub use self::duration_text::{parse_duration, parse_go_duration};

/// Formats a time as `metav1.Time`, in whole seconds: `2026-11-24T10:00:00Z`.
#[must_use]
pub fn rfc3339(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Formats a time as `metav1.MicroTime`: `2026-11-24T10:00:00.000000Z`.
#[must_use]
pub fn rfc3339_micro(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%S.%6fZ").to_string()
}

/// Parses either format; `None` for anything else.
#[must_use]
pub fn parse(text: &str) -> Option<Timestamp> {
    text.parse().ok()
}

/// The time since `then` (RFC 3339) at `now` (Unix seconds), as in kubectl's AGE column; `<unknown>` if
/// `then` is not a time.
#[must_use]
pub fn age(then: &str, now: i64) -> String {
    parse(then).map_or_else(|| "<unknown>".to_owned(), |then| human_duration(now - then.as_second()))
}

/// A duration as Kubernetes' `duration.HumanDuration` prints it: two to three digits.
#[must_use]
pub fn human_duration(seconds: i64) -> String {
    let minutes = seconds / 60;
    let hours = seconds / 3600;
    let days = hours / 24;
    match seconds {
        // Clocks differ slightly: a time up to a second in the future counts as now.
        ..=-2 => "<invalid>".to_owned(),
        -1 => "0s".to_owned(),
        _ if seconds < 120 => format!("{seconds}s"),
        _ if minutes < 10 => two_units(minutes, "m", seconds % 60, "s"),
        _ if minutes < 180 => format!("{minutes}m"),
        _ if hours < 8 => two_units(hours, "h", minutes % 60, "m"),
        _ if hours < 48 => format!("{hours}h"),
        _ if hours < 24 * 8 => two_units(days, "d", hours % 24, "h"),
        _ if hours < 24 * 365 * 2 => format!("{days}d"),
        _ if hours < 24 * 365 * 8 => two_units(days / 365, "y", days % 365, "d"),
        _ => format!("{}y", days / 365),
    }
}

fn two_units(big: i64, big_unit: &str, small: i64, small_unit: &str) -> String {
    if small == 0 { format!("{big}{big_unit}") } else { format!("{big}{big_unit}{small}{small_unit}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_read_as_in_kubectl() {
        const MINUTE: i64 = 60;
        const HOUR: i64 = 3600;
        const DAY: i64 = 24 * HOUR;
        let cases = [
            (-2, "<invalid>"),
            (-1, "0s"),
            (0, "0s"),
            (119, "119s"),
            (120, "2m"),
            (9 * MINUTE + 59, "9m59s"),
            (10 * MINUTE + 59, "10m"),
            (179 * MINUTE, "179m"),
            (3 * HOUR, "3h"),
            (3 * HOUR + 5 * MINUTE, "3h5m"),
            (8 * HOUR + 5 * MINUTE, "8h"),
            (47 * HOUR, "47h"),
            (2 * DAY, "2d"),
            (7 * DAY + 3 * HOUR, "7d3h"),
            (8 * DAY + 3 * HOUR, "8d"),
            (729 * DAY, "729d"),
            (730 * DAY, "2y"),
            (731 * DAY, "2y1d"),
            (9 * 365 * DAY, "9y"),
        ];
        for (seconds, text) in cases {
            assert_eq!(human_duration(seconds), text, "{seconds}");
        }
    }

    #[test]
    fn times_match_kubernetes() {
        let time = parse("2026-11-24T11:00:00.5+01:00").expect("a time");
        assert_eq!(rfc3339(time), "2026-11-24T10:00:00Z");
        assert_eq!(rfc3339_micro(time), "2026-11-24T10:00:00.500000Z");
        assert_eq!(age("2026-11-24T10:00:00Z", time.as_second() + 5), "5s");
        assert_eq!((age("", 0).as_str(), parse("yesterday")), ("<unknown>", None));
    }
}
