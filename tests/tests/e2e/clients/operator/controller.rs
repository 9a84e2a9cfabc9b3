//! The operator: it keeps the text of each Greeting in a ConfigMap of the same name.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, Patch, PatchParams};
use kube::runtime::controller::{Action, Controller};
use kube::runtime::finalizer::{self, Event, finalizer};
use kube::runtime::watcher;
use kube::{Api, Client, Resource as _, ResourceExt as _};
use xebec_json::json;

const RETRY_DELAY: Duration = Duration::from_millis(200);

struct Context {
    replica: &'static str,
    kind: ApiResource,
    greetings: Api<DynamicObject>,
    config_maps: Api<ConfigMap>,
}

/// Reconciles Greetings until the future is dropped.
pub(super) async fn run(client: Client, replica: &'static str) {
    let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("example.com", "v1", "Greeting"));
    let greetings = Api::default_namespaced_with(client.clone(), &kind);
    let config_maps = Api::default_namespaced(client);
    let controller = Controller::new_with(greetings.clone(), watcher::Config::default(), kind.clone())
        .owns(config_maps.clone(), watcher::Config::default().streaming_lists());
    let context = Arc::new(Context { replica, kind, greetings, config_maps });
    controller.run(reconcile, |_, _, _| Action::requeue(RETRY_DELAY), context).for_each(|_| async {}).await;
}

async fn reconcile(
    greeting: Arc<DynamicObject>,
    context: Arc<Context>,
) -> Result<Action, finalizer::Error<kube::Error>> {
    finalizer(&context.greetings, "example.com/withdraw", greeting, |event| async {
        match event {
            Event::Apply(greeting) => publish(&greeting, &context).await,
            Event::Cleanup(greeting) => withdraw(&greeting, &context).await,
        }
    })
    .await
}

async fn publish(greeting: &DynamicObject, context: &Context) -> kube::Result<Action> {
    let name = greeting.name_any();
    let config_map = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "ownerReferences": [greeting.controller_owner_ref(&context.kind)]},
        "data": {"text": greeting.data["spec"]["text"]},
    });
    context
        .config_maps
        .patch(&name, &PatchParams::apply("greeter").force(), &Patch::Apply(config_map))
        .await?;
    let status =
        json!({"status": {"observedGeneration": greeting.meta().generation, "replica": context.replica}});
    context.greetings.patch_status(&name, &PatchParams::default(), &Patch::Merge(status)).await?;
    Ok(Action::await_change())
}

async fn withdraw(greeting: &DynamicObject, context: &Context) -> kube::Result<Action> {
    match context.config_maps.delete(&greeting.name_any(), &DeleteParams::default()).await {
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(Action::await_change()),
        result => result.map(|_| Action::await_change()),
    }
}
