//! `patch`: changes fields of objects.

use std::path::PathBuf;

use anyhow::{Context as _, Result, anyhow, bail};
use clap::{Args, ValueEnum};
use xebec_client::Patch;
use xebec_files::text_file;
use xebec_kinds::resource::Resource;
use xebec_schema::text_format::ParsedValue;

use crate::cli::dry_run_output::{ChangePrinter, DryRunOutputArgs};
use crate::manifest::{self, ManifestArgs};
use crate::output::{Output, warning};
use crate::selection::object_selector::{self, ObjectSelector};
use crate::session::Session;
use crate::session::update::is_unchanged;

/// Arguments of `patch`.
#[derive(Args)]
pub(crate) struct PatchArgs {
    /// TYPE NAME… or TYPE/NAME…
    #[arg(required_unless_present = "filename", conflicts_with = "filename", value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    #[command(flatten)]
    pub(crate) files: ManifestArgs,
    /// The patch as JSON or YAML
    #[arg(short, long, required_unless_present = "patch_file", conflicts_with = "patch_file")]
    pub(crate) patch: Option<String>,
    /// Read the patch from this file
    #[arg(long, value_name = "FILE")]
    pub(crate) patch_file: Option<PathBuf>,
    /// The patch type
    #[arg(long, value_enum, default_value_t = PatchType::Strategic)]
    pub(crate) r#type: PatchType,
    /// Patch this subresource, such as status or scale
    #[arg(long, default_value = "")]
    pub(crate) subresource: String,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// The patch formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum PatchType {
    /// Strategic merge patch: list items are merged by key
    Strategic,
    /// RFC 7386: lists are replaced
    Merge,
    /// RFC 6902: a list of operations
    Json,
}

/// Patches each selected object.
pub(crate) async fn run(session: &Session, args: &PatchArgs, out: &mut Output) -> Result<()> {
    let text = read_patch_text(args)?;
    // Report an invalid patch before the first request.
    parse_patch(&text, args.r#type, None)?;
    if args.files.is_empty() {
        session.named_objects(&args.words).await?;
    }
    let dry_run = args.output_args.dry_run;
    let writing = dry_run.writing_session(session);
    let object_selector = ObjectSelector { files: args.files.clone(), ..ObjectSelector::default() };
    let mut printer = ChangePrinter::default();
    for (resource, before) in object_selector::fetch_objects(session, &args.words, &object_selector).await? {
        if !args.subresource.is_empty() && !resource.has_subresource(&args.subresource) {
            bail!("{} have no subresource {:?}", resource.plural(), args.subresource);
        }
        if dry_run.is_client() {
            printer.print_change(&args.output_args, resource, before, "patched", out)?;
            continue;
        }
        let namespace = before.namespace();
        let name = before.name();
        let patch = parse_patch(&text, args.r#type, Some(resource))?;
        let after =
            writing.client.patch_subresource(resource, namespace, name, &args.subresource, &patch).await?;
        // A dry run does not change the resource version, so it cannot show whether the object changes.
        let unchanged = !dry_run.is_enabled() && is_unchanged(&before, &after);
        let action = if unchanged { "patched (no change)" } else { "patched" };
        printer.print_change(&args.output_args, resource, after, action, out)?;
    }
    Ok(())
}

fn read_patch_text(args: &PatchArgs) -> Result<String> {
    match (&args.patch, &args.patch_file) {
        (Some(text), _) => Ok(text.clone()),
        (None, Some(path)) => std::fs::read(path)
            .and_then(text_file::decode)
            .with_context(|| format!("cannot read {}", path.display())),
        (None, None) => bail!("specify a patch with -p or --patch-file"),
    }
}

/// Parses a patch for objects of this kind.
fn parse_patch(text: &str, patch_type: PatchType, resource: Option<&Resource>) -> Result<Patch> {
    let ParsedValue { value, duplicates, .. } = manifest::parse_value(text, resource)
        .map_err(|error| anyhow!("unable to parse {text:?}: {error}"))?;
    if resource.is_none() {
        for field in &duplicates {
            warning(&format!("{field} appears twice: the last value is used"));
        }
    }
    match patch_type {
        PatchType::Json if !value.is_array() => {
            bail!("a JSON patch must be a list of operations: [{{\"op\": …, \"path\": …, \"value\": …}}]")
        }
        PatchType::Strategic | PatchType::Merge if !value.is_object() => {
            bail!("the patch must be an object, such as {{\"spec\": {{\"replicas\": 2}}}}")
        }
        PatchType::Json => Ok(Patch::Json(value)),
        PatchType::Merge => Ok(Patch::Merge(value)),
        PatchType::Strategic => Ok(Patch::Strategic(value)),
    }
}
