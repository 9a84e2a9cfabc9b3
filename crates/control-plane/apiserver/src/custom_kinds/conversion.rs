//! Converts objects to the version of a row: by their `apiVersion` alone, or through the webhook of
//! their definition.

use std::time::Duration;

use futures::future::BoxFuture;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::custom::{CustomVersion, KindDefinition};
use xebec_kinds::resource::Resource;
use xebec_model::{object, webhook_conversion};
use xebec_validation::conversion_review::ConversionReview;

use super::ServedKinds;
use crate::outbound::WebhookClient;

/// How long a webhook may take, as in Kubernetes.
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum number of objects in one call of a webhook.
const MAX_REVIEW_OBJECTS: usize = 100;

impl ServedKinds {
    /// Converts a stored object to the version of `row`. An object of a custom kind may have any
    /// version, and gets the present defaults of that version first.
    ///
    /// # Errors
    /// `InternalError` if a conversion webhook fails.
    pub async fn convert_one(&self, row: &Resource, mut object: Object) -> Result<Object, ApiError> {
        self.convert_in_place(row, std::slice::from_mut(&mut object)).await?;
        Ok(object)
    }

    /// Like [`ServedKinds::convert_one`], with few calls of the webhook for many objects.
    ///
    /// # Errors
    /// `InternalError` if a conversion webhook fails.
    pub async fn convert(&self, row: &Resource, mut objects: Vec<Object>) -> Result<Vec<Object>, ApiError> {
        self.convert_in_place(row, &mut objects).await?;
        Ok(objects)
    }

    async fn convert_in_place(&self, row: &Resource, objects: &mut [Object]) -> Result<(), ApiError> {
        if let Some(custom) = &row.custom {
            self.convert_custom(custom, &row.api_version(), objects).await?;
        } else if let Some(form) = row.stored_as {
            objects.iter_mut().for_each(form.decode);
        }
        Ok(())
    }

    /// Boxed, so that the futures of requests for built-in kinds stay small, and no caller compiles a copy.
    fn convert_custom<'a>(
        &'a self,
        custom: &'a CustomVersion,
        desired: &'a str,
        objects: &'a mut [Object],
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(self.convert_to_version(custom, desired, objects))
    }

    async fn convert_to_version(
        &self,
        custom: &CustomVersion,
        desired: &str,
        objects: &mut [Object],
    ) -> Result<(), ApiError> {
        let definition = &custom.definition;
        objects.iter_mut().for_each(|object| definition.normalize(object));
        let mut pending: Vec<&mut Object> =
            objects.iter_mut().filter(|object| object.api_version() != desired).collect();
        if let Some(webhook) = &definition.webhook {
            for batch in pending.chunks_mut(MAX_REVIEW_OBJECTS) {
                self.call_converter(definition, webhook, desired, batch).await.map_err(|detail| {
                    let message = format!("conversion webhook for {} failed: {detail}", definition.name);
                    ApiError::new(Reason::InternalError, message)
                })?;
            }
        }
        for object in pending {
            object::API_VERSION.set(object, desired);
            custom.schema.prune(object);
        }
        Ok(())
    }

    async fn call_converter(
        &self,
        definition: &KindDefinition,
        webhook: &Value,
        desired: &str,
        batch: &mut [&mut Object],
    ) -> Result<(), String> {
        let config = webhook_conversion::CLIENT_CONFIG.in_json().get(webhook);
        let client = definition.derived.get(|| WebhookClient::from_client_config(config));
        let objects = batch.iter().map(|object| &**object).collect();
        let review = ConversionReview { webhook, uid: self.ids.uid(), desired, objects };
        let answer = client
            .post(&self.outbound, review.to_json(), WEBHOOK_TIMEOUT)
            .await
            .map_err(|error| error.to_string())?;
        for (converted, slot) in review.read_answer(&answer)?.into_iter().zip(batch) {
            **slot = converted;
        }
        Ok(())
    }
}
