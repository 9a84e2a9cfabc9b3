//! `label` and `annotate`: `KEY=VALUE` sets a value, `KEY-` removes it.

use anyhow::{Result, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_client::Patch;
use xebec_json::{Map, Value, json};
use xebec_kinds::resource::Resource;
use xebec_model::field::{self, Field, Text};
use xebec_model::object::metadata::LABELS;

use crate::output::Output;
use crate::selection::object_selector::{self, ObjectSelector};
use crate::session::{Session, reference};

/// The labels or the annotations.
type MetadataMap = Field<Object, field::Map<Text>>;

/// Arguments of `label` and `annotate`.
#[derive(Args)]
pub(crate) struct LabelArgs {
    /// TYPE NAME… or TYPE/NAME…, then KEY=VALUE… and KEY-…
    #[arg(required_unless_present = "filename", value_name = "ARGS")]
    pub(crate) words: Vec<String>,
    /// List the current values instead of changing them
    #[arg(long)]
    pub(crate) list: bool,
    /// Replace existing values
    #[arg(long)]
    pub(crate) overwrite: bool,
    #[command(flatten)]
    pub(crate) object_selector: ObjectSelector,
}

/// Updates the labels or annotations of each selected object.
pub(crate) async fn run(
    session: &Session,
    field: MetadataMap,
    args: &LabelArgs,
    out: &mut Output,
) -> Result<()> {
    let is_change = |word: &String| word.contains('=') || word.ends_with('-');
    let (changes, words): (Vec<String>, Vec<String>) = args.words.iter().cloned().partition(is_change);
    if args.list {
        if !changes.is_empty() {
            bail!("--list cannot be combined with changes: remove {}", changes.join(" "));
        }
        return list_values(session, field, &words, args, out).await;
    }
    if changes.is_empty() {
        bail!("specify at least one change: KEY=VALUE sets, KEY- removes");
    }
    let changes = parse_changes(&changes)?;
    for (resource, object) in object_selector::fetch_objects(session, &words, &args.object_selector).await? {
        label_object(session, field, args, resource, &object, &changes, out).await?;
    }
    Ok(())
}

/// Prints the labels or annotations of each selected object.
async fn list_values(
    session: &Session,
    field: MetadataMap,
    words: &[String],
    args: &LabelArgs,
    out: &mut Output,
) -> Result<()> {
    let objects = object_selector::fetch_objects(session, words, &args.object_selector).await?;
    for (resource, object) in &objects {
        if objects.len() > 1 {
            out.line(format!("Listing {} for {}:", field.name(), reference(resource, object.name())))?;
        }
        let indent = if objects.len() > 1 { " " } else { "" };
        out.lines(field.get(object).map(|(key, value)| format!("{indent}{key}={value}")))?;
    }
    Ok(())
}

fn parse_changes(changes: &[String]) -> Result<Map> {
    let mut map = Map::new();
    for change in changes {
        let (key, value) = match change.split_once('=') {
            Some((key, value)) => (key, Value::String(value.into())),
            None => (change.trim_end_matches('-'), Value::Null),
        };
        if key.is_empty() {
            bail!("{change:?}: expected KEY=VALUE or KEY-");
        }
        map.insert(key.to_owned(), value);
    }
    Ok(map)
}

async fn label_object(
    session: &Session,
    field: MetadataMap,
    args: &LabelArgs,
    resource: &'static Resource,
    object: &Object,
    changes: &Map,
    out: &mut Output,
) -> Result<()> {
    let name = reference(resource, object.name());
    let current = |key: &str| field.get(object).json(key);
    for (key, value) in changes {
        if !args.overwrite && !value.is_null() && current(key).is_some_and(|current| current != value) {
            bail!("{name} already has {key}: use --overwrite to replace its value");
        }
    }
    let word = match (field == LABELS, changes.values().all(Value::is_null)) {
        (true, false) => "labeled",
        (true, true) => "unlabeled",
        _ => "annotated",
    };
    if changes.iter().all(|(key, value)| current(key).unwrap_or(&Value::Null) == value) {
        out.line(format!("{name} not {word}"))?;
        return Ok(());
    }
    let patch = Patch::Merge(json!({"metadata": {field.name(): changes}}));
    session.client.patch(resource, object.namespace(), object.name(), &patch).await?;
    Ok(out.line(format!("{name} {word}"))?)
}
