//! `replace`: replaces whole objects by the content of manifests.

mod recreate;

use std::process::ExitCode;

use anyhow::Result;
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_client::ApiError;
use xebec_kinds::resource::Resource;

use crate::cli::dry_run::DryRunArgs;
use crate::commands::apply::describe_error;
use crate::manifest::{self, ManifestArgs};
use crate::output::Output;
use crate::session::{Session, reference};

/// Arguments of `replace`.
#[derive(Args)]
pub(crate) struct ReplaceArgs {
    #[command(flatten)]
    pub(crate) files: ManifestArgs,
    /// Delete and recreate the objects, for example to change immutable fields
    #[arg(long)]
    pub(crate) force: bool,
    #[command(flatten)]
    pub(crate) dry_run: DryRunArgs,
}

/// Replaces each object.
pub(crate) async fn run(session: &Session, args: &ReplaceArgs, out: &mut Output) -> Result<ExitCode> {
    let session = &args.dry_run.writing_session(session);
    let mut code = ExitCode::SUCCESS;
    for document in manifest::read_documents(session, &args.files).await? {
        let outcome = match document {
            Ok((resource, object)) => {
                let outcome = replace_object(session, args, resource, &object).await;
                outcome
                    .map(|()| reference(resource, object.name()))
                    .map_err(|error| describe_error(resource, &object, &error))
            }
            Err(error) => Err(error),
        };
        match outcome {
            Ok(name) => out.line(format!("{name} replaced{}", args.dry_run.suffix()))?,
            Err(error) => {
                out.error(&error);
                code = ExitCode::FAILURE;
            }
        }
    }
    Ok(code)
}

async fn replace_object(
    session: &Session,
    args: &ReplaceArgs,
    resource: &'static Resource,
    object: &Object,
) -> Result<(), ApiError> {
    if args.dry_run.is_client() {
        return session.client.get(resource, object.namespace(), object.name()).await.map(drop);
    }
    if args.force {
        return recreate::recreate(session, args.dry_run, resource, object).await;
    }
    session.client.update(resource, object).await.map(drop)
}
