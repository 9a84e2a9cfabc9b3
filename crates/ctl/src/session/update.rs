//! Updates an object by read, modify and write. A write conflict restarts the sequence with the latest
//! version.

use anyhow::{Result, bail};
use xebec_api::object::Object;
use xebec_api::resource::Resource;
use xebec_client::Reason;

use crate::session::{Session, reference};

/// Returns whether a write left the object unchanged. Removing the last finalizer does not change the
/// resource version, so the finalizers are compared too.
pub(crate) fn is_unchanged(before: &Object, after: &Object) -> bool {
    let finalizers = ["metadata", "finalizers"];
    after.resource_version() == before.resource_version() && after.get(&finalizers) == before.get(&finalizers)
}

/// Maximum number of attempts.
const MAX_CONFLICTS: usize = 5;

/// Applies `edit` to an object. Returns `None` if nothing changed.
///
/// # Errors
/// An error of `edit` or of the API.
pub(crate) async fn update_with_retry(
    session: &Session,
    resource: &'static Resource,
    name: &str,
    edit: impl Fn(&mut Object) -> Result<()>,
) -> Result<Option<Object>> {
    for _ in 0..MAX_CONFLICTS {
        let present = session.client.get(resource, session.namespace_of(resource), name).await?;
        let mut edited = present.clone();
        edit(&mut edited)?;
        if edited == present {
            return Ok(None);
        }
        match session.client.update(resource, &edited).await {
            Ok(changed) => return Ok(Some(changed)),
            Err(error) if error.reason == Reason::Conflict => {}
            Err(error) => return Err(error.into()),
        }
    }
    bail!("{} changes all the time: try again", reference(resource, name))
}
