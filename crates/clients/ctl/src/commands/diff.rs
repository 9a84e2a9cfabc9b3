//! `diff`: shows what `apply` would change, in the format of `diff -u`. As in kubectl, the exit code is 1 for
//! a difference and greater than 1 for an error.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, anyhow};
use clap::Args;
use similar::TextDiff;
use xebec_apimachinery::object::{LAST_APPLIED, Object};
use xebec_json::Value;
use xebec_kinds::resource::Resource;
use xebec_model::field::{Field, FieldType, Map};
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::secret;

use crate::commands::apply::encode_string_data;
use crate::manifest::{self, ManifestArgs, merge};
use crate::output::Output;
use crate::output::printable::{printable, printable_yaml};
use crate::session::{Session, without_managed_fields};

/// How long to search for the smallest diff of an object. After that, the diff is correct but longer.
const DIFF_TIMEOUT: Duration = Duration::from_secs(2);

/// Arguments of `diff`.
#[derive(Args)]
pub(crate) struct DiffArgs {
    #[command(flatten)]
    pub(crate) files: ManifestArgs,
}

/// Compares each live object with the one that `apply` would leave.
pub(crate) async fn run(session: &Session, args: &DiffArgs, out: &mut Output) -> Result<ExitCode> {
    let mut diffs = BTreeMap::new();
    for document in manifest::read_documents(session, &args.files).await? {
        let (resource, object) = document.map_err(|error| anyhow!(error))?;
        let object = encode_string_data(resource, &object);
        let live_object = session.client.find(resource, object.namespace(), object.name()).await?;
        let mut merged_object =
            live_object.as_ref().map_or_else(|| object.clone(), |it| merge::three_way_merge(&object, it));
        let exists = live_object.is_some();
        let mut live_object = live_object.unwrap_or_default();
        mask_secret_values(&mut live_object, &mut merged_object);
        let live = if exists { compared_text(&live_object) } else { String::new() };
        let merged = compared_text(&merged_object);
        if live != merged {
            let name = file_name(resource, &merged_object);
            let diff = unified_diff(&printable(&name), &live, &merged);
            diffs.insert(name, diff);
        }
    }
    diffs.values().try_for_each(|diff| out.data(diff))?;
    Ok(if diffs.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn unified_diff(name: &str, live: &str, merged: &str) -> String {
    let from = format!("LIVE/{name}");
    let to = format!("MERGED/{name}");
    let diff = TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(live, merged);
    format!("diff -u -N {from} {to}\n{}", diff.unified_diff().header(&from, &to))
}

fn compared_text(object: &Object) -> String {
    let mut object = without_managed_fields(object.clone());
    ANNOTATIONS.remove_key(&mut object, LAST_APPLIED);
    if ANNOTATIONS.find(&object).is_some_and(|annotations| annotations.is_empty()) {
        ANNOTATIONS.remove(&mut object);
    }
    printable_yaml(&object.into_value())
}

fn file_name(resource: &Resource, object: &Object) -> String {
    let group = if resource.group().is_empty() { String::new() } else { format!("{}.", resource.group()) };
    format!("{group}{}.{}.{}", resource.singular(), object.namespace(), object.name())
}

/// Replaces the values of Secrets by marks that only show which values differ.
fn mask_secret_values(live: &mut Object, merged_object: &mut Object) {
    if merged_object.kind() == "Secret" {
        mask_values(secret::DATA, live, merged_object);
        mask_values(secret::STRING_DATA, live, merged_object);
    }
}

fn mask_values<T: FieldType>(field: Field<Object, Map<T>>, live: &mut Object, merged_object: &mut Object) {
    let originals = [live.clone(), merged_object.clone()];
    let [before, after] = originals.each_ref().map(|object| field.get(object));
    for (object, keys, mark) in
        [(live, before.keys(), "*** (before)"), (merged_object, after.keys(), "*** (after)")]
    {
        for key in keys {
            let is_same = before.json(key) == after.json(key);
            field.insert(object, key, Value::from(if is_same { "***" } else { mark }));
        }
    }
}
