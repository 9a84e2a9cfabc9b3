//! `replace --force`: deletes an object and creates it again.
//!
//! The server validates the new object before the old one is deleted. If the creation still fails, the old
//! object is restored. If that fails too, the old object remains in a local file.

use std::path::PathBuf;

use xebec_apimachinery::error::bad_request;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, DeleteParams, Reason};
use xebec_history::without_server_fields;
use xebec_kinds::resource::Resource;
use xebec_schema::text_format::yaml;

use crate::cli::dry_run::{DryRunArgs, DryRunMode};
use crate::commands::delete::{delete_found, wait_until_gone};
use crate::manifest::private_dir;
use crate::session::{Session, without_managed_fields};

/// Replaces the object of this name by a new one. Creates it if there is none.
pub(super) async fn recreate(
    session: &Session,
    dry_run: DryRunArgs,
    resource: &'static Resource,
    object: &Object,
) -> Result<(), ApiError> {
    let new = without_server_fields(object);
    validate_create(session, resource, &new).await?;
    let Some(old) = session.client.find(resource, new.namespace(), new.name()).await? else {
        return session.client.create(resource, &new).await.map(drop);
    };
    if dry_run.dry_run == DryRunMode::Server {
        let params = DeleteParams { uid: old.uid().to_owned(), ..DeleteParams::default() };
        return session.client.delete(resource, old.namespace(), old.name(), &params).await.map(drop);
    }
    let copy = SavedObject::write(&old)?;
    delete_found(session, resource, &old, DeleteParams::default()).await?;
    let created = async {
        wait_until_gone(session, resource, &old).await?;
        session.client.create(resource, &new).await
    };
    match created.await {
        Ok(_) => Ok(()),
        Err(error) => Err(restore(session, resource, &old, copy, error).await),
    }
}

/// Validates the new object by a server-side dry run. `AlreadyExists` is not an error here: the server
/// reports it only for a valid object.
async fn validate_create(
    session: &Session,
    resource: &'static Resource,
    new: &Object,
) -> Result<(), ApiError> {
    let dry_run_session = DryRunArgs { dry_run: DryRunMode::Server }.writing_session(session);
    match dry_run_session.client.create(resource, new).await {
        Err(mut error) if error.reason != Reason::AlreadyExists => {
            error.message =
                format!("nothing was deleted because the new object was rejected: {}", error.message);
            Err(error)
        }
        _ => Ok(()),
    }
}

/// Restores the old object. Returns the error with the outcome.
async fn restore(
    session: &Session,
    resource: &'static Resource,
    old: &Object,
    copy: SavedObject,
    mut error: ApiError,
) -> ApiError {
    let outcome = match session.client.create(resource, &without_server_fields(old)).await {
        Ok(_) => "the old object was restored".to_owned(),
        Err(restore_error) => {
            let is_taken = restore_error.reason == Reason::AlreadyExists;
            let state =
                if is_taken { "an object with this name still exists" } else { "the object was deleted" };
            let path = copy.keep();
            format!(
                "{state}, and the old version is saved in {}: restore it with `xctl create -f`",
                path.display()
            )
        }
    };
    error.message = format!("cannot recreate the object: {}; {outcome}", error.message);
    error
}

/// The old object in a temporary file. Dropping the value deletes the file.
struct SavedObject {
    directory: tempfile::TempDir,
    name: String,
}

impl SavedObject {
    fn write(old: &Object) -> Result<Self, ApiError> {
        let write = || -> anyhow::Result<Self> {
            let directory = private_dir::create("xctl-replace-")?;
            let name = format!("{}.yaml", old.name().replace(['/', ':'], "-"));
            let text = yaml::to_string(&without_managed_fields(old.clone()).into_value());
            std::fs::write(directory.path().join(&name), text)?;
            Ok(Self { directory, name })
        };
        write().map_err(|error| {
            let message =
                format!("nothing was deleted because the backup file could not be written: {error}");
            bad_request(message)
        })
    }

    fn keep(self) -> PathBuf {
        self.directory.keep().join(self.name)
    }
}
