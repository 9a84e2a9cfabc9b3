//! Asks the server who the user is and what they may do.

use anyhow::{Result, anyhow};
use futures::future::BoxFuture;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::resource_table::find_review;
use xebec_model::object;

use crate::Session;

/// Creates a review object. The server answers it and does not store it.
pub fn create_review<'a>(
    session: &'a Session,
    group: &'a str,
    plural: &'a str,
    spec: Value,
) -> BoxFuture<'a, Result<Object>> {
    Box::pin(async move {
        let row = find_review(group, plural).ok_or_else(|| anyhow!("the resource table lacks {plural}"))?;
        let mut request = Object::default();
        object::API_VERSION.set(&mut request, row.api_version());
        object::KIND.set(&mut request, row.kind());
        object::METADATA.set(&mut request, json!({}));
        if !spec.is_null() {
            object::SPEC.set(&mut request, spec);
        }
        Ok(session.client.create(row, &request).await?)
    })
}
