//! `explain`: describes a kind and its fields. The schemas of built-in kinds are compiled into this
//! program, so only custom kinds need a cluster.

#![allow(clippy::disallowed_methods, reason = "the JSON here is an OpenAPI document")]

use std::sync::Arc;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use xebec_json::Value;
use xebec_kinds::resource::Resource;
use xebec_kinds::{openapi, resource_table};
use xebec_schema::openapi_schemas::GROUP_VERSION_KIND;
use xebec_why::similar_name;

use crate::output::printable::printable;
use crate::output::{Output, wrap};
use crate::selection::resource_arg;
use crate::session::Session;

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

impl ExplainArgs {
    /// Whether the path may name a custom kind. `services.example.com` does, though it starts like a
    /// built-in one.
    pub(crate) fn needs_cluster(&self) -> bool {
        let Ok((row, fields)) = split_path(&self.path, &[]) else { return true };
        let is_field = |name: &str| row.schema().is_some_and(|schema| schema.field(name).is_some());
        fields.split_once('.').is_some_and(|(first, _)| !is_field(first))
    }
}

/// Explains a built-in or custom kind.
pub(crate) async fn run(session: &Session, args: &ExplainArgs, out: &mut Output) -> Result<()> {
    let (row, fields) = split_path(&args.path, &session.custom_rows().await?)?;
    if row.custom.is_none() {
        return run_offline(args, out);
    }
    print(&session.row_with_schema(row).await?, fields, args.recursive, out)
}

/// Explains a built-in kind.
pub(crate) fn run_offline(args: &ExplainArgs, out: &mut Output) -> Result<()> {
    let (row, fields) = split_built_in_path(&args.path)?;
    print(row, fields, args.recursive, out)
}

fn print(row: &Arc<Resource>, fields: &str, recursive: bool, out: &mut Output) -> Result<()> {
    let text = explain(row, fields, recursive, out.columns().unwrap_or(DEFAULT_COLUMNS))?;
    out.write_bytes(printable(&text).as_bytes())?;
    Ok(())
}

/// Splits a path into the kind and the fields. Groups have dots too, so the longest name of a kind counts.
fn split_path<'a>(path: &'a str, custom: &[&'static Resource]) -> Result<(&'static Resource, &'a str)> {
    let mut kind = path;
    while let Some((shorter, _)) = kind.rsplit_once('.')
        && resource_arg::find_among(kind, custom).is_none()
    {
        kind = shorter;
    }
    Ok((resource_arg::resolve_among(kind, custom)?, path[kind.len()..].trim_start_matches('.')))
}

fn split_built_in_path(path: &str) -> Result<(&'static Arc<Resource>, &str)> {
    let (row, fields) = split_path(path, &[])?;
    Ok((resource_table::by_kind(&row.api_version(), row.kind()).expect("the row is from the table"), fields))
}

/// The OpenAPI schemas of one version of a kind, and of the types in it.
struct VersionSchemas(Value);

impl VersionSchemas {
    fn load(row: &Arc<Resource>) -> Self {
        Self(openapi::v3(std::slice::from_ref(row))["components"]["schemas"].take())
    }

    fn kind_schema(&self, kind: &str, group: &str) -> Option<&Value> {
        let has_kind = |schema: &&Value| {
            let kinds = schema.get(GROUP_VERSION_KIND).and_then(Value::as_array);
            kinds.into_iter().flatten().any(|it| it["kind"] == kind && it["group"] == group)
        };
        self.0.as_object()?.values().find(has_kind)
    }

    /// Resolves a field's schema through lists, maps and references to the type of its elements.
    fn element_schema<'a>(&'a self, schema: &'a Value) -> &'a Value {
        let next = schema.get("items").or_else(|| schema.get("additionalProperties"));
        match (next, reference(schema)) {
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
        match reference(schema).and_then(|reference| reference.rsplit('.').next()) {
            Some("Time" | "MicroTime" | "Quantity") => "string".to_owned(),
            Some(name) => name.to_owned(),
            None => schema.get("type").and_then(Value::as_str).unwrap_or("Object").to_owned(),
        }
    }
}

/// The reference to the type of a schema. It is inside `allOf` if the schema has other keywords.
fn reference(schema: &Value) -> Option<&str> {
    schema.get("$ref").or_else(|| schema.pointer("/allOf/0/$ref"))?.as_str()
}

/// The strings of a keyword such as `enum`.
fn texts<'a>(schema: &'a Value, keyword: &str) -> Vec<&'a str> {
    schema[keyword].as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

fn explain(resource: &Arc<Resource>, fields: &str, recursive: bool, columns: usize) -> Result<String> {
    let version = resource.version();
    let schemas = VersionSchemas::load(resource);
    let kind_schema = schemas
        .kind_schema(resource.kind(), resource.group())
        .ok_or_else(|| anyhow!("no schema found for {}", resource.qualified_name()))?;
    let mut schema = kind_schema;
    let mut field = None;
    for name in fields.split('.').filter(|name| !name.is_empty()) {
        let element = schemas.element_schema(schema);
        let known = element.pointer("/properties").and_then(Value::as_object);
        let Some(found) = known.and_then(|known| known.get(name)) else {
            let known = known.into_iter().flatten().map(|(name, _)| name.as_str());
            let hint = similar_name(name, known).map(|similar| format!(" (did you mean {similar:?}?)"));
            bail!("field {name:?} does not exist{}", hint.unwrap_or_default())
        };
        schema = found;
        field = Some(name);
    }
    let mut text = String::new();
    if !resource.group().is_empty() {
        text.push_str(&format!("GROUP:      {}\n", resource.group()));
    }
    text.push_str(&format!("KIND:       {}\nVERSION:    {version}\n\n", resource.kind()));
    if let Some(field) = field {
        text.push_str(&format!("FIELD: {field} <{}>\n\n", schemas.type_name(schema)));
    }
    let element = schemas.element_schema(schema);
    text.push_str(&format!("DESCRIPTION:\n{}\n", description(schema, element, columns)));
    text.push_str(&possible_values(schema));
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

fn possible_values(schema: &Value) -> String {
    let values = texts(schema, "enum");
    if values.is_empty() { String::new() } else { format!("    Possible values: {}\n", values.join(", ")) }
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
    let required = texts(schema, "required");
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
        text.push_str(&possible_values(field));
        text.push_str(&format!("{}\n\n", description(field, schemas.element_schema(field), columns)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explain(path: &str, recursive: bool, columns: usize) -> Result<String> {
        let (row, fields) = split_built_in_path(path)?;
        super::explain(row, fields, recursive, columns)
    }

    #[test]
    fn built_in_kinds_need_no_cluster() {
        let needs_cluster = |path: &str| ExplainArgs { path: path.into(), recursive: false }.needs_cluster();
        assert_eq!(["po", "po.spek", "po.spec.x", "deploy.apps.spec.paused"].map(needs_cluster), [false; 4]);
        assert_eq!(["boats", "boats.spec", "services.example.com"].map(needs_cluster), [true; 3]);
    }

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
