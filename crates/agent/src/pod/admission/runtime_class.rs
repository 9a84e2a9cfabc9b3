//! Checks the RuntimeClass of a pod. This node has a single runtime handler, under the name that is usual on
//! other nodes.

use k8s_openapi::api::core::v1::Pod;
use xebec_client::Client;
use xebec_kinds::resource_table;

use crate::node::RUNTIME_HANDLER;

/// Checks that this node has the pod's runtime handler.
///
/// # Errors
/// The class does not exist, or names another handler.
pub(crate) async fn check(client: &Client, pod: &Pod) -> Result<(), String> {
    let name = pod.spec.as_ref().and_then(|spec| spec.runtime_class_name.as_deref()).unwrap_or_default();
    if name.is_empty() {
        return Ok(());
    }
    let resource = resource_table::find("node.k8s.io", "runtimeclasses").expect("a built-in kind");
    let found = client.find(resource, "", name).await;
    let found = found.map_err(|error| format!("reading RuntimeClass {name:?}: {}", error.message))?;
    let class = found.ok_or_else(|| format!("RuntimeClass {name:?} does not exist: create it"))?;
    match class.text(&["handler"]) {
        RUNTIME_HANDLER => Ok(()),
        handler => Err(format!(
            "RuntimeClass {name:?} has the handler {handler:?}, but this node has only {RUNTIME_HANDLER:?}: create the pod without spec.runtimeClassName"
        )),
    }
}
