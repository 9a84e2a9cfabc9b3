//! Normalizes boolean flags. kubectl accepts `--all=true` and `--all=false`; clap only accepts `--all`.
//! `--flag=true` becomes `--flag`, and `--flag=false` is removed, before clap parses the command line.

use std::ffi::{OsStr, OsString};

use clap::{ArgAction, Command};

use crate::cli::completion;

/// Returns the command line with normalized boolean flags. The first word is the program's name.
pub(crate) fn normalize_bool_flags(
    mut command: Command,
    words: impl IntoIterator<Item = OsString>,
) -> Vec<OsString> {
    command.build();
    let mut current = command;
    let mut normalized = Vec::new();
    let mut words = words.into_iter();
    normalized.extend(words.next());
    // The previous word is an option that takes this word as its value.
    let mut is_value = false;
    for word in words.by_ref() {
        if word == "--" {
            // Everything after `--` belongs to the command that runs in the container.
            normalized.push(word);
            break;
        }
        // An option with an optional value has none if another option follows.
        if std::mem::take(&mut is_value) && !word.to_string_lossy().starts_with('-') {
            normalized.push(word);
            continue;
        }
        match bool_flag_value(&current, &word) {
            Some((option, true)) => normalized.push(option),
            Some((_, false)) => {}
            None => {
                let text = word.to_str().unwrap_or_default();
                if text.starts_with('-') {
                    is_value = completion::find_option(&current, text)
                        .is_some_and(|option| completion::takes_value(&option));
                } else if let Some(next) = current.find_subcommand(text).cloned() {
                    current = next;
                }
                normalized.push(word);
            }
        }
    }
    normalized.extend(words);
    normalized
}

/// Parses `--flag=VALUE` for a flag that takes no value: the flag, and VALUE as a boolean.
fn bool_flag_value(command: &Command, word: &OsStr) -> Option<(OsString, bool)> {
    let (option, value) = word.to_str()?.split_once('=')?;
    let value = match value {
        "true" | "True" | "TRUE" | "t" | "T" | "1" => true,
        "false" | "False" | "FALSE" | "f" | "F" | "0" => false,
        _ => return None,
    };
    let found = completion::find_option(command, option)?;
    matches!(found.get_action(), ArgAction::SetTrue).then(|| (option.into(), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalizes_boolean_flags() {
        let cases = [
            ("logs web --all-containers=true", "logs web --all-containers"),
            (
                "delete pod web --ignore-not-found=true --wait=false",
                "delete pod web --ignore-not-found --wait=false",
            ),
            ("-n rollout get pods -A=false --watch=false --watch=0", "-n rollout get pods"),
            ("rollout status deploy/web --watch=false", "rollout status deploy/web --watch=false"),
            ("get pods -l a --watch=soon", "get pods -l a --watch=soon"),
            ("delete pod web --wait --now=true", "delete pod web --wait --now"),
            ("exec web -- ls --all=true", "exec web -- ls --all=true"),
            ("label pod web --overwrite=true tier=true", "label pod web --overwrite tier=true"),
        ];
        for (words, expected) in cases {
            let words = std::iter::once("xctl").chain(words.split(' ')).map(OsString::from);
            let normalized = normalize_bool_flags(crate::cli::help::command(), words);
            let normalized: Vec<&str> = normalized.iter().skip(1).filter_map(|word| word.to_str()).collect();
            assert_eq!(normalized.join(" "), expected);
        }
    }
}
