//! `diff`: shows what `apply` would change, in the format of `diff -u`. As in kubectl, the exit code is 1 for
//! a difference and greater than 1 for an error.

use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::{Context as _, Result, anyhow};
use clap::Args;
use serde_json::Value;
use xebec_api::object::{LAST_APPLIED, Object};
use xebec_kinds::resource::Resource;
use xebec_model::field::{Field, FieldType, Map};
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::secret;

use crate::commands::apply::encode_string_data;
use crate::manifest::{self, ManifestArgs, merge, private_dir};
use crate::output::Output;
use crate::output::printable::printable_yaml;
use crate::session::{Session, without_managed_fields};

/// Arguments of `diff`.
#[derive(Args)]
pub(crate) struct DiffArgs {
    #[command(flatten)]
    pub(crate) files: ManifestArgs,
}

/// Writes the live and the merged objects to temporary files and compares them.
pub(crate) async fn run(session: &Session, args: &DiffArgs, out: &mut Output) -> Result<ExitCode> {
    let directory = private_dir::create("xctl-diff-")?;
    let live = directory.path().join("LIVE");
    let merged = directory.path().join("MERGED");
    for side in [&live, &merged] {
        std::fs::create_dir(side).context("cannot create a temporary directory")?;
    }
    for document in manifest::read_documents(session, &args.files).await? {
        let (resource, object) = document.map_err(|error| anyhow!(error))?;
        let object = encode_string_data(resource, &object);
        let live_object = session.client.find(resource, object.namespace(), object.name()).await?;
        let mut merged_object =
            live_object.as_ref().map_or_else(|| object.clone(), |it| merge::three_way_merge(&object, it));
        let exists = live_object.is_some();
        let mut live_object = live_object.unwrap_or_default();
        mask_secret_values(&mut live_object, &mut merged_object);
        if exists {
            write_object(&live, resource, &live_object)?;
        }
        write_object(&merged, resource, &merged_object)?;
    }
    let mut command = Command::new("diff");
    command.args(["-u", "-N", "LIVE", "MERGED"]).current_dir(directory.path());
    let output = command.output().context("cannot run diff: check that it is installed")?;
    out.data(&String::from_utf8_lossy(&output.stdout))?;
    out.write_error_bytes(&output.stderr)?;
    Ok(output
        .status
        .code()
        .and_then(|code| u8::try_from(code).ok())
        .map_or(ExitCode::FAILURE, ExitCode::from))
}

fn write_object(directory: &Path, resource: &Resource, object: &Object) -> Result<()> {
    let mut object = without_managed_fields(object.clone());
    ANNOTATIONS.remove_key(&mut object, LAST_APPLIED);
    if ANNOTATIONS.find(&object).is_some_and(|annotations| annotations.is_empty()) {
        ANNOTATIONS.remove(&mut object);
    }
    let group = if resource.group().is_empty() { String::new() } else { format!("{}.", resource.group()) };
    let name = format!("{group}{}.{}.{}", resource.singular(), object.namespace(), object.name());
    let text = printable_yaml(&object.into_value());
    std::fs::write(directory.join(name), text).context("cannot write a temporary file")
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
