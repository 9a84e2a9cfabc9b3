//! Keeps the agent's top-level modules free of cycles, so that each can be read without those that use it.
//! Tests may import anything.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use anyhow::{Context, Result};
use cargo_metadata::Metadata;
use proc_macro2::{Delimiter, TokenTree};

use super::fail_if_any;
use super::source_files::{self, SourceFile};
use super::tokens::{after, children, is, is_group, line, tokenize};

const PACKAGE: &str = "xebec-agent";

/// For each module, the others that it imports, with the place of each import.
type ImportGraph = BTreeMap<String, BTreeMap<String, Vec<String>>>;

/// # Errors
/// Lists the cycles, each with its imports.
pub(super) fn check(metadata: &Metadata) -> Result<()> {
    let package = metadata.workspace_packages().into_iter().find(|package| package.name.as_str() == PACKAGE);
    let package = package.with_context(|| format!("the workspace has no package {PACKAGE}"))?;
    fail_if_any(find_violations(&source_files::read(metadata, package)?)?)
}

fn find_violations(files: &[SourceFile]) -> Result<Vec<String>> {
    let graph = read_imports(files)?;
    let mut violations = Vec::new();
    // A name that lib.rs exports would hide the module that it comes from.
    for (name, places) in graph.values().flatten().filter(|(name, _)| !graph.contains_key(*name)) {
        violations.extend(places.iter().map(|place| format!("{place}: import {name} from its own module")));
    }
    let mut reported = BTreeSet::new();
    for cycle in graph.keys().filter_map(|module| find_cycle(&graph, module)) {
        if reported.insert(BTreeSet::from_iter(cycle.iter().copied())) {
            violations.push(describe_cycle(&graph, &cycle));
        }
    }
    Ok(violations)
}

fn read_imports(files: &[SourceFile]) -> Result<ImportGraph> {
    let mut graph = ImportGraph::new();
    for file in files.iter().filter(|file| file.is_product()) {
        let Some((_, path)) = file.path.split_once("/src/") else { continue };
        let module = path.split(['/', '.']).next().unwrap_or(path);
        if module == "lib" {
            continue;
        }
        let imports = graph.entry(module.to_owned()).or_default();
        for name in find_root_names(&tokenize(file)?, path.split('/').count()) {
            if !is(&name, module) {
                imports.entry(name.to_string()).or_default().push(format!("{}:{}", file.path, line(&name)));
            }
        }
    }
    Ok(graph)
}

/// The names that paths take from the crate's root, in code that is `depth` modules below it.
fn find_root_names(mut tokens: &[TokenTree], depth: usize) -> Vec<TokenTree> {
    let path_to_root = ["super", ":", ":"].repeat(depth);
    let mut names = Vec::new();
    while let Some(first) = tokens.first() {
        let mut length = 1;
        if after(tokens, &["#"]).is_some_and(is_test_condition) {
            let end = tokens.iter().position(|token| is(token, ";") || is_group(token, Delimiter::Brace));
            length = end.map_or(tokens.len(), |end| end + 1);
        } else if let [keyword, _, body, ..] = tokens
            && is(keyword, "mod")
        {
            names.extend(find_root_names(&children(body), depth + 1));
            length = 3;
        } else if let Some(next) = after(tokens, &["crate", ":", ":"]).or(after(tokens, &path_to_root)) {
            names.extend(first_segments(next));
        } else {
            names.extend(find_root_names(&children(first), depth));
        }
        tokens = &tokens[length..];
    }
    names
}

fn is_test_condition(attribute: &TokenTree) -> bool {
    after(&children(attribute), &["cfg"])
        .is_some_and(|condition| matches!(&children(condition)[..], [only] if is(only, "test")))
}

/// A name itself, or the first name of each path in a list such as `{a::b, c}`.
fn first_segments(token: &TokenTree) -> Vec<TokenTree> {
    if !is_group(token, Delimiter::Brace) {
        return vec![token.clone()];
    }
    children(token).split(|token| is(token, ",")).filter_map(<[_]>::first).flat_map(first_segments).collect()
}

