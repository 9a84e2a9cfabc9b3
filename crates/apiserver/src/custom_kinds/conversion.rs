//! Converts objects to the version of a row: by their `apiVersion` alone, or through the webhook of
//! their definition.

use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_kinds::custom::CustomVersion;
use xebec_kinds::resource::Resource;

use crate::ApiServer;

impl ApiServer {
    /// Converts a stored object to the version of `row`. An object of a custom kind may have any
    /// version, and gets the present defaults of that version first.
    ///
    /// # Errors
    /// `InternalError` if a conversion webhook fails.
    pub async fn convert_one(&self, row: &Resource, mut object: Object) -> Result<Object, ApiError> {
        self.convert_in_place(row, std::slice::from_mut(&mut object)).await?;
        Ok(object)
    }

    /// Like [`ApiServer::convert_one`], with few calls of the webhook for many objects.
    ///
    /// # Errors
    /// `InternalError` if a conversion webhook fails.
    pub async fn convert(&self, row: &Resource, mut objects: Vec<Object>) -> Result<Vec<Object>, ApiError> {
        self.convert_in_place(row, &mut objects).await?;
        Ok(objects)
    }

    async fn convert_in_place(&self, row: &Resource, objects: &mut [Object]) -> Result<(), ApiError> {
        if let Some(custom) = &row.custom {
            // Boxed, so that the futures of requests for built-in kinds stay small.
            Box::pin(self.convert_custom(custom, &row.api_version(), objects)).await?;
        } else if let Some(form) = row.stored_as {
            objects.iter_mut().for_each(form.decode);
        }
        Ok(())
    }

    async fn convert_custom(
        &self,
        custom: &CustomVersion,
        desired: &str,
        objects: &mut [Object],
    ) -> Result<(), ApiError> {
        let definition = &custom.definition;
        objects.iter_mut().for_each(|object| definition.normalize(object));
        let pending: Vec<&mut Object> =
            objects.iter_mut().filter(|object| object.api_version() != desired).collect();
        for object in pending {
            object.set(&["apiVersion"], desired);
            custom.schema.prune(object);
        }
        Ok(())
    }
}
