//! Kubernetes' dialect of cron. Croner's differs, so it gets each field as `*` or as a list of numbers.

use std::collections::BTreeSet;

use croner::Cron;
use xebec_apimachinery::time::parse_go_duration;

use super::Recurrence;

const NANOSECONDS_PER_SECOND: i64 = 1_000_000_000;

/// The values that a field of a schedule accepts.
struct CronField {
    min: usize,
    max: usize,
    /// The names of the values from `min` on.
    names: &'static str,
}

const FIELDS: [CronField; 5] = [
    CronField { min: 0, max: 59, names: "" },
    CronField { min: 0, max: 23, names: "" },
    CronField { min: 1, max: 31, names: "" },
    CronField { min: 1, max: 12, names: "jan feb mar apr may jun jul aug sep oct nov dec" },
    CronField { min: 0, max: 6, names: "sun mon tue wed thu fri sat" },
];

pub(super) fn parse(text: &str) -> Result<Recurrence, String> {
    if text.contains("TZ") {
        return Err("cannot use TZ or CRON_TZ in schedule, use timeZone field instead".to_owned());
    }
    if let Some(duration) = text.strip_prefix("@every ") {
        let duration_ns = parse_go_duration(duration)
            .ok_or_else(|| format!("failed to parse duration {text}: expected a value such as 1h30m"))?;
        return Ok(Recurrence::Interval { seconds: (duration_ns / NANOSECONDS_PER_SECOND).max(1) });
    }
    let words: Vec<&str> = expand_descriptor(text)?.split_whitespace().collect();
    if words.len() != FIELDS.len() {
        return Err(format!(
            "expected exactly 5 fields, found {}: minute hour day month weekday",
            words.len()
        ));
    }
    let lists: Result<Vec<String>, String> =
        FIELDS.iter().zip(words).map(|(field, word)| field.expand(word)).collect();
    let cron = lists?.join(" ").parse::<Cron>().map_err(|error| error.to_string())?;
    Ok(Recurrence::Calendar(Box::new(cron)))
}

fn expand_descriptor(text: &str) -> Result<&str, String> {
    match text {
        "@yearly" | "@annually" => Ok("0 0 1 1 *"),
        "@monthly" => Ok("0 0 1 * *"),
        "@weekly" => Ok("0 0 * * 0"),
        "@daily" | "@midnight" => Ok("0 0 * * *"),
        "@hourly" => Ok("0 * * * *"),
        _ if text.starts_with('@') => Err(format!("unrecognized descriptor: {text}")),
        _ => Ok(text),
    }
}

impl CronField {
    /// A wildcard differs from the list of all values: if neither the day nor the weekday is a
    /// wildcard, one of them has to match and not both.
    fn expand(&self, word: &str) -> Result<String, String> {
        let mut values = BTreeSet::new();
        let mut has_wildcard = false;
        for term in word.split(',').filter(|term| !term.is_empty()) {
            let (first, last, step) = self.parse_term(term)?;
            self.check_term(first, last, step).map_err(|defect| format!("{defect}: {term}"))?;
            has_wildcard |= step == 1 && term.starts_with(['*', '?']);
            values.extend((first..=last).step_by(step));
        }
        if values.is_empty() {
            return Err(format!("a field needs at least one value: {word}"));
        }
        let numbers: Vec<String> = values.iter().map(ToString::to_string).collect();
        Ok(if has_wildcard { "*".to_owned() } else { numbers.join(",") })
    }

    /// The first value, the last value and the step.
    fn parse_term(&self, term: &str) -> Result<(usize, usize, usize), String> {
        let (range, step) = match term.split_once('/') {
            Some((range, step)) => (range, Some(parse_number(step)?)),
            None => (term, None),
        };
        let (first, last) = match range.splitn(3, '-').collect::<Vec<_>>()[..] {
            ["*" | "?", ..] => (self.min, self.max),
            [first] if step.is_some() => (self.parse_value(first)?, self.max),
            [only] => self.parse_value(only).map(|value| (value, value))?,
            [first, last] => (self.parse_value(first)?, self.parse_value(last)?),
            _ => return Err(format!("too many hyphens: {term}")),
        };
        Ok((first, last, step.unwrap_or(1)))
    }

    fn check_term(&self, first: usize, last: usize, step: usize) -> Result<(), String> {
        if first < self.min {
            Err(format!("beginning of range ({first}) below minimum ({})", self.min))
        } else if last > self.max {
            Err(format!("end of range ({last}) above maximum ({})", self.max))
        } else if first > last {
            Err(format!("beginning of range ({first}) beyond end of range ({last})"))
        } else if step == 0 {
            Err("step of range should be a positive number".to_owned())
        } else {
            Ok(())
        }
    }

    fn parse_value(&self, text: &str) -> Result<usize, String> {
        let position = self.names.split_whitespace().position(|name| name.eq_ignore_ascii_case(text));
        position.map_or_else(|| parse_number(text), |position| Ok(self.min + position))
    }
}

fn parse_number(text: &str) -> Result<usize, String> {
    text.parse().map_err(|_| format!("failed to parse int from {text}"))
}
