//! Parses the values of options such as `--labels app=web,tier=front`.

use anyhow::{Result, anyhow};

/// Splits each word at its first `=`. The error names the option and its `form`, such as `KEY=VALUE`.
pub(crate) fn parse_pairs<'a>(
    option: &str,
    form: &str,
    words: &'a [String],
) -> Result<Vec<(&'a str, &'a str)>> {
    let pair =
        |word: &'a String| word.split_once('=').ok_or_else(|| anyhow!("{option} {word}: expected {form}"));
    words.iter().map(pair).collect()
}
