//! `explain`: describes a kind and its fields. The OpenAPI schemas are compiled into this program, so no
//! cluster is contacted.

use std::process::ExitCode;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use serde_json::Value;
use xebec_kinds::{openapi, resource_table};
use xebec_why::similar_name;

use crate::output::{Output, wrap};
use crate::selection::resource_arg;

/// Maximum depth of `--recursive`: some types contain themselves.
const MAX_DEPTH: usize = 12;

/// The width if the output is not a terminal, as in kubectl.
const DEFAULT_COLUMNS: usize = 80;
/// Indentation of descriptions, in columns.
const INDENT: usize = 4;

/// Arguments of `explain`.
#[derive(Args)]
pub(crate) struct ExplainArgs {
    /// TYPE or TYPE.FIELD.FIELD…, such as pods.spec.containers
    pub(crate) path: String,
    /// List all nested fields
    #[arg(long)]
    pub(crate) recursive: bool,
}

/// Prints the explanation.
pub(crate) fn run(args: &ExplainArgs, out: &mut Output) -> Result<ExitCode> {
    let columns = out.columns().unwrap_or(DEFAULT_COLUMNS);
    out.write_bytes(explain(&args.path, args.recursive, columns)?.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// The OpenAPI schemas of one API group and version.
struct VersionSchemas(Value);

impl VersionSchemas {
    fn load(group: &str, version: &str) -> Option<Self> {
        let rows =
            resource_table::all_versions().filter(|row| row.group() == group && row.version() == version);
        let rows: Vec<_> = rows.cloned().collect();
        Some(Self(openapi::v3(&rows).pointer("/components/schemas")?.clone()))
    }

    fn kind_schema(&self, kind: &str, group: &str) -> Option<&Value> {
        let has_kind = |schema: &&Value| {
            let kinds = schema.get("x-kubernetes-group-version-kind").and_then(Value::as_array);
            kinds.into_iter().flatten().any(|it| it["kind"] == kind && it["group"] == group)
        };
        self.0.as_object()?.values().find(has_kind)
    }

    /// Resolves a field's schema through lists, maps and references to the type of its elements.
    fn element_schema<'a>(&'a self, schema: &'a Value) -> &'a Value {
        let next = schema.get("items").or_else(|| schema.get("additionalProperties"));
        let reference =
            schema.get("$ref").or_else(|| schema.pointer("/allOf/0/$ref")).and_then(Value::as_str);
        match (next, reference) {
            (Some(next), _) => self.element_schema(next),
            (None, Some(reference)) => {
                let name = reference.rsplit('/').next().unwrap_or_default();
                self.0.get(name).unwrap_or(schema)
            }
            (None, None) => schema,
        }
    }

    /// A field's type as text, such as `[]Container`, `map[string]string` or `integer`.
    fn type_name(&self, schema: &Value) -> String {
        if let Some(items) = schema.get("items") {
            return format!("[]{}", self.type_name(items));
        }
        if let Some(values) = schema.get("additionalProperties") {
            return format!("map[string]{}", self.type_name(values));
        }
        let reference =
            schema.get("$ref").or_else(|| schema.pointer("/allOf/0/$ref")).and_then(Value::as_str);
        match reference.and_then(|reference| reference.rsplit('.').next()) {
            Some("Time" | "MicroTime" | "Quantity") => "string".to_owned(),
            Some(name) => name.to_owned(),
            None => schema.get("type").and_then(Value::as_str).unwrap_or("Object").to_owned(),
        }
    }
}

fn explain(path: &str, recursive: bool, columns: usize) -> Result<String> {
    let (kind, fields) = path.split_once('.').unwrap_or((path, ""));
    let resource = resource_arg::resolve_kind(kind)?;
    let version = resource.version();
    let schemas = VersionSchemas::load(resource.group(), version)
        .ok_or_else(|| anyhow!("no schema found for {path:?}"))?;
    let kind_schema = schemas
        .kind_schema(resource.kind(), resource.group())
        .ok_or_else(|| anyhow!("no schema found for {path:?}"))?;
    let (mut schema, mut field) = (kind_schema, None);
    for name in fields.split('.').filter(|name| !name.is_empty()) {
        let element = schemas.element_schema(schema);
        let known = element.pointer("/properties").and_then(Value::as_object);
        let Some(found) = known.and_then(|known| known.get(name)) else {
            let known = known.into_iter().flatten().map(|(name, _)| name.as_str());
            let hint = similar_name(name, known).map(|similar| format!(" (did you mean {similar:?}?)"));
            bail!("field {name:?} does not exist{}", hint.unwrap_or_default())
        };
        (schema, field) = (found, Some(name));
    }
    let mut text = String::new();
    if !resource.group().is_empty() {
        text.push_str(&format!("GROUP:      {}\n", resource.group()));
    }
    text.push_str(&format!("KIND:       {}\nVERSION:    {version}\n\n", resource.kind()));
    if let Some(field) = field {
        text.push_str(&format!("FIELD: {field} <{}>\n\n", schemas.type_name(schema)));
    }
    text.push_str(&format!(
        "DESCRIPTION:\n{}\n",
        description(schema, schemas.element_schema(schema), columns)
    ));
    text.push_str(&possible_values("", schema));
    let element = schemas.element_schema(schema);
    if element.get("properties").is_some() {
        text.push_str("\nFIELDS:\n");
        list_fields(&schemas, element, recursive.then_some(1), columns, &mut text);
    }
    Ok(text)
}

/// The description, indented and wrapped at words.
fn description(schema: &Value, element: &Value, columns: usize) -> String {
    let own_description =
        |schema: &'_ Value| schema.get("description").and_then(Value::as_str).map(str::to_owned);
    let text =
        own_description(schema).or_else(|| own_description(element)).unwrap_or_else(|| "<empty>".to_owned());
    wrap::wrap_indented(&format!("{}{text}", " ".repeat(INDENT)), INDENT, Some(columns))
}

fn possible_values(indent: &str, schema: &Value) -> String {
    let values: Vec<&str> = schema
        .get("enum")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect();
    if values.is_empty() {
        String::new()
    } else {
        format!("{indent}    Possible values: {}\n", values.join(", "))
    }
}

/// Lists the fields of a type with their descriptions. With a `depth`, lists only names and types, and
/// recurses.
fn list_fields(
    schemas: &VersionSchemas,
    schema: &Value,
    depth: Option<usize>,
    columns: usize,
    text: &mut String,
) {
    let required: Vec<&str> = schema
        .get("required")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect();
    let indent = "  ".repeat(depth.unwrap_or(1));
    for (name, field) in schema.get("properties").and_then(Value::as_object).into_iter().flatten() {
        let mark = if required.contains(&name.as_str()) { " -required-" } else { "" };
        text.push_str(&format!("{indent}{name}\t<{}>{mark}\n", schemas.type_name(field)));
        if let Some(depth) = depth {
            if depth < MAX_DEPTH {
                list_fields(schemas, schemas.element_schema(field), Some(depth + 1), columns, text);
            }
            continue;
        }
        text.push_str(&possible_values("", field));
        text.push_str(&format!("{}\n\n", description(field, schemas.element_schema(field), columns)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn explains_kinds_and_fields() {
        let pods = explain("pods", false, 80).expect("known field");
        assert!(pods.starts_with("KIND:       Pod\nVERSION:    v1\n\nDESCRIPTION:\n    "), "{pods}");
        assert!(pods.contains("\nFIELDS:\n  apiVersion\t<string>\n"), "{pods}");
        let replicas = explain("deploy.spec.replicas", false, 80).expect("known field");
        let head = "GROUP:      apps\nKIND:       Deployment\nVERSION:    v1\n\nFIELD: replicas <integer>\n\nDESCRIPTION:\n";
        assert!(replicas.starts_with(head), "{replicas}");
        let containers = explain("pod.spec.containers", false, 80).expect("known field");
        assert!(containers.contains("FIELD: containers <[]Container>\n"), "{containers}");
        assert!(containers.contains("  name\t<string> -required-\n"), "{containers}");
        assert!(containers.lines().all(|line| line.chars().count() <= 80), "{containers}");
        let all = explain("pod.spec", true, 80).expect("known field");
        assert!(all.contains("\n    imagePullPolicy\t<string>\n"), "{all}");
        assert_eq!(
            explain("pod.spec.contaners", false, 80).expect_err("unknown field").to_string(),
            "field \"contaners\" does not exist (did you mean \"containers\"?)"
        );
    }
}
