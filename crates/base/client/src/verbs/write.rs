//! Create, Update, Patch, Apply and Delete.
//!
//! If the response to a write is lost, the write is repeated only if it names the version or the
//! object it is for. Otherwise a repetition could overwrite a later change or delete a new object
//! with the same name, so the caller gets an error that the outcome is unknown.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::object::metadata::RESOURCE_VERSION;
use xebec_rpc::v1::delete_request::Propagation as WirePropagation;
use xebec_rpc::v1::object::Body;
use xebec_rpc::v1::patch_request::Type as PatchType;
use xebec_rpc::v1::{
    self, ApplyRequest, CreateRequest, DeleteRequest, Encoding, PatchRequest, UpdateRequest,
};

use crate::client::Client;
use crate::failover::call::RetryPolicy;
use crate::target;
use xebec_model::ResourceName;

/// A partial update.
#[derive(Clone, Debug, PartialEq)]
pub enum Patch {
    /// A merge patch (RFC 7386): fields to set; `null` removes one.
    Merge(Value),
    /// A JSON patch (RFC 6902): a list of operations.
    Json(Value),
    /// A strategic merge patch: merges lists by key, and has directives.
    Strategic(Value),
}

impl Patch {
    /// Sets these annotations; `null` removes one.
    #[must_use]
    pub fn annotations(annotations: &Value) -> Self {
        Self::Merge(xebec_json::json!({"metadata": {"annotations": annotations}}))
    }
}

/// What happens to the dependents of a deleted object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Propagation {
    /// They are deleted after it.
    #[default]
    Background,
    /// They are deleted before it.
    Foreground,
    /// They stay.
    Orphan,
}

/// Options of a deletion.
#[derive(Clone, Debug, Default)]
pub struct DeleteParams {
    /// The grace period in seconds. `None` means the object's default, 0 means at once.
    pub grace_period_seconds: Option<u32>,
    /// Deletes only the object with this uid; `""` for any.
    pub uid: String,
    /// Deletes only this version; `""` for any.
    pub resource_version: String,
    /// What happens to its dependents.
    pub propagation: Propagation,
}

fn json(object: &Object) -> Option<v1::Object> {
    Some(xebec_rpc::object::encode(object, Encoding::Json))
}

impl Patch {
    /// Whether the patch names the version it is for.
    fn has_resource_version(&self) -> bool {
        let (Self::Merge(value) | Self::Strategic(value)) = self else { return false };
        RESOURCE_VERSION.in_json().non_empty(value).is_some()
    }

    /// Whether the object already has the patched state. This is unknown for a JSON patch.
    fn is_satisfied_by(&self, object: &Value) -> bool {
        let (Self::Merge(value) | Self::Strategic(value)) = self else { return false };
        let mut patched = object.clone();
        xebec_json::merge_patch(&mut patched, value);
        patched == *object
    }
}

impl Client {
    /// The retry policy of a write. `is_bound_to_object` means that it can only affect the intended
    /// object or version.
    fn retry_policy(&self, is_bound_to_object: bool) -> RetryPolicy {
        if is_bound_to_object || self.settings.dry_run {
            RetryPolicy::Always
        } else {
            RetryPolicy::IfNotExecuted
        }
    }

    /// Creates an object in its namespace. Returns the stored object.
    ///
    /// # Errors
    /// `AlreadyExists`, `Invalid`, `Timeout` if the outcome is unknown, and as for every request.
    pub async fn create(
        &self,
        resource: impl Into<ResourceName>,
        object: &Object,
    ) -> Result<Object, ApiError> {
        // The target of a collection has no name. The object has it.
        let target = target::new(&resource.into(), object.namespace(), "", "");
        self.create_at(target, object).await
    }

    /// Creates a subresource, such as a pod's `binding`.
    ///
    /// # Errors
    /// As for [`Client::create`].
    pub async fn create_subresource(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        name: &str,
        subresource: &str,
        object: &Object,
    ) -> Result<Object, ApiError> {
        self.create_at(target::new(&resource.into(), namespace, name, subresource), object).await
    }

    async fn create_at(&self, target: v1::Target, object: &Object) -> Result<Object, ApiError> {
        let message = CreateRequest {
            target: Some(target),
            encoding: Encoding::Json.into(),
            object: json(object),
            field_manager: self.settings.field_manager.clone(),
            dry_run: self.settings.dry_run,
        };
        let response = self.send_create(self.retry_policy(false), &message).await?;
        self.decode_response(response)
    }

    /// Replaces an object. If it has a resourceVersion, replaces only that version.
    ///
    /// # Errors
    /// `Conflict`, `NotFound`, `Invalid`, `Timeout` if the outcome is unknown and the object has no
    /// version, and as for every request.
    pub async fn update(
        &self,
        resource: impl Into<ResourceName>,
        object: &Object,
    ) -> Result<Object, ApiError> {
        self.update_subresource(resource, "", object).await
    }

