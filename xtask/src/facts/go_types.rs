//! Reads from Go sources what OpenAPI lacks: protobuf field numbers, inlined structs, how zero values
//! are written, the values of enumerations, and the markers that declare validation.
//!
//! The parser relies on gofmt's layout, where a struct field and its tag take one line.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use walkdir::WalkDir;

use super::validation_markers;

/// A type: its package (`api.core.v1`) and its name.
type TypeName = (String, String);

/// Structs and enumerations of all libraries.
#[derive(Debug, Default)]
pub(crate) struct GoTypes {
    structs: BTreeMap<TypeName, Vec<GoField>>,
    enumerations: BTreeSet<TypeName>,
    values: BTreeMap<TypeName, BTreeSet<String>>,
}

#[derive(Debug)]
struct GoField {
    json: String,
    /// In JSON, its fields appear in the enclosing struct.
    inline: bool,
    number: Option<u32>,
    /// A pointer distinguishes an absent field from its zero value.
    pointer: bool,
    omit_empty: bool,
    omit_zero: bool,
    rules: Vec<String>,
    /// A list that protobuf wraps in a message, as field 1.
    wrapped: bool,
    type_name: TypeName,
}

/// The facts about a JSON field that come from its Go declaration.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct GoFieldFacts {
    /// The path of protobuf field numbers. Empty if protobuf omits the field.
    pub(crate) numbers: Vec<u32>,
    /// Whether the zero value differs from an absent field.
    pub(crate) pointer: bool,
    /// Whether JSON omits the zero value.
    pub(crate) omit_empty: bool,
    /// Whether JSON also omits a struct that is zero.
    pub(crate) omit_zero: bool,
    /// What the markers above the field demand, see [`validation_markers::rule`].
    pub(crate) rules: Vec<String>,
    /// The allowed values, if the type is an enumeration.
    pub(crate) values: Vec<String>,
}

impl GoTypes {
    /// Reads every package of a module.
    ///
    /// # Errors
    /// When a file cannot be read.
    pub(crate) fn read_library(&mut self, module: &str, folder: &Path) -> Result<()> {
        for entry in WalkDir::new(folder).sort_by_file_name() {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy();
            if !name.ends_with(".go") || name.ends_with("_test.go") || name.ends_with(".pb.go") {
                continue;
            }
            let relative =
                entry.path().parent().context("file has no parent folder")?.strip_prefix(folder)?;
            let text = fs::read_to_string(entry.path())?;
            self.read_file(&package(&format!("{module}/{}", relative.display())), &text);
        }
        Ok(())
    }

    fn read_file(&mut self, package: &str, text: &str) {
        let mut file = FileScope { package, imports: BTreeMap::new() };
        let mut current_struct: Option<(TypeName, Vec<GoField>)> = None;
        // The markers of the comment above the current line.
        let mut markers: Vec<&str> = Vec::new();
        for line in text.lines() {
            let words: Vec<&str> = line.split_whitespace().collect();
            match words.as_slice() {
                // A comment may quote the declaration of a removed field.
                ["//", ..] => {
                    markers.extend(validation_markers::from_comment(line));
                    continue;
                }
                ["type", name, "struct", "{"] => current_struct = Some((file.local(name), Vec::new())),
                ["type", name, "string", ..]
                    if markers.iter().any(|marker| matches!(*marker, "+enum" | "+k8s:enum")) =>
                {
                    self.enumerations.insert(file.local(name));
                }
                ["}"] => self.structs.extend(current_struct.take()),
                ["import", path] | [path] if path.starts_with('"') => file.import(None, path),
                ["import", alias, path] | [alias, path] if path.starts_with('"') => {
                    file.import(Some(alias), path);
                }
                _ => {
                    if let Some((_, fields)) = &mut current_struct {
                        fields.extend(file.parse_field(line, &markers));
                    } else if let Some((type_name, value)) = string_constant(line) {
                        self.values.entry(file.local(type_name)).or_default().insert(value.to_owned());
                    }
                }
            }
            markers.clear();
        }
    }

    /// The facts about a type's fields, by JSON name.
    pub(crate) fn fields(&self, type_name: &str) -> BTreeMap<String, GoFieldFacts> {
        let mut facts = BTreeMap::new();
        if let Some((package, name)) = type_name.rsplit_once('.') {
            self.collect_fields(&(package.to_owned(), name.to_owned()), &[], true, &mut facts);
        }
        facts
    }

    fn collect_fields(
        &self,
        type_name: &TypeName,
        prefix: &[u32],
        numbered: bool,
        facts: &mut BTreeMap<String, GoFieldFacts>,
    ) {
        for field in self.structs.get(type_name).into_iter().flatten() {
            let numbered = numbered && field.number.is_some();
            let mut numbers = prefix.to_vec();
            numbers.extend(field.number);
            if field.inline {
                self.collect_fields(&field.type_name, &numbers, numbered, facts);
                continue;
            }
            numbers.extend(field.wrapped.then_some(1));
            let is_enumeration = self.enumerations.contains(&field.type_name);
            let values = if is_enumeration { self.values.get(&field.type_name) } else { None };
            let values = values.into_iter().flatten().cloned().collect();
            let numbers = if numbered { numbers } else { Vec::new() };
            let GoField { pointer, omit_empty, omit_zero, .. } = *field;
            let rules = field.rules.clone();
            facts.insert(
                field.json.clone(),
                GoFieldFacts { numbers, pointer, omit_empty, omit_zero, rules, values },
            );
        }
    }
}

