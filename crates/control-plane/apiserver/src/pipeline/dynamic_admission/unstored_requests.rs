//! Admits requests whose object is not stored: connections, and the Bindings, Evictions and
//! TokenRequests that are posted to subresources.

use xebec_admission::Operation;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::object;

use super::DynamicAdmission;
use crate::pipeline::{AdmissionControl, WriteRequest};
use crate::{RequestContext, Target};

impl AdmissionControl<'_> {
    /// Whether a webhook or policy may want to see requests for this target.
    pub(crate) fn has_dynamic_admission(&self, target: &Target) -> bool {
        self.registry
            .configuration(&self.store.state())
            .names_resource(target.row.plural(), &target.subresource)
    }

    /// Admits a connection with options of this kind, such as `PodExecOptions`.
    pub(crate) async fn admit_connect(
        &self,
        ctx: &RequestContext,
        target: &Target,
        kind: &str,
        options: Value,
    ) -> Result<(), ApiError> {
        let mut options = Object::from_typed(&options);
        options.as_map_mut().retain(|_, value| *value != false && *value != "");
        object::API_VERSION.set(&mut options, "v1");
        object::KIND.set(&mut options, kind);
        // Going on without the change could defeat the purpose of the mutation.
        let refuse_change = |_: &mut Object| {
            let message = format!(
                "a mutating webhook or policy changed the {kind}: it may only allow or deny a connection"
            );
            Err(ApiError::new(Reason::NotImplemented, message))
        };
        self.admit_unstored(ctx, target, Operation::Connect, &mut options, &refuse_change).await
    }

    /// Admits an object. `check` runs after it was mutated.
    pub(crate) async fn admit_unstored(
        &self,
        ctx: &RequestContext,
        target: &Target,
        operation: Operation,
        object: &mut Object,
        check: &(dyn Fn(&mut Object) -> Result<(), ApiError> + Sync),
    ) -> Result<(), ApiError> {
        if !self.has_dynamic_admission(target) {
            return Ok(());
        }
        // No precondition protects this decision, so it needs a current state.
        self.store.barrier().await?;
        let write = WriteRequest::new(*self, ctx, target);
        let state = self.store.state();
        let Some(mut dynamic) = DynamicAdmission::new(&write.on(&state), operation) else { return Ok(()) };
        dynamic.mutate(object, None, check).await?;
        dynamic.validate(Some(object.clone()), None).await
    }
}
