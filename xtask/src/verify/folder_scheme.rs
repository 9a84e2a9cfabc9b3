//! Checks the source layout that CONTRIBUTING.md describes: file headers, lengths and names, and
//! where tests and fakes go.
//!
//! The rules read lines, not syntax trees. That is sufficient because rustfmt is checked too.

use anyhow::Result;

use super::fail_if_any;
use super::source_files::SourceFile;

/// The maximum length of a file. Aim for 400.
const MAX_LINES: usize = 500;

/// File names that do not tell what a file contains.
const VAGUE_NAMES: &[&str] = &["common", "helpers", "manager", "misc", "util", "utils"];

/// The program in this folder has its own runner, so the compiler drops a `#[test]` there without a word.
const END_TO_END_FOLDER: &str = "tests/tests/e2e/";

/// Checks these files.
///
/// # Errors
/// Lists each violation with its fix.
pub(super) fn check(files: &[SourceFile]) -> Result<()> {
    fail_if_any(files.iter().flat_map(find_violations).collect())
}

fn find_violations(SourceFile { path, text }: &SourceFile) -> Vec<String> {
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let mut violations = Vec::from_iter(check_file_name(path).map(|fix| format!("{path}: {fix}")));
    if !text.starts_with("//!") {
        violations.push(format!("{path}: start the file with a `//!` comment that gives its purpose"));
    }
    if lines.len() > MAX_LINES {
        violations.push(format!("{path}: split the file, it has more than {MAX_LINES} lines"));
    }
    for (index, line) in lines.iter().enumerate() {
        violations
            .extend(check_line(line, &lines[..index]).map(|fix| format!("{path}:{}: {fix}", index + 1)));
        if path.starts_with(END_TO_END_FOLDER) && is_test_attribute(line) {
            let fix = "remove the attribute, and list the test in its suite's `run_suite`";
            violations.push(format!("{path}:{}: {fix}", index + 1));
        }
    }
    violations
}

/// Returns the fix if the file's name breaks a rule.
fn check_file_name(path: &str) -> Option<&'static str> {
    let name = path.rsplit('/').next()?.strip_suffix(".rs")?;
    if name == "mod" {
        Some("use NAME.rs beside the folder NAME")
    } else if name.ends_with("_test") || name.ends_with("_tests") {
        Some("move the tests of NAME.rs to NAME/tests.rs")
    } else {
        VAGUE_NAMES.contains(&name).then_some("name the file after its content")
    }
}

/// Returns the fix if the line declares a module against the rules.
fn check_line(line: &str, preceding: &[&str]) -> Option<&'static str> {
    if line.starts_with("#[path") {
        return Some("move the file to where its module path points");
    }
    let mut attributes = preceding.iter().rev().take_while(|line| line.starts_with("#["));
    match declared_module(line)? {
        "tests" => None,
        "fake" => (!attributes.any(|attribute| attribute.contains(r#"feature = "fake""#)))
            .then_some("put the fake behind the feature `fake`"),
        _ => attributes
            .any(|attribute| *attribute == "#[cfg(test)]")
            .then_some("move test code into the module `tests`"),
    }
}

/// Whether the line is `#[test]`, or a macro for it such as `#[tokio::test(start_paused = true)]`.
fn is_test_attribute(line: &str) -> bool {
    let path = line.strip_prefix("#[").and_then(|attribute| attribute.split([']', '(']).next());
    path.is_some_and(|path| path == "test" || path.ends_with("::test"))
}

fn declared_module(line: &str) -> Option<&str> {
    let item = if line.starts_with("pub") { line.split_once(' ')?.1 } else { line };
    item.strip_prefix("mod ")?.split([';', ' ']).next()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(path: &str, text: &str) -> String {
        find_violations(&SourceFile { path: path.to_owned(), text: text.to_owned() }).join("\n")
    }

    #[test]
    fn accepts_tests_and_fakes_in_their_places() {
        let text =
            "//! A.\n#[cfg(any(test, feature = \"fake\"))]\npub mod fake;\n#[cfg(test)]\nmod tests;\nmod b;";
        assert_eq!(violations("src/lib.rs", text), "");
    }

    #[test]
    fn rejects_file_names_outside_the_scheme() {
        assert_eq!(violations("a/mod.rs", "//!"), "a/mod.rs: use NAME.rs beside the folder NAME");
        assert_eq!(violations("a_test.rs", "//!"), "a_test.rs: move the tests of NAME.rs to NAME/tests.rs");
        assert_eq!(violations("utils.rs", "//!"), "utils.rs: name the file after its content");
    }

    #[test]
    fn rejects_modules_outside_the_scheme() {
        for (text, expected) in [
            ("//!\npub mod fake;", "a.rs:2: put the fake behind the feature `fake`"),
            ("//!\n#[cfg(test)]\npub(crate) mod b {", "a.rs:3: move test code into the module `tests`"),
            ("//!\n#[path = \"c.rs\"]\nmod b;", "a.rs:2: move the file to where its module path points"),
        ] {
            assert_eq!(violations("a.rs", text), expected);
        }
    }

    #[test]
    fn rejects_test_attributes_that_nothing_collects() {
        for text in ["//!\n#[test]", "//!\n    #[tokio::test]", "//!\n#[tokio::test(start_paused = true)]"] {
            assert_eq!(
                violations("tests/tests/e2e/a.rs", text),
                "tests/tests/e2e/a.rs:2: remove the attribute, and list the test in its suite's `run_suite`"
            );
            assert_eq!(violations("tests/src/a.rs", text), "");
        }
    }

    #[test]
    fn requires_a_header_and_limits_the_length() {
        assert_eq!(
            violations("a.rs", "// A."),
            "a.rs: start the file with a `//!` comment that gives its purpose"
        );
        assert_eq!(violations("a.rs", &"//!\n".repeat(500)), "");
        assert_eq!(
            violations("a.rs", &"//!\n".repeat(501)),
            "a.rs: split the file, it has more than 500 lines"
        );
    }
}
