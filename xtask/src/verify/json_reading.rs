//! Checks that product code reads JSON of any shape through `xebec_api::json_tree`, and not through the `Deserialize`
//! of `Value` or `Map`. Clippy can ban a function, but not one of its type arguments.

use anyhow::Result;
use cargo_metadata::Metadata;

use super::fail_if_any;
use super::source_files::{self, SourceFile};

/// Code that reads no JSON from the API's users.
const EXEMPT_PATHS: [&str; 6] = [
    "crates/master/src/admin/",
    "crates/master/src/cluster_settings",
    "crates/master/src/leader/acme/",
    "crates/raft/",
    "crates/runtime/",
    "crates/xebec/",
];

/// Checks the product code of every crate.
///
/// # Errors
/// Lists each line, with what to write instead.
pub(super) fn check(metadata: &Metadata) -> Result<()> {
    let mut violations = Vec::new();
    for package in metadata.workspace_packages() {
        violations.extend(source_files::read(metadata, package)?.iter().flat_map(find_violations));
    }
    fail_if_any(violations)
}

fn find_violations(file: &SourceFile) -> Vec<String> {
    let SourceFile { path, text } = file;
    if !file.is_product() || EXEMPT_PATHS.iter().any(|exempt| path.starts_with(exempt)) {
        return Vec::new();
    }
    let lines = text.lines().take_while(|line| *line != "mod tests {").map(str::trim).enumerate();
    let code = lines.filter(|(_, line)| !line.starts_with("//"));
    let has_trees = code.clone().any(|(_, line)| names_value(line));
    let mut violations = Vec::new();
    let mut derives = false;
    let mut open_braces = 0;
    let mut previous = "";
    for (index, line) in code {
        let mut advise = |advice: &str| violations.push(format!("{path}:{}: {advice}", index + 1));
        if reads_value(line) {
            advise("use `json_tree::parse` or `JsonTree`");
        } else if has_trees && infers_type(line) {
            advise("use `json_tree::parse`, or name the type, as in `from_slice::<Type>`");
        }
        derives |= line.starts_with("#[derive(") && line.contains("Deserialize");
        if derives {
            if names_value(line) && ![previous, line].iter().any(|it| it.contains("deserialize_with")) {
                advise("use `JsonTree` in a type that derives `Deserialize`");
            }
            open_braces = (open_braces + line.matches('{').count()).saturating_sub(line.matches('}').count());
            derives = open_braces > 0 || !line.ends_with(['}', ';']);
        }
        previous = line;
    }
    violations
}

fn names_value(code: &str) -> bool {
    code.split(|c: char| !c.is_alphanumeric()).any(|word| word == "Value")
}

fn reads_value(line: &str) -> bool {
    let has_value_argument = |function: &str| {
        let mut calls = line.split(function).skip(1).filter_map(|rest| rest.strip_prefix("::<"));
        calls.any(|call| call.split('(').take(1).any(names_value))
    };
    ["from_slice", "from_str", "from_reader", "from_value", "parse", "decode"]
        .into_iter()
        .any(has_value_argument)
        || line.contains("Value::deserialize")
}

fn infers_type(line: &str) -> bool {
    let mut calls = line.split("serde_json::from_").skip(1);
    calls.any(|call| !call.trim_start_matches(char::is_alphabetic).starts_with("::<"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_each_way_to_the_reader_of_serde_json() {
        for (text, expected) in [
            ("serde_json::from_slice::<Vec<Value>>(a)", 1),
            ("a.parse::<Value>()", 1),
            ("fn f() -> Value {\nserde_json::from_str(a)\n}", 1),
            ("#[derive(Deserialize)]\nstruct A {\nb: Option<Value>,\n}", 1),
            ("#[derive(Deserialize)]\nstruct A(JsonTree);\nfn f(a: Value) {}", 0),
            ("serde_json::from_value::<Token>(Value::Null)", 0),
        ] {
            let file = SourceFile { path: "crates/dns/src/a.rs".to_owned(), text: text.to_owned() };
            assert_eq!(find_violations(&file).len(), expected, "{text}");
        }
    }
}