/// The shortest way from a module back to itself. It has that module at both ends.
fn find_cycle<'a>(graph: &'a ImportGraph, start: &'a str) -> Option<Vec<&'a str>> {
    let mut seen = BTreeSet::new();
    let mut ways = VecDeque::from([vec![start]]);
    while let Some(way) = ways.pop_front() {
        for next in graph.get(*way.last()?).into_iter().flat_map(BTreeMap::keys) {
            let longer = [&way[..], &[next.as_str()]].concat();
            if next == start {
                return Some(longer);
            }
            if seen.insert(next) {
                ways.push_back(longer);
            }
        }
    }
    None
}

fn describe_cycle(graph: &ImportGraph, cycle: &[&str]) -> String {
    let advice = "move what the lower module needs down; the layers are at the head of lib.rs";
    let mut lines = vec![format!("the modules {} form a cycle: {advice}", cycle.join(" -> "))];
    for [from, to] in cycle.array_windows() {
        lines.extend(graph[*from][*to].iter().map(|place| format!("  {place}: imports {to}")));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(files: &[(&str, &str)]) -> Vec<String> {
        let files = files.iter().map(|(path, text)| SourceFile {
            path: format!("crates/x/src/{path}"),
            text: (*text).to_owned(),
        });
        find_violations(&Vec::from_iter(files)).expect("Rust")
    }

    #[test]
    fn cycle_is_reported_once_with_its_imports() {
        let found = violations(&[
            ("a.rs", "use crate::b::B;"),
            ("b/child.rs", "\nuse crate::c::C;\nuse crate::c::D;"),
            ("c.rs", "use crate::a::A;"),
            ("d.rs", "use crate::a::A;"),
        ]);
        let expected = [
            "the modules a -> b -> c -> a form a cycle: \
             move what the lower module needs down; the layers are at the head of lib.rs",
            "  crates/x/src/a.rs:1: imports b",
            "  crates/x/src/b/child.rs:2: imports c",
            "  crates/x/src/b/child.rs:3: imports c",
            "  crates/x/src/c.rs:1: imports a",
        ];
        assert_eq!(found, [expected.join("\n")]);
    }

    #[test]
    fn each_way_to_name_a_module_counts() {
        for (path, text) in [
            ("b.rs", "use crate::{b::B, a::{A, C}};"),
            ("b.rs", "fn f() { g(crate::a::A) }"),
            ("b.rs", "use super::a;"),
            ("b/child.rs", "use super::super::a::A;"),
            ("b.rs", "mod inner { use super::super::a; }"),
            ("b.rs", "#[cfg(test)] mod tests; use crate::a;"),
            ("b.rs", "#[cfg(not(test))] use crate::a;"),
        ] {
            assert_eq!(violations(&[("a.rs", "use crate::b;"), (path, text)]).len(), 1, "{text}");
        }
    }

    #[test]
    fn tests_comments_and_siblings_do_not_count() {
        for (path, text) in [
            ("b/tests.rs", "use crate::a;"),
            ("b.rs", "#[cfg(test)] mod tests { use crate::a; }"),
            ("b.rs", "#[cfg(test)] use crate::{a, b};"),
            ("b.rs", "/// See [`crate::a`].\npub(crate) const B: &str = \"crate::a\";"),
            ("b/child.rs", "use super::a;"),
            ("b.rs", "mod inner { use super::a; }"),
        ] {
            let found = violations(&[("a.rs", "use crate::b;"), ("b.rs", ""), (path, text)]);
            assert!(found.is_empty(), "{text}: {found:?}");
        }
    }

    #[test]
    fn export_of_the_root_cannot_hide_a_cycle() {
        let found = violations(&[("lib.rs", "pub use a::A;"), ("b.rs", "use crate::A;")]);
        assert_eq!(found, ["crates/x/src/b.rs:1: import A from its own module"]);
    }
}
