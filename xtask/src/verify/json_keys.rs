//! Checks the keys of each `json!` in product code. A misspelled key compiles, and whoever reads the JSON ignores it.
//!
//! The keys of a literal, with those of its nested objects, must all fit one of Kubernetes' types. The check does not know
//! where the value goes, so any type will do unless the literal names its `kind`.
//!
//! A literal that is a bare map, or is not Kubernetes' JSON, says what it is in a comment above it:
//!
//! ```text
//! // Unchecked keys: labels.
//! let labels = json!({"k8s-app": name});
//! ```

mod literal;
#[cfg(test)]
mod tests;
mod type_table;

use anyhow::Result;
use cargo_metadata::Metadata;

use self::literal::find_literals;
use self::type_table::TypeTable;
use super::fail_if_any;
use super::source_files::SourceFile;
use super::tokens::tokenize;

/// Exempts the next literal that has keys.
const EXEMPTION: &str = "// Unchecked keys: ";
/// Exempts a file whose only purpose is to write another format.
const FILE_EXEMPTION: &str = "// Unchecked keys in this file: ";

/// Checks the product code among these files.
///
/// # Errors
/// Lists each key that does not fit, and each exemption that is not needed.
pub(super) fn check(metadata: &Metadata, files: &[SourceFile]) -> Result<()> {
    let types = TypeTable::read(metadata.workspace_root.as_std_path())?;
    let mut violations = Vec::new();
    for file in files {
        violations.extend(find_violations(file, &types)?);
    }
    if !violations.is_empty() {
        violations.push(format!(
            "above a bare map, or JSON that is not Kubernetes', write `{EXEMPTION}what it is.`"
        ));
    }
    fail_if_any(violations)
}

fn find_violations(file: &SourceFile, types: &TypeTable) -> Result<Vec<String>> {
    let is_exempt = comment_lines(file, FILE_EXEMPTION).next().is_some();
    if !file.is_product() || is_exempt || !file.text.contains("json!") {
        return Ok(Vec::new());
    }
    let path = &file.path;
    let needless = |line| format!("{path}:{line}: no literal needs this exemption: remove it");
    let mut exemptions = comment_lines(file, EXEMPTION).peekable();
    let mut violations = Vec::new();
    for literal in find_literals(&tokenize(file)?) {
        let misfits = types.find_misfits(&literal.value);
        match exemptions.next_if(|line| *line < literal.line) {
            Some(line) if misfits.is_empty() => violations.push(needless(line)),
            Some(_) => {}
            None => {
                violations.extend(misfits.iter().map(|key| {
                    format!("{path}:{}: no type has the key {:?} in this place", key.line, key.name)
                }))
            }
        }
    }
    violations.extend(exemptions.map(needless));
    Ok(violations)
}

/// The numbers of the lines that start with this comment.
fn comment_lines(file: &SourceFile, comment: &str) -> impl Iterator<Item = usize> {
    let lines = (1..).zip(file.text.lines());
    lines.filter(move |(_, line)| line.trim_start().starts_with(comment)).map(|(number, _)| number)
}
