//! Copies the image pull Secrets of the ServiceAccount to a new pod that names none.

use serde_json::Value;
use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_state::Key;

use crate::pipeline::AdmissionContext;
use crate::store::codec;

pub(crate) fn copy(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let is_new = old.is_none() && admission.target.row.storage_name() == "pods";
    let is_non_empty =
        |list: Option<&Value>| list.and_then(Value::as_array).is_some_and(|list| !list.is_empty());
    if !is_new || is_non_empty(new.get(&["spec", "imagePullSecrets"])) {
        return Ok(());
    }
    let account = new.text(&["spec", "serviceAccountName"]);
    let Some(entry) = admission.state.get(&Key::new("serviceaccounts", new.namespace(), account)) else {
        return Ok(());
    };
    let account = codec::decode(entry)?;
    if let Some(secrets) = account.get(&["imagePullSecrets"]).filter(|secrets| is_non_empty(Some(*secrets))) {
        new.set(&["spec", "imagePullSecrets"], secrets.clone());
    }
    Ok(())
}
