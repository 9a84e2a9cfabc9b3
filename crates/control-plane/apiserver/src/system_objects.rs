//! The objects that every cluster has: namespaces, PriorityClasses, default roles with their bindings, and
//! the default FlowSchemas and priority levels. Every master reconciles them when it starts.

pub(crate) mod default_flows;
mod default_roles;
mod reconciliation;
mod role_rules;

use futures::future::{BoxFuture, join_all};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::pod::SYSTEM_PRIORITIES;

use crate::store::codec;
use crate::{ApiServer, RequestContext, Target};

const NAMESPACES: [&str; 4] = ["default", "kube-system", "kube-public", "kube-node-lease"];

/// All system objects, in an order in which they can be created.
#[must_use]
pub fn all() -> Vec<Object> {
    let namespace = |name| {
        Object::from_typed(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}))
    };
    let namespaces = NAMESPACES.map(namespace).into_iter();
    namespaces
        .chain(default_roles::all())
        .chain(default_flows::all())
        .chain(SYSTEM_PRIORITIES.map(priority_class))
        .collect()
}

fn priority_class((name, value): (&str, i64)) -> Object {
    Object::from_typed(&json!({
        "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name},
        "value": value, "description": "For the pods without which a node or the cluster does not work.",
    }))
}

/// Creates the missing system objects, and adds to the others what they lack.
///
/// # Errors
/// The first write that failed. The other writes are made anyway, and the call can be repeated.
pub fn reconcile<'a>(server: &'a ApiServer, ctx: &'a RequestContext) -> BoxFuture<'a, Result<(), ApiError>> {
    Box::pin(async move {
        server.store().barrier().await?;
        let mut namespaces = all();
        let contents = namespaces.split_off(NAMESPACES.len());
        let mut outcomes = Vec::new();
        for objects in [namespaces, contents] {
            // Concurrent writes share one flush of the log.
            let writes = objects.into_iter().map(|object| Box::pin(reconcile_object(server, ctx, object)));
            outcomes.extend(join_all(writes).await);
        }
        outcomes.into_iter().collect()
    })
}

async fn reconcile_object(server: &ApiServer, ctx: &RequestContext, default: Object) -> Result<(), ApiError> {
    let target = Target::from_object(&default)?;
    let stored = server.state().get(&target.key()).map(codec::decode).transpose()?;
    let Some(stored) = stored else { return server.apply_missing(ctx, default).await };
    let reconciled = reconciliation::reconcile(&stored, &default);
    if reconciled != stored {
        Box::pin(server.update(ctx, &target, reconciled)).await?;
    }
    Ok(())
}
