//! Prints objects as tables, as whole objects or through templates.

use std::cmp::Ordering;

use anyhow::Result;
use xebec_apimachinery::json_path::{JsonPath, scalar};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;
use xebec_kinds::table_view;
use xebec_model::object::metadata;

use super::output_format::CustomColumn;
use super::{GetArgs, OutputFormat, StructuredFormat};
use crate::output::Output;
use crate::output::printable::{printable_json, printable_yaml};
use crate::session::{Session, reference, with_kind, without_managed_fields};

type KindObjects<'a> = (&'a Resource, Vec<Object>);

/// Prints the objects in the requested format.
pub(super) fn print_objects(
    session: &Session,
    args: &GetArgs,
    groups: Vec<KindObjects<'_>>,
    out: &mut Output,
) -> Result<()> {
    match &args.output {
        Some(OutputFormat::Name) => {
            for (resource, objects) in &groups {
                print_names(resource, objects, out)?;
            }
            Ok(())
        }
        Some(OutputFormat::Columns(columns)) => print_columns(args, columns, &full_values(groups), out),
        Some(OutputFormat::Wide) | None => print_tables(session, args, &groups, out),
        Some(format) => Ok(out.data(&format.render(&object_or_list(args, groups))?)?),
    }
}

/// Prints TYPE/NAME of each object.
pub(super) fn print_names(resource: &Resource, objects: &[Object], out: &mut Output) -> Result<()> {
    Ok(out.lines(objects.iter().map(|object| reference(resource, object.name())))?)
}

/// Sorts objects by the value at a path: quantities by size, then text alphabetically.
pub(super) fn sort_by_path(objects: &mut [Object], path: &JsonPath) {
    objects.sort_by_cached_key(|object| SortKey(path.text(&object.clone().into_value())));
}

#[derive(PartialEq, Eq)]
struct SortKey(String);

impl Ord for SortKey {
    fn cmp(&self, other: &Self) -> Ordering {
        let by_size = match (Quantity::parse(&self.0), Quantity::parse(&other.0)) {
            (Ok(a), Ok(b)) => a.partial_cmp(&b).unwrap_or(Ordering::Equal),
            (a, b) => b.is_ok().cmp(&a.is_ok()),
        };
        by_size.then_with(|| self.0.cmp(&other.0))
    }
}

impl PartialOrd for SortKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A single named object, or else a `List`.
fn object_or_list(args: &GetArgs, groups: Vec<KindObjects<'_>>) -> Value {
    let single = args.words.len() > 1 || args.words.iter().any(|word| word.contains('/'));
    let mut items = full_values(groups);
    if (single || !args.files.is_empty()) && items.len() == 1 {
        return items.remove(0);
    }
    json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": ""}, "items": items})
}

fn full_values(groups: Vec<KindObjects<'_>>) -> Vec<Value> {
    groups
        .into_iter()
        .flat_map(|(resource, all)| all.into_iter().map(move |it| full_value(resource, it)))
        .collect()
}

fn print_columns(
    args: &GetArgs,
    columns: &[CustomColumn],
    objects: &[Value],
    out: &mut Output,
) -> Result<()> {
    let rows: Vec<Vec<String>> = objects.iter().map(|object| column_cells(columns, object)).collect();
    let headings = headings(columns);
    out.table(if args.no_headers { &[] } else { &headings }, &rows)?;
    Ok(())
}

/// The headings of custom columns.
pub(super) fn headings(columns: &[CustomColumn]) -> Vec<&str> {
    columns.iter().map(|column| column.heading.as_str()).collect()
}

/// The cells of custom columns for one object.
pub(super) fn column_cells(columns: &[CustomColumn], object: &Value) -> Vec<String> {
    let cell = |path: &JsonPath| {
        let found: Vec<String> = path.find(object).into_iter().map(scalar).collect();
        if found.is_empty() { "<none>".to_owned() } else { found.join(",") }
    };
    columns.iter().map(|column| cell(&column.path)).collect()
}

/// The object as JSON, with `kind` and `apiVersion`, without `managedFields`.
pub(crate) fn full_value(resource: &Resource, object: Object) -> Value {
    with_kind(resource, without_managed_fields(object)).into_value()
}

/// Prints a value as JSON or YAML.
pub(crate) fn print_value(value: &Value, format: Option<StructuredFormat>, out: &mut Output) -> Result<()> {
    if format == Some(StructuredFormat::Yaml) {
        out.write_bytes(printable_yaml(value).as_bytes())?;
    } else {
        out.write_bytes(printable_json(value).as_bytes())?;
    }
    Ok(())
}

fn print_tables(
    session: &Session,
    args: &GetArgs,
    groups: &[KindObjects<'_>],
    out: &mut Output,
) -> Result<()> {
    let visible: Vec<&KindObjects<'_>> = groups.iter().filter(|(_, all)| !all.is_empty()).collect();
    if visible.is_empty() {
        let namespaced = groups.iter().any(|(resource, _)| resource.namespaced) && !args.all_namespaces;
        let scope = if namespaced { format!(" in {} namespace", session.namespace) } else { String::new() };
        out.note(format!("No resources found{scope}."))?;
    }
    for (index, (resource, objects)) in visible.iter().enumerate() {
        if index > 0 {
            out.line("")?;
        }
        let show_kind = groups.len() > 1 || args.show_kind;
        let rows: Vec<_> =
            objects.iter().map(|object| cells(session, args, resource, object, show_kind)).collect();
        let headers = headers(args, resource);
        let headers: Vec<&str> = headers.iter().map(String::as_str).collect();
        out.table(&headers, &rows)?;
    }
    Ok(())
}

pub(super) fn headers(args: &GetArgs, resource: &Resource) -> Vec<String> {
    if args.no_headers {
        return Vec::new();
    }
    let visible = table_view::headers(resource, args.output == Some(OutputFormat::Wide), args.all_namespaces);
    let mut headers: Vec<String> = visible.into_iter().map(str::to_owned).collect();
    // The heading for `example.com/tier` is TIER.
    headers.extend(
        args.label_columns.iter().map(|key| key.rsplit('/').next().unwrap_or_default().to_uppercase()),
    );
    if args.show_labels {
        headers.push("LABELS".to_owned());
    }
    headers
}

/// The cells of one row. With `show_kind`, the name is TYPE/NAME.
pub(super) fn cells(
    session: &Session,
    args: &GetArgs,
    resource: &Resource,
    object: &Object,
    show_kind: bool,
) -> Vec<String> {
    let wide = args.output == Some(OutputFormat::Wide);
    let mut cells = table_view::cells(resource, object, wide, args.all_namespaces, (session.now)());
    if args.at.is_some() {
        super::past::hide_status(&table_view::headers(resource, wide, args.all_namespaces), &mut cells);
    }
    if show_kind {
        let name_column = usize::from(args.all_namespaces && resource.namespaced);
        cells[name_column] = reference(resource, object.name());
    }
    let label = |key: &String| metadata::LABELS.get(object).json(key).map_or("<none>".to_owned(), scalar);
    cells.extend(args.label_columns.iter().map(label));
    if args.show_labels {
        let labels: Vec<String> = object.labels().map(|(key, value)| format!("{key}={value}")).collect();
        cells.push(if labels.is_empty() { "<none>".to_owned() } else { labels.join(",") });
    }
    cells
}
