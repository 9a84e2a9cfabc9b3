//! Ties the stored objects of a custom kind to their definition.
//!
//! Every write has the revision of the definition as a precondition. So an object that is newer than
//! its definition is in the storage version, pruned and defaulted, and none is created after the
//! cleanup has begun.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_kinds::custom::{self, CLEANUP_FINALIZER, DEFINITIONS, KindDefinition};
use xebec_model::object::metadata::FINALIZERS;
use xebec_state::{Key, Precondition, State};

use crate::object_rules::depth;
use crate::pipeline::{AdmissionContext, forbidden};

/// A custom object that is ready for the store.
pub(crate) struct CustomWrite {
    /// The object in the storage version.
    pub(crate) stored: Object,
    /// What a read in the request's version will return.
    pub(crate) response: Object,
    /// The definition stays as it is.
    pub(crate) precondition: Precondition,
}

/// Converts an object that was admitted under `admitted_by`. Refuses it if the definition has changed
/// since, because the earlier schema may have pruned fields that exist now.
pub(crate) async fn prepare_write(
    admission: &AdmissionContext<'_>,
    admitted_by: &KindDefinition,
    object: Object,
    is_new: bool,
) -> Result<CustomWrite, ApiError> {
    let row = &admission.target.row;
    let kinds = admission.kinds.registry(admission.state);
    let kind = kinds.by_definition(&admitted_by.name);
    let kind = kind.ok_or_else(|| {
        let message = format!("the CustomResourceDefinition {:?} was deleted", admitted_by.name);
        ApiError::new(Reason::NotFound, message)
    })?;
    let definition = kind.definition();
    if definition.fingerprint != admitted_by.fingerprint {
        let message =
            format!("the CustomResourceDefinition {:?} has just changed; try again", definition.name);
        return Err(ApiError::new(Reason::ServiceUnavailable, message));
    }
    if is_new && definition.terminating {
        let detail = "create not allowed while custom resource definition is terminating";
        return Err(forbidden(row, object.name(), detail));
    }
    let mut stored = admission.kinds.convert_one(kind.storage(), object).await?;
    let response = if row.version() == definition.storage_version {
        stored.clone()
    } else {
        kind.storage().strategy.default_fields(&mut stored);
        admission.kinds.convert_one(row, stored.clone()).await?
    };
    // Defaults and webhooks can add levels, and the object must stay readable.
    depth::check(&stored)?;
    let precondition =
        Precondition::AtRevision(Key::new(DEFINITIONS, "", &definition.name), definition.revision);
    Ok(CustomWrite { stored, response, precondition })
}

/// Adds the cleanup finalizer to a definition that is being deleted, unless it cannot have objects.
pub(crate) fn hold_for_cleanup(state: &State, definition: &mut Object) {
    let may_have_objects = custom::storage_name(definition)
        .is_some_and(|resource| custom::is_established(definition) || state.count(&resource) > 0);
    if may_have_objects && !FINALIZERS.get(definition).contains(CLEANUP_FINALIZER) {
        FINALIZERS.push(definition, CLEANUP_FINALIZER);
    }
}