    /// Replaces only the status of an object.
    ///
    /// # Errors
    /// As for [`Client::update`].
    pub async fn update_status(
        &self,
        resource: impl Into<ResourceName>,
        object: &Object,
    ) -> Result<Object, ApiError> {
        self.update_subresource(resource, "status", object).await
    }

    /// Replaces a subresource.
    ///
    /// # Errors
    /// As for [`Client::update`].
    pub async fn update_subresource(
        &self,
        resource: impl Into<ResourceName>,
        subresource: &str,
        object: &Object,
    ) -> Result<Object, ApiError> {
        let message = UpdateRequest {
            target: Some(target::new(&resource.into(), object.namespace(), object.name(), subresource)),
            encoding: Encoding::Json.into(),
            object: json(object),
            field_manager: self.settings.field_manager.clone(),
            dry_run: self.settings.dry_run,
        };
        let response =
            self.send_update(self.retry_policy(!object.resource_version().is_empty()), &message).await?;
        self.decode_response(response)
    }

    /// Changes fields of an object. With `metadata.resourceVersion` in a merge patch, changes only
    /// that version. If the response is lost, the call succeeds if the object has the patched
    /// state.
    ///
    /// # Errors
    /// `NotFound`, `Invalid`, `Timeout` if the outcome is unknown and the patch has no version, and
    /// as for every request.
    pub async fn patch(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        name: &str,
        patch: &Patch,
    ) -> Result<Object, ApiError> {
        self.patch_subresource(resource, namespace, name, "", patch).await
    }

    /// Changes fields of a subresource, such as `status`.
    ///
    /// # Errors
    /// As for [`Client::patch`].
    pub async fn patch_subresource(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        name: &str,
        subresource: &str,
        patch: &Patch,
    ) -> Result<Object, ApiError> {
        let (kind, value) = match patch {
            Patch::Merge(value) => (PatchType::Merge, value),
            Patch::Json(value) => (PatchType::Json, value),
            Patch::Strategic(value) => (PatchType::Strategic, value),
        };
        let resource = resource.into();
        let message = PatchRequest {
            target: Some(target::new(&resource, namespace, name, subresource)),
            encoding: Encoding::Json.into(),
            r#type: kind.into(),
            patch: Some(v1::Object { body: Some(Body::Json(value.to_string().into())) }),
            field_manager: self.settings.field_manager.clone(),
            dry_run: self.settings.dry_run,
        };
        let response = self.send_patch(self.retry_policy(patch.has_resource_version()), &message).await;
        match response {
            Err(error) if error.reason == Reason::Timeout && !patch.has_resource_version() => {
                let current = self.get_subresource(resource, namespace, name, subresource).await;
                let is_patched = |object: &Object| patch.is_satisfied_by(&object.clone().into_value());
                current.ok().filter(is_patched).ok_or(error)
            }
            response => self.decode_response(response?),
        }
    }

    /// Applies a configuration on the server, which creates the object if it is missing. With `force`,
    /// takes over the fields that other managers own.
    ///
    /// # Errors
    /// `Conflict` with a cause for each field of another manager, and as for [`Client::update`].
    pub async fn apply(
        &self,
        resource: impl Into<ResourceName>,
        configuration: &Object,
        force: bool,
    ) -> Result<Object, ApiError> {
        let message = ApplyRequest {
            target: Some(target::new(&resource.into(), configuration.namespace(), configuration.name(), "")),
            encoding: Encoding::Json.into(),
            object: json(configuration),
            field_manager: self.settings.field_manager.clone(),
            dry_run: self.settings.dry_run,
            force,
        };
        let response = self
            .send_apply(self.retry_policy(!configuration.resource_version().is_empty()), &message)
            .await?;
        self.decode_response(response)
    }

    /// Deletes an object, or starts its deletion. Returns its last state.
    ///
    /// # Errors
    /// `NotFound`, `Conflict` if a precondition fails, `Timeout` if the outcome is unknown and
    /// there is no precondition, and as for every request.
    pub async fn delete(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        name: &str,
        params: &DeleteParams,
    ) -> Result<Object, ApiError> {
        let propagation = match params.propagation {
            Propagation::Background => WirePropagation::Background,
            Propagation::Foreground => WirePropagation::Foreground,
            Propagation::Orphan => WirePropagation::Orphan,
        };
        let has_precondition = !(params.uid.is_empty() && params.resource_version.is_empty());
        let message = DeleteRequest {
            target: Some(target::new(&resource.into(), namespace, name, "")),
            encoding: Encoding::Json.into(),
            grace_period_seconds: params.grace_period_seconds,
            precondition_uid: params.uid.clone(),
            precondition_resource_version: params.resource_version.clone(),
            propagation: propagation.into(),
            dry_run: self.settings.dry_run,
        };
        let response = self.send_delete(self.retry_policy(has_precondition), &message).await?;
        self.decode_response(response)
    }
}
