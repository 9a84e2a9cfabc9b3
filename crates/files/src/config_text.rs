//! Parses the TOML configuration of masters and nodes. An error names the line and its text.

use serde::de::DeserializeOwned;

use crate::text_file;

/// Parses a configuration. `lookup` returns the values of `${NAME}`.
///
/// # Errors
/// The invalid line, or the variable that is not set.
pub fn parse<T: DeserializeOwned>(text: &str, lookup: &dyn Fn(&str) -> Option<String>) -> Result<T, String> {
    let text = expand(text, lookup)?;
    toml::from_str(&text).map_err(|error| describe_error(&text, &error))
}

/// Describes a parse error in one line, with the line's number and text.
fn describe_error(text: &str, error: &toml::de::Error) -> String {
    let message = error.message().replace('\n', ", ");
    // The error of a missing key has no position.
    let before = error.span().filter(|span| span.start > 0).and_then(|span| text.get(..span.start));
    let Some(before) = before else { return message };
    let number = before.matches('\n').count();
    match text.lines().nth(number) {
        Some(line) => {
            let hint =
                text_file::explain_stray_character(line).map(|why| format!("; {why}")).unwrap_or_default();
            if may_hold_credentials(before, line) {
                return format!("line {}: {}{hint}", number + 1, without_value(&message));
            }
            format!("line {} ({}): {message}{hint}", number + 1, line.trim())
        }
        None => format!("line {number}: {message}"),
    }
}

/// Whether a line belongs to a node's `registries`, the only table with passwords.
fn may_hold_credentials(before: &str, line: &str) -> bool {
    let header = before.lines().rfind(|line| line.trim_start().starts_with('['));
    line.contains("registries") || header.is_some_and(|header| header.contains("registries"))
}

/// Removes the value from serde's `invalid type: integer 1234, expected a string`.
fn without_value(message: &str) -> String {
    match message.strip_prefix("invalid type").and_then(|rest| rest.rsplit_once(", expected ")) {
        Some((_, expected)) => format!("invalid type, expected {expected}"),
        None => message.to_owned(),
    }
}

/// Replaces `${NAME}`. An unset variable is an error, not an empty string.
fn expand(text: &str, lookup: &dyn Fn(&str) -> Option<String>) -> Result<String, String> {
    let mut out = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("${") {
        let (name, tail) = after.split_once('}').ok_or("\"${\" has no closing \"}\"")?;
        out.push_str(before);
        out.push_str(
            &lookup(name).ok_or_else(|| format!("${{{name}}}: environment variable {name} is not set"))?,
        );
        rest = tail;
    }
    out.push_str(rest);
    Ok(out)
}
