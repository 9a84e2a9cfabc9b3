//! Creates API objects in the cluster under test.

use anyhow::{Context, Result};
use tokio::task::JoinSet;
use xebec_apimachinery::object::Object;
use xebec_client::{Client, Reason};
use xebec_json::{Value, json};
use xebec_kinds::resource_table;

use crate::wait::{is_overload, retry_overload};

/// The number of concurrent creates.
const WRITERS: usize = 128;

/// A Deployment whose pods have its name as the label `app`.
pub(crate) fn deployment(namespace: &str, name: &str, replicas: usize, pod_spec: Value) -> Value {
    let labels = json!({"app": name});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": namespace, "name": name},
        "spec": {"replicas": replicas, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod_spec}}})
}

/// Whether all pods of a Deployment have its latest template and are available.
pub(crate) fn is_rolled_out(object: &Object) -> bool {
    use xebec_model::deployment::spec;
    use xebec_model::deployment::status::{
        AVAILABLE_REPLICAS, OBSERVED_GENERATION, REPLICAS, UPDATED_REPLICAS,
    };
    let counts = [REPLICAS, UPDATED_REPLICAS, AVAILABLE_REPLICAS];
    OBSERVED_GENERATION.get(object) == object.generation()
        && counts.iter().all(|count| count.get(object) == spec::REPLICAS.get(object))
}

/// Creates an object of any kind, also if an answer is lost.
pub(crate) async fn create(client: &Client, object: &Value) -> Result<()> {
    let text = |key: &str| object[key].as_str().unwrap_or_default();
    let resource = resource_table::by_kind(text("apiVersion"), text("kind"))
        .context("the object has an unknown kind")?;
    let object = Object::from_json(object.to_string().as_bytes())?;
    match client.create(resource, &object).await {
        Err(error) if is_overload(&error) => {
            match retry_overload(|| client.create(resource, &object)).await {
                Err(error) if error.reason != Reason::AlreadyExists => Err(error.into()),
                _ => Ok(()),
            }
        }
        created => Ok(created.map(drop)?),
    }
}

/// Creates `object(number)` for each number below `count`.
pub(crate) async fn create_many(client: &Client, count: usize, object: fn(usize) -> Value) -> Result<()> {
    let mut writers = JoinSet::new();
    for first in 0..count.min(WRITERS) {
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
