//! Checks the RuntimeClass of a pod. This node has a single runtime handler, under the name that is usual on
//! other nodes.

use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_model::{pod, runtime_class};

use crate::node::RUNTIME_HANDLER;

/// Checks that this node has the pod's runtime handler.
///
/// # Errors
/// The class does not exist, or names another handler.
pub(crate) async fn check(client: &Client, pod: &Object) -> Result<(), String> {
    let Some(name) = pod::spec::RUNTIME_CLASS_NAME.non_empty(pod) else { return Ok(()) };
    let found = client.find(runtime_class::KIND, "", name).await;
    let found = found.map_err(|error| format!("reading RuntimeClass {name:?}: {}", error.message))?;
    let class = found.ok_or_else(|| format!("RuntimeClass {name:?} does not exist: create it"))?;
    match runtime_class::HANDLER.get(&class) {
        RUNTIME_HANDLER => Ok(()),
        handler => Err(format!(
            "RuntimeClass {name:?} has the handler {handler:?}, but this node has only {RUNTIME_HANDLER:?}: create the pod without spec.runtimeClassName"
        )),
    }
}
