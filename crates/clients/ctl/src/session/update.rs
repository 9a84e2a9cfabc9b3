//! Updates an object by read, modify and write. A write conflict restarts the sequence with the latest
//! version.

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, Reason};
use xebec_kinds::resource::Resource;
use xebec_model::object::metadata::FINALIZERS;

use crate::session::Session;

/// Returns whether a write left the object unchanged. Removing the last finalizer does not change the
/// resource version, so the finalizers are compared too.
pub(crate) fn is_unchanged(before: &Object, after: &Object) -> bool {
    after.resource_version() == before.resource_version() && FINALIZERS.json(after) == FINALIZERS.json(before)
}

/// Maximum number of retries after a write conflict.
const MAX_RETRIES: usize = 5;

/// Runs a read-modify-write sequence, and repeats it if another client changed or created the object first.
///
/// # Errors
/// The error of the last attempt.
pub(crate) async fn retry_on_conflict<T>(attempt: impl AsyncFn() -> Result<T>) -> Result<T> {
    for _ in 0..MAX_RETRIES {
        match attempt().await {
            Err(error) if error.downcast_ref().is_some_and(is_conflict) => {}
            outcome => return outcome,
        }
    }
    attempt().await
}

fn is_conflict(error: &ApiError) -> bool {
    matches!(error.reason, Reason::Conflict | Reason::AlreadyExists)
}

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
    retry_on_conflict(async || {
        let current = session.client.get(resource, session.namespace_for(resource), name).await?;
        let mut edited = current.clone();
        edit(&mut edited)?;
        if edited == current {
            return Ok(None);
        }
        Ok(Some(session.client.update(resource, &edited).await?))
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test]
    async fn retries_only_conflicts_and_only_up_to_the_limit() {
        for (reason, failures, expected) in [
            (Reason::Conflict, 2, (true, 3)),
            (Reason::AlreadyExists, 1, (true, 2)),
            (Reason::Conflict, usize::MAX, (false, MAX_RETRIES + 1)),
            (Reason::Forbidden, 1, (false, 1)),
        ] {
            let attempts = Cell::new(0);
            let outcome = retry_on_conflict(async || {
                attempts.set(attempts.get() + 1);
                if attempts.get() > failures { Ok(()) } else { Err(ApiError::new(reason, "failed").into()) }
            });
            assert_eq!((outcome.await.is_ok(), attempts.get()), expected, "{reason:?}");
        }
    }
}
