//! `diff`: shows what `apply` would change, in the format of `diff -u`. As in kubectl, the exit code is 1 for
//! a difference and greater than 1 for an error.

use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use serde_json::Value;
use xebec_api::object::{LAST_APPLIED, Object};
use xebec_kinds::resource::Resource;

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
    let (live, merged) = (directory.path().join("LIVE"), directory.path().join("MERGED"));
    for side in [&live, &merged] {
        std::fs::create_dir(side).context("cannot create a temporary directory")?;
    }
    for document in manifest::read_documents(session, &args.files).await? {
        let (resource, object) = match document {
            Ok(document) => document,
            Err(error) => bail!("{error}"),
        };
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
    object.remove(&["metadata", "annotations", LAST_APPLIED]);
    if object
        .get(&["metadata", "annotations"])
        .and_then(Value::as_object)
        .is_some_and(serde_json::Map::is_empty)
    {
        object.remove(&["metadata", "annotations"]);
    }
    let group = if resource.group().is_empty() { String::new() } else { format!("{}.", resource.group()) };
    let name = format!("{group}{}.{}.{}", resource.singular(), object.namespace(), object.name());
    let text = printable_yaml(&object.into_value());
    std::fs::write(directory.join(name), text).context("cannot write a temporary file")
}

/// Replaces the values of Secrets by marks that only show which values differ.
fn mask_secret_values(live: &mut Object, merged_object: &mut Object) {
    if merged_object.kind() != "Secret" {
        return;
    }
    for field in ["data", "stringData"] {
        let [before, after] = [&*live, &*merged_object].map(|object| object.get(&[field]).cloned());
        for (object, other, mark) in [(&mut *live, &after, "before"), (&mut *merged_object, &before, "after")]
        {
            let Some(Value::Object(map)) = object.as_map_mut().get_mut(field) else { continue };
            for (key, value) in map.iter_mut() {
                let same = other.as_ref().and_then(|other| other.get(key)) == Some(&*value);
                *value = if same { "***".into() } else { format!("*** ({mark})").into() };
            }
        }
    }
}
