//! Scales and restarts workloads.

use anyhow::Result;
use futures::future::BoxFuture;
use xebec_client::Patch;
use xebec_json::json;
use xebec_kinds::resource::Resource;

use crate::Session;

/// The annotation that `kubectl rollout restart` sets.
const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";

/// Starts a rollout that replaces all pods, by changing an annotation of their template.
pub fn restart<'a>(
    session: &'a Session,
    resource: &'static Resource,
    name: &'a str,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let now = xebec_apimachinery::time::rfc3339(jiff::Timestamp::now());
        let annotations = json!({RESTARTED_AT: now});
        let patch = Patch::Merge(json!({"spec": {"template": {"metadata": {"annotations": annotations}}}}));
        session.client.patch(resource, &session.namespace, name, &patch).await?;
        Ok(())
    })
}

/// Sets the replicas through the `scale` subresource.
pub fn set_replicas<'a>(
    session: &'a Session,
    resource: &'static Resource,
    name: &'a str,
    replicas: u32,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let patch = Patch::Merge(json!({"spec": {"replicas": replicas}}));
        session.client.patch_subresource(resource, &session.namespace, name, "scale", &patch).await?;
        Ok(())
    })
}
