//! Keeps out three idioms that save a line at the reader's cost, and for which Clippy has no lint.

use anyhow::Result;
use proc_macro2::{Delimiter, TokenTree};

use super::fail_if_any;
use super::source_files::SourceFile;
use super::tokens::{after, children, is, is_group, line, tokenize};

/// Checks these files, tests included.
///
/// # Errors
/// Lists each use, with what to write instead.
pub(super) fn check(files: &[SourceFile]) -> Result<()> {
    let mut violations = Vec::new();
    for file in files {
        violations.extend(find_violations(&file.path, &tokenize(file)?));
    }
    fail_if_any(violations)
}

fn find_violations(path: &str, tokens: &[TokenTree]) -> Vec<String> {
    let mut violations = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        if let Some(advice) = advise(&tokens[index..]) {
            violations.push(format!("{path}:{}: {advice}", line(token)));
        }
        violations.extend(find_violations(path, &children(token)));
    }
    violations
}

/// What to write instead, if the tokens start with one of the idioms.
fn advise(tokens: &[TokenTree]) -> Option<&'static str> {
    if after(tokens, &["cfg", "!"]).is_some_and(names_test) {
        Some("pass a setting instead of `cfg!(test)`, so that tests can run what is shipped")
    } else if after(tokens, &[".", "filter"]).is_some_and(ignores_its_argument) {
        Some("write `if` instead of `.filter(|_| …)`")
    } else if binds_tuple_to_tuple(tokens) {
        Some("bind one value a line instead of `let (a, b) = (x, y)`")
    } else {
        None
    }
}

fn names_test(condition: &TokenTree) -> bool {
    is(condition, "test") || children(condition).iter().any(names_test)
}

fn ignores_its_argument(arguments: &TokenTree) -> bool {
    let closure = children(arguments);
    after(&closure, &["|", "_"]).is_some() || after(&closure, &["move", "|", "_"]).is_some()
}

/// Only an irrefutable `let` has a `;` right after its value. The others go on with `else`, `&&` or a block.
fn binds_tuple_to_tuple(tokens: &[TokenTree]) -> bool {
    after(tokens, &["let"]).is_some_and(is_tuple)
        && matches!(tokens.split(|token| is(token, "=")).nth(1), Some([value, end, ..]) if is_tuple(value) && is(end, ";"))
}

fn is_tuple(token: &TokenTree) -> bool {
    is_group(token, Delimiter::Parenthesis) && children(token).iter().any(|token| is(token, ","))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count_violations(text: &str) -> usize {
        let file = SourceFile { path: "a.rs".to_owned(), text: format!("fn f() {{ {text} }}") };
        find_violations(&file.path, &tokenize(&file).expect("Rust")).len()
    }

    #[test]
    fn finds_each_idiom() {
        for text in [
            "cfg!(test)",
            "cfg!(any(test, unix))",
            "a\n.filter(|_| b)",
            "a.filter(move |_| b)",
            "let (a, mut b) = (x, y);",
            "let (a, b): (u8, u8) =\n(x, y);",
        ] {
            assert_eq!(count_violations(text), 1, "{text}");
        }
    }

    #[test]
    fn allows_what_only_looks_alike() {
        for text in [
            "#[cfg(test)] f(cfg!(unix), \"cfg!(test)\");",
            "a.filter(|(_, b)| b)",
            "let (a, b) = f(x, y);",
            "let (a, b) = (0..3).map(f).unzip();",
            "let (Some(a), Some(b)) = (x, y) else { return };",
            "if let (Some(a), Some(b)) = (x, y) {}",
        ] {
            assert_eq!(count_violations(text), 0, "{text}");
        }
    }
}
