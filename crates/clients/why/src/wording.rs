//! Formats lists, counts, quantities and durations for sentences.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;

/// The maximum number of names in a list.
const MAX_LISTED: usize = 4;

/// `Pod web`.
pub(crate) fn kind_and_name(object: &Object) -> String {
    format!("{} {}", object.kind(), object.name())
}

/// `1 pod`, `2 pods`. A negative number counts as 0.
pub(crate) fn count(number: impl TryInto<usize>, noun: &str) -> String {
    let number: usize = number.try_into().unwrap_or_default();
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}s") }
}

/// Each label as `key=value`.
pub(crate) fn label_pairs(labels: &[(&str, &str)]) -> Vec<String> {
    labels.iter().map(|(key, value)| format!("{key}={value}")).collect()
}

/// `a`, `a and b`, `a, b and c`, `a, b, c, d and 3 more`.
pub(crate) fn list<S: AsRef<str>>(items: &[S]) -> String {
    join_with(items, "and")
}

/// `a`, `a or b`.
pub(crate) fn alternatives<S: AsRef<str>>(items: &[S]) -> String {
    join_with(items, "or")
}

fn join_with<S: AsRef<str>>(items: &[S], conjunction: &str) -> String {
    let mut listed: Vec<String> =
        items.iter().take(MAX_LISTED).map(|item| item.as_ref().to_owned()).collect();
    if items.len() > MAX_LISTED {
        listed.push(format!("{} more", items.len() - MAX_LISTED));
    }
    match listed.split_last() {
        None => String::new(),
        Some((last, [])) => last.clone(),
        Some((last, rest)) => format!("{} {conjunction} {last}", rest.join(", ")),
    }
}

/// Selects the singular or plural form, such as `has` or `have`.
pub(crate) fn singular_or_plural(number: usize, one: &'static str, many: &'static str) -> &'static str {
    if number == 1 { one } else { many }
}

/// The time since a timestamp, such as `5m`. `None` if the timestamp is missing.
pub(crate) fn ago(timestamp: &str, now: i64) -> Option<String> {
    time::parse(timestamp).map(|_| time::age(timestamp, now))
}

/// The time since a timestamp as ` for 5m`, or an empty string.
pub(crate) fn since(timestamp: &str, now: i64) -> String {
    ago(timestamp, now).map(|age| format!(" for {age}")).unwrap_or_default()
}

/// A quantity with its resource: `1.5 CPUs`, `64Mi of memory`.
pub(crate) fn amount(resource: &str, amount: i128) -> String {
    let bare = bare_amount(resource, amount);
    match (resource, amount) {
        ("cpu", 1000) => format!("{bare} CPU"),
        ("cpu", _) => format!("{bare} CPUs"),
        _ => format!("{bare} of {resource}"),
    }
}

/// A quantity without its resource.
pub(crate) fn bare_amount(resource: &str, amount: i128) -> String {
    match resource {
        "cpu" => thousandths(amount),
        "memory" | "ephemeral-storage" => format_bytes(amount),
        _ => amount.to_string(),
    }
}

/// Formats thousandths as a decimal number: `2`, `0.25`.
pub(crate) fn thousandths(millis: i128) -> String {
    let sign = if millis < 0 { "-" } else { "" };
    let text = format!("{sign}{}.{:03}", millis.abs() / 1000, millis.abs() % 1000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Formats bytes with the largest suitable suffix.
pub(crate) fn format_bytes(amount: i128) -> String {
    const SUFFIXES: [&str; 5] = ["", "Ki", "Mi", "Gi", "Ti"];
    let mut unit = 0;
    while unit + 1 < SUFFIXES.len() && amount.abs() >= 1 << (10 * (unit + 1)) {
        unit += 1;
    }
    let one = 1_i128 << (10 * unit);
    // Rounded down, so that free amounts are not overstated.
    let tenths = (amount % one) * 10 / one;
    let point = if tenths == 0 { String::new() } else { format!(".{}", tenths.abs()) };
    format!("{}{point}{}", amount / one, SUFFIXES[unit])
}

/// Formats a quoted message for the end of a sentence: on one line, without a final period.
pub(crate) fn inline_message(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ").trim_end_matches('.').to_owned()
}

/// Changes the first letter to upper case.
pub(crate) fn capitalized(sentence: &str) -> String {
    let mut letters = sentence.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// Changes the first letter to lower case, except for names such as `StatefulSet` or `NODE`.
pub(crate) fn uncapitalized(sentence: &str) -> String {
    let mut letters = sentence.chars();
    match (letters.next(), letters.next()) {
        (Some(first), Some(second)) if !second.is_uppercase() => {
            first.to_lowercase().chain(sentence.chars().skip(1)).collect()
        }
        _ => sentence.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_lists_counts_and_amounts() {
        assert_eq!(list(&["a"]), "a");
        assert_eq!(list(&["a", "b", "c"]), "a, b and c");
        assert_eq!(list(&["a", "b", "c", "d", "e", "f"]), "a, b, c, d and 2 more");
        assert_eq!(alternatives(&["a", "b"]), "a or b");
        assert_eq!((count(1, "pod").as_str(), count(0, "pod").as_str()), ("1 pod", "0 pods"));
        assert_eq!(amount("cpu", 64_000), "64 CPUs");
        assert_eq!(amount("cpu", 1000), "1 CPU");
        assert_eq!((amount("cpu", 1900), amount("cpu", -250)), ("1.9 CPUs".into(), "-0.25 CPUs".into()));
        assert_eq!(amount("example.com/gpu", 2), "2 of example.com/gpu");
        assert_eq!(amount("memory", 64 << 20), "64Mi of memory");
        assert_eq!(format_bytes((3 << 30) + (1 << 29)), "3.5Gi");
        assert_eq!(
            (format_bytes(0), format_bytes(1023), format_bytes(-(1 << 20))),
            ("0".into(), "1023".into(), "-1Mi".into())
        );
        assert_eq!(inline_message(" a\n b. "), "a b");
        assert_eq!((uncapitalized("Give it"), uncapitalized("`x` y")), ("give it".into(), "`x` y".into()));
    }
}
