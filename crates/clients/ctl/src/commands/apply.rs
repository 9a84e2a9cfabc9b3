//! `apply`: creates or updates the objects of manifests by a three-way merge. Each document is applied
//! independently: an error is reported, the other documents are still applied, and the command fails at the
//! end. Nothing is pruned after an error.

mod prune;
mod server_side;

use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::Args;
use prune::{PruneArgs, Pruner};
use server_side::ServerSideArgs;
use xebec_apimachinery::object::{MAX_ANNOTATIONS_BYTES, Object};
use xebec_apimachinery::selector::LabelSelector;
use xebec_client::ApiError;
use xebec_kinds::resource::Resource;
use xebec_model::secret;

use crate::cli::dry_run::DryRunArgs;
use crate::cli::dry_run_output::{ChangePrinter, DryRunOutputArgs};
use crate::manifest::{self, ManifestArgs, merge};
use crate::output::{Output, error_hints};
use crate::session::update::{is_unchanged, retry_on_conflict};
use crate::session::{Session, reference};

/// Arguments of `apply`.
#[derive(Args)]
pub(crate) struct ApplyArgs {
    #[command(flatten)]
    pub(crate) files: ManifestArgs,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
    #[command(flatten)]
    pub(crate) prune: PruneArgs,
    #[command(flatten)]
    pub(crate) ownership: ServerSideArgs,
}

/// The result of applying one document.
enum ApplyOutcome {
    Created,
    Configured,
    Unchanged,
    ServerSide,
}

impl ApplyOutcome {
    fn as_str(&self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Configured => "configured",
            Self::Unchanged => "unchanged",
            Self::ServerSide => "serverside-applied",
        }
    }
}

/// Applies every document, then prunes.
pub(crate) async fn run(session: &Session, args: &ApplyArgs, out: &mut Output) -> Result<ExitCode> {
    let mut code = ExitCode::SUCCESS;
    let mut printer = ChangePrinter::default();
    let session = &args.ownership.writing_session(session, args.output_args.dry_run)?;
    let selector = LabelSelector::parse(args.prune.selector.as_deref().unwrap_or_default())?;
    let mut pruner = Pruner::new(session, &args.prune).await?;
    for document in manifest::read_documents(session, &args.files).await? {
        let outcome = match document {
            Ok((_, object)) if !selector.matches(&object) => continue,
            Ok((resource, object)) => {
                let applied = apply_object(session, args, resource, &object).await;
                applied.map(|applied| (resource, applied)).map_err(|error| {
                    error_hints::format_error(&error.context(reference(resource, object.name())))
                })
            }
            Err(error) => Err(error),
        };
        match outcome {
            Ok((resource, (object, applied))) => {
                session.await_established(&object).await;
                if let Some(pruner) = &mut pruner {
                    pruner.keep(resource, &object);
                }
                printer.print_change(&args.output_args, resource, object, applied.as_str(), out)?;
            }
            Err(error) => {
                out.error(&error);
                code = ExitCode::FAILURE;
            }
        }
    }
    if code == ExitCode::SUCCESS
        && let Some(pruner) = pruner
    {
        for (resource, object) in pruner.prune(session, args.output_args.dry_run).await? {
            printer.print_change(&args.output_args, resource, object, "pruned", out)?;
        }
    }
    Ok(code)
}

/// Formats an error with the object's name and a hint.
pub(crate) fn describe_error(resource: &Resource, object: &Object, error: &ApiError) -> String {
    format!("{}: {}", reference(resource, object.name()), error_hints::format_api_error(error))
}

async fn apply_object(
    session: &Session,
    args: &ApplyArgs,
    resource: &'static Resource,
    manifest: &Object,
) -> Result<(Object, ApplyOutcome)> {
    if manifest.name().is_empty() {
        bail!("metadata.name: missing: use `xctl create` for generateName");
    }
    let manifest = &encode_string_data(resource, manifest);
    if args.ownership.server_side {
        return Ok((args.ownership.apply(session, resource, manifest).await?, ApplyOutcome::ServerSide));
    }
    let dry_run = args.output_args.dry_run;
    let bytes = manifest.to_json().len();
    if bytes > MAX_ANNOTATIONS_BYTES {
        bail!(
            "the manifest has {bytes} bytes, more than the {MAX_ANNOTATIONS_BYTES} that `xctl apply` can \
             store in its last-applied annotation: add --server-side"
        );
    }
    retry_on_conflict(async || {
        match session.client.find(resource, manifest.namespace(), manifest.name()).await? {
            None if dry_run.is_client() => Ok((manifest.clone(), ApplyOutcome::Created)),
            None => {
                let created = session.client.create(resource, &merge::with_last_applied(manifest)).await?;
                Ok((created, ApplyOutcome::Created))
            }
            Some(live) => update_object(session, dry_run, resource, manifest, &live).await,
        }
    })
    .await
}

async fn update_object(
    session: &Session,
    dry_run: DryRunArgs,
    resource: &'static Resource,
    manifest: &Object,
    live: &Object,
) -> Result<(Object, ApplyOutcome)> {
    let merged = merge::three_way_merge(manifest, live);
    if merged == *live {
        return Ok((merged, ApplyOutcome::Unchanged));
    }
    if dry_run.is_client() {
        return Ok((merged, ApplyOutcome::Configured));
    }
    let updated = session.client.update(resource, &merged).await?;
    let unchanged = is_unchanged(live, &updated);
    Ok((updated, if unchanged { ApplyOutcome::Unchanged } else { ApplyOutcome::Configured }))
}

/// Moves a Secret's `stringData` into `data`, as the server does. Otherwise an unchanged Secret would look
/// changed.
pub(super) fn encode_string_data(resource: &Resource, manifest: &Object) -> Object {
    let mut manifest = manifest.clone();
    if resource.kind() != "Secret" || !resource.group().is_empty() {
        return manifest;
    }
    if let Some(xebec_json::Value::Object(texts)) = secret::STRING_DATA.remove(&mut manifest) {
        for (key, value) in texts {
            match value.as_str() {
                Some(text) => secret::DATA.insert(&mut manifest, &key, text.as_bytes()),
                // Not a string: the server rejects it and names the field.
                None => secret::DATA.insert(&mut manifest, &key, value),
            }
        }
    }
    manifest
}
