//! Parses the TOML configuration of masters and nodes. An error names the line and its text.

use serde::de::DeserializeOwned;

use crate::text_file;

/// Parses a configuration. `lookup` returns the values of `${NAME}`. An error quotes no line of the `secret_tables`.
///
/// # Errors
/// The invalid line, or the variable that is not set.
pub fn parse<T: DeserializeOwned>(
    text: &str,
    secret_tables: &[&str],
    lookup: &dyn Fn(&str) -> Option<String>,
) -> Result<T, String> {
    let text = expand(text, lookup)?;
    toml::from_str(&text).map_err(|error| describe_error(&text, &error, secret_tables))
}

/// Describes a parse error in one line, with the line's number and text.
fn describe_error(text: &str, error: &toml::de::Error, secret_tables: &[&str]) -> String {
    let message = error.message().replace('\n', ", ");
    // The error of a missing key has no position.
    let before = error.span().filter(|span| span.start > 0).and_then(|span| text.get(..span.start));
    let Some(before) = before else { return message };
    let number = before.matches('\n').count();
    match text.lines().nth(number) {
        Some(line) => {
            let hint =
                text_file::explain_stray_character(line).map(|why| format!("; {why}")).unwrap_or_default();
            if secret_tables.iter().any(|table| is_in_table(before, line, table)) {
                return format!("line {}: {}{hint}", number + 1, without_value(&message));
            }
            format!("line {} ({}): {message}{hint}", number + 1, line.trim())
        }
        None => format!("line {number}: {message}"),
    }
}

fn is_in_table(before: &str, line: &str, table: &str) -> bool {
    let header = before.lines().rfind(|line| line.trim_start().starts_with('['));
    line.contains(table) || header.is_some_and(|header| header.contains(table))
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
