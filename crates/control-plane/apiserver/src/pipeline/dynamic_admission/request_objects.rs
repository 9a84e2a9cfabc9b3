//! The objects of a request on their way to webhooks and policies and back: converted to the version
//! that a rule names, and decoded and defaulted again after each patch.

use std::collections::BTreeMap;
use std::sync::Arc;

use xebec_admission::RequestView;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_apply::MergeSchema;
use xebec_json::Value;
use xebec_model::field::{Field, Json};
use xebec_model::object::metadata::{CREATION_TIMESTAMP, GENERATION, RESOURCE_VERSION, UID};
use xebec_model::object::{API_VERSION, KIND};
use xebec_schema::{normal_form, schema_table, written_fields};

use super::DynamicAdmission;
use crate::object_rules::{managed_fields, metadata};
use crate::pipeline::decode::{self, BodyKind};
use crate::pipeline::defaulting;
use crate::{FieldValidation, RequestContext, Target};

/// Kubernetes sets these after mutating admission. Webhooks recognize a new object by their absence.
const FIELDS_SET_AFTER_MUTATION: [Field<Object, Json>; 3] =
    [UID.untyped(), CREATION_TIMESTAMP.untyped(), GENERATION.untyped()];

/// The new and the stored object in the form that the stages work on.
pub(super) struct RequestObjects<'a> {
    object: Option<Object>,
    old_object: Option<&'a Object>,
    is_mutable: bool,
    /// The views of the present object, by version.
    views: BTreeMap<usize, Arc<RequestView>>,
}

impl<'a> RequestObjects<'a> {
    pub(super) fn new(mut object: Option<Object>, old_object: Option<&'a Object>) -> Self {
        if let (Some(object), Some(old)) = (&mut object, old_object) {
            // An update may leave these out.
            for field in [API_VERSION, KIND, RESOURCE_VERSION] {
                field.set(object, field.get(old));
            }
        }
        Self { object, old_object, is_mutable: false, views: BTreeMap::new() }
    }

    pub(super) fn for_mutation(object: Object, old_object: Option<&'a Object>) -> Self {
        Self { is_mutable: true, ..Self::new(Some(object), old_object) }
    }

    pub(super) fn object(&self) -> Option<&Object> {
        self.object.as_ref()
    }

    pub(super) fn old_object(&self) -> Option<&Object> {
        self.old_object
    }

    /// Replaces the new object. Returns whether it has changed.
    pub(super) fn replace(&mut self, object: Object) -> bool {
        let has_changed = self.object.as_ref() != Some(&object);
        if has_changed {
            self.object = Some(object);
            self.views.clear();
        }
        has_changed
    }

    pub(super) async fn view(
        &mut self,
        dynamic: &DynamicAdmission<'_>,
        version: usize,
    ) -> Result<Arc<RequestView>, ApiError> {
        if let Some(view) = self.views.get(&version) {
            return Ok(view.clone());
        }
        let mut object = dynamic.convert(self.object.as_ref(), version).await?;
        let old_object = dynamic.convert(self.old_object, version).await?;
        if self.is_mutable && dynamic.creates_object() {
            for field in FIELDS_SET_AFTER_MUTATION {
                field.in_json().remove(&mut object);
            }
        }
        let view = Arc::new(dynamic.request.view(version, object, old_object));
        self.views.insert(version, view.clone());
        Ok(view)
    }

    /// Replaces the new object by the patched object of a view. Returns whether it has changed.
    pub(super) async fn accept_patched(
        &mut self,
        dynamic: &DynamicAdmission<'_>,
        version: usize,
        patched: Value,
        unknown_fields: FieldValidation,
    ) -> Result<bool, ApiError> {
        let (Some(before), Value::Object(patched)) = (&self.object, patched) else {
            return Err(bad_request("the result of the patch is not an object"));
        };
        let mut patched = Object::from_map(patched);
        if dynamic.is_versioned(before) {
            dynamic.decode(&mut patched, version, unknown_fields)?;
            patched = dynamic.convert_back(patched, version).await?;
        }
        if dynamic.request.subresource.is_empty() {
            metadata::on_mutation(&dynamic.admission, &mut patched, before);
            defaulting::run(&dynamic.admission, &mut patched);
        }
        if let Some(schema) = schema_table::for_kind(before.api_version(), before.kind()) {
            // The zero values that the view has added are no change.
            normal_form::keep_unchanged(schema, patched.as_map_mut(), before.as_map());
        }
        Ok(self.replace(patched))
    }
}

impl DynamicAdmission<'_> {
    /// Whether an object is of the resource's own kind. A Scale, for example, has only one version.
    fn is_versioned(&self, object: &Object) -> bool {
        let row = &self.admission.target.row;
        object.kind() == row.kind() && object.api_version() == row.api_version()
    }

    fn needs_conversion(&self, version: usize) -> bool {
        !Arc::ptr_eq(&self.rows[version], &self.admission.target.row)
    }

    async fn convert(&self, object: Option<&Object>, version: usize) -> Result<Value, ApiError> {
        let Some(mut object) = object.cloned() else { return Ok(Value::Null) };
        if self.needs_conversion(version) && self.is_versioned(&object) {
            object = self.admission.kinds.convert_one(&self.rows[version], object).await?;
        }
        Ok(written_fields::completed(object))
    }

    async fn convert_back(&self, mut object: Object, version: usize) -> Result<Object, ApiError> {
        if let Some(form) = self.rows[version].stored_as {
            (form.encode)(&mut object);
        } else if self.needs_conversion(version) {
            object = self.admission.kinds.convert_one(&self.admission.target.row, object).await?;
        }
        Ok(object)
    }

    /// Checks a patched object like a request body. Only a new object may get another name.
    fn decode(
        &self,
        patched: &mut Object,
        version: usize,
        field_validation: FieldValidation,
    ) -> Result<(), ApiError> {
        let name = if self.creates_object() { "" } else { &self.request.name };
        let target = Target::object(&self.rows[version], &self.admission.target.namespace, name);
        let ctx = RequestContext { field_validation, ..self.admission.ctx.clone() };
        decode::run(&ctx, patched, &target, BodyKind::Whole)
    }

    pub(super) fn merge_schema(&self, objects: &RequestObjects<'_>, version: usize) -> MergeSchema {
        match objects.object().filter(|object| !self.is_versioned(object)) {
            Some(body) => MergeSchema::for_kind(body.api_version(), body.kind()),
            None => managed_fields::merge_schema(&self.rows[version]),
        }
    }
}