/// The type and the value in `Name Type = "value"` or `Name = Type("value")`.
fn string_constant(line: &str) -> Option<(&str, &str)> {
    let (declaration, expression) = line.trim().trim_start_matches("const ").split_once(" = ")?;
    let (type_name, literal) = match declaration.split_whitespace().nth(1) {
        Some(type_name) => (type_name, expression),
        None => expression.split_once('(')?,
    };
    let value = match literal.strip_prefix('"') {
        Some(quoted) => quoted.split_once('"')?.0,
        // The address types of EndpointSlices refer to constants such as `v1.IPv4Protocol`.
        None => literal.strip_prefix("v1.")?.strip_suffix("Protocol)")?,
    };
    Some((type_name, value))
}

/// `k8s.io/api/core/v1` as the description spells it: `api.core.v1`.
fn package(path: &str) -> String {
    path.trim_start_matches("k8s.io/").trim_end_matches('/').replace('/', ".")
}

/// The package and imports of a Go file, which resolve its type names.
struct FileScope<'a> {
    package: &'a str,
    imports: BTreeMap<String, String>,
}

impl FileScope<'_> {
    fn import(&mut self, alias: Option<&&str>, path: &str) {
        let path = path.trim_matches('"');
        let last = path.rsplit('/').next().unwrap_or(path);
        self.imports.insert(alias.map_or(last, |alias| alias).to_owned(), package(path));
    }

    fn local(&self, name: &str) -> TypeName {
        (self.package.to_owned(), name.to_owned())
    }

    /// The type at the end of `*v1.Thing`, `[]Thing` or `map[string]Thing`.
    fn resolve(&self, go: &str) -> TypeName {
        let name = go.rsplit([']', '*']).next().unwrap_or(go);
        match name.split_once('.') {
            Some((alias, name)) => (self.imports.get(alias).cloned().unwrap_or_default(), name.to_owned()),
            None => self.local(name),
        }
    }

    /// Parses a field declaration with its tag.
    fn parse_field(&self, line: &str, markers: &[&str]) -> Option<GoField> {
        let (declaration, tags) = line.split_once('`')?;
        let go = declaration.split_whitespace().last()?;
        let json = tag(tags, "json")?;
        let (name, options) = json.split_once(',').unwrap_or((json, ""));
        let protobuf: Vec<&str> =
            tag(tags, "protobuf").map(|tag| tag.split(',').collect()).unwrap_or_default();
        let type_name = self.resolve(go);
        Some(GoField {
            json: name.to_owned(),
            inline: name.is_empty(),
            omit_empty: options.contains("omitempty"),
            omit_zero: options.contains("omitzero"),
            rules: markers.iter().filter_map(|marker| validation_markers::rule(marker)).collect(),
            number: protobuf.get(1).and_then(|number| number.parse().ok()),
            pointer: go.starts_with('*'),
            wrapped: type_name.1 == "Verbs" && protobuf.get(2) == Some(&"opt"),
            type_name,
        })
    }
}

fn tag<'a>(tags: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = tags.split_once(&format!("{name}:\""))?;
    rest.split_once('"').map(|(value, _)| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = r#"
import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Mode says how.
// +enum
type Mode string

const (
	Slow Mode = "Slow"
	// Fast is better.
	Fast = Mode("Very fast")
)

type Source struct {
	// Gone string `json:"gone" protobuf:"bytes,1,opt,name=gone"`
	Path *string `json:"path,omitempty" protobuf:"bytes,3,opt,name=path"`
}

type Thing struct {
	metav1.TypeMeta `json:",inline"`
	Modes  []Mode `json:"modes" protobuf:"bytes,1,rep,name=modes,casttype=Mode"`
	Source `json:"" protobuf:"bytes,2,opt,name=source"`
	Schema string `json:"$schema" protobuf:"bytes,7,opt,name=schema"`
}
"#;

    #[test]
    fn fields_of_inlined_structs_get_a_path_of_numbers() {
        let mut go = GoTypes::default();
        go.read_file("api.core.v1", SOURCE);
        go.read_file(
            "apimachinery.pkg.apis.meta.v1",
            "type TypeMeta struct {\n\tKind string `json:\"kind\" protobuf:\"bytes,1,opt,name=kind\"`\n}\n",
        );
        let facts = |numbers: &[u32], values: &[&str]| GoFieldFacts {
            numbers: numbers.to_vec(),
            values: values.iter().map(|value| (*value).to_owned()).collect(),
            ..GoFieldFacts::default()
        };
        let expected = [
            ("$schema", facts(&[7], &[])),
            ("kind", facts(&[], &[])),
            ("modes", facts(&[1], &["Slow", "Very fast"])),
            ("path", GoFieldFacts { pointer: true, omit_empty: true, ..facts(&[2, 3], &[]) }),
        ];
        let expected: BTreeMap<String, GoFieldFacts> =
            expected.into_iter().map(|(name, facts)| (name.to_owned(), facts)).collect();
        assert_eq!(go.fields("api.core.v1.Thing"), expected);
    }
}
