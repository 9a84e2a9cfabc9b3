//! Parses a point in the past: a revision, an age, or a time in the user's zone.

use anyhow::{Context as _, Result, ensure};
use jiff::{Timestamp, ZonedDateTime, civil};
use xebec_history::Moment;

use super::durations;

/// Parses what the user wrote. A time without a date is today if it has passed, and otherwise yesterday.
pub(crate) fn parse(text: &str, now: &ZonedDateTime) -> Result<Moment> {
    let moment =
        text.parse().ok().or_else(|| parse_relative(text, now).map(Moment::Time)).with_context(|| {
            format!("{text:?} is no revision or time: write it like 4711, 10m, 14:02 or \"2026-01-31 14:02\"")
        })?;
    let is_ahead =
        matches!(moment, Moment::Time(time) if time.as_second() > now.timestamp().as_second() + 60);
    ensure!(!is_ahead, "{text:?} is in the future: it is {} now", now.strftime("%F %T %Z"));
    Ok(moment)
}

fn parse_relative(text: &str, now: &ZonedDateTime) -> Option<Timestamp> {
    // Text with a colon is a time of day, although the parser of durations accepts 14:02:03 too.
    if !text.contains(':')
        && let Ok(age) = durations::parse(text)
    {
        return now.timestamp().checked_sub(age).ok();
    }
    let local = text.parse::<civil::DateTime>().ok().or_else(|| {
        let time =
            ["%H:%M:%S", "%H:%M"].into_iter().find_map(|format| civil::Time::strptime(format, text).ok())?;
        Some(if time <= now.time() { now.date() } else { now.date().yesterday().ok()? }.to_datetime(time))
    })?;
    now.time_zone().to_timestamp(local).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_in_the_zone_of_the_user() {
        let now = "2026-01-31T15:00:00+02:00[+02:00]".parse().expect("a time");
        for (text, expected) in [
            ("4711", "4711"),
            ("1h30m", "2026-01-31T11:30:00Z"),
            ("9:02", "2026-01-31T07:02:00Z"),
            ("16:02:03", "2026-01-30T14:02:03Z"),
            ("2026-01-29 14:02", "2026-01-29T12:02:00Z"),
            ("2026-01-29", "2026-01-28T22:00:00Z"),
            ("2026-01-29T14:02:00Z", "2026-01-29T14:02:00Z"),
        ] {
            assert_eq!(parse(text, &now).expect(text).to_string(), expected);
        }
        for text in ["", "noon", "-1", "25:00", "2027-01-01", "9999999d"] {
            assert!(parse(text, &now).is_err(), "{text}");
        }
    }
}
