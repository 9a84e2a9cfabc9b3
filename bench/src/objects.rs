//! Creates API objects in the cluster under test.

use anyhow::{Context, Result};
use serde_json::Value;
use tokio::task::JoinSet;
use xebec_api::object::Object;
use xebec_client::Client;
use xebec_kinds::resource_table;

/// The number of concurrent creates.
const WRITERS: usize = 32;

/// Creates an object of any kind.
pub(crate) async fn create(client: &Client, object: &Value) -> Result<()> {
    let text = |key: &str| object[key].as_str().unwrap_or_default();
    let resource = resource_table::by_kind(text("apiVersion"), text("kind"))
        .context("the object has an unknown kind")?;
    client.create(resource, &Object::from_json(object.to_string().as_bytes())?).await?;
    Ok(())
}

/// Creates `object(number)` for each number below `count`.
pub(crate) async fn create_many(client: &Client, count: usize, object: fn(usize) -> Value) -> Result<()> {
    let mut writers = JoinSet::new();
    for first in 0..WRITERS {
        let client = client.clone();
        writers.spawn(async move {
            for number in (first..count).step_by(WRITERS) {
                create(&client, &object(number)).await?;
            }
            anyhow::Ok(())
        });
    }
    while let Some(done) = writers.join_next().await {
        done??;
    }
    Ok(())
}
