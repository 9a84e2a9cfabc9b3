//! Checks that product code does not index JSON by a string, as in `pod["spec"]`. A misspelled string compiles and
//! reads as "not set". Clippy bans the methods that take a string (`crates/clippy.toml`), but cannot ban an operator.

use anyhow::Result;

use super::fail_if_any;
use super::source_files::SourceFile;

/// The crates below the model, which handle JSON of any shape.
const EXEMPT_CRATES: [&str; 2] = ["crates/base/apimachinery/", "crates/base/schema/"];
/// How a file says that it handles JSON outside the schema.
const EXEMPTION: &str = "#![allow(clippy::disallowed_methods,";

/// Checks the product code among these files.
///
/// # Errors
/// Lists each line.
pub(super) fn check(files: &[SourceFile]) -> Result<()> {
    fail_if_any(files.iter().flat_map(find_violations).collect())
}

fn find_violations(file: &SourceFile) -> Vec<String> {
    let SourceFile { path, text } = file;
    let is_exempt = EXEMPT_CRATES.iter().any(|folder| path.starts_with(folder)) || text.contains(EXEMPTION);
    if !file.is_product() || is_exempt {
        return Vec::new();
    }
    let lines = text.lines().take_while(|line| *line != "mod tests {").enumerate();
    lines
        .filter(|(_, line)| indexes_by_string(line))
        .map(|(index, _)| format!("{path}:{}: use a field of `xebec_model`, not a string", index + 1))
        .collect()
}

fn indexes_by_string(line: &str) -> bool {
    let ends_expression = |last: char| last.is_alphanumeric() || ")]?".contains(last);
    !line.trim_start().starts_with("//")
        && line.match_indices("[\"").any(|(start, _)| line[..start].ends_with(ends_expression))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_string_indexes_in_product_code_only() {
        let text = "let a = vec![\"IPv4\"];\nlet b = port[\"name\"];\nmod tests {\nlet c = port[\"name\"];";
        let found =
            |path: &str| find_violations(&SourceFile { path: path.to_owned(), text: text.to_owned() });
        assert_eq!(
            found("crates/network/dns/src/a.rs"),
            ["crates/network/dns/src/a.rs:2: use a field of `xebec_model`, not a string"]
        );
        assert_eq!(found("crates/network/dns/src/a/tests.rs"), [""; 0]);
    }
}
