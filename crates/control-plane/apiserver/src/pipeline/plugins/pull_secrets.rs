//! Copies the image pull Secrets of the ServiceAccount to a new pod that names none.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::{pod, service_account};

use crate::pipeline::AdmissionContext;
use crate::store::lookup;

pub(crate) fn copy(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let is_new = old.is_none() && admission.target.row.storage_name() == "pods";
    if !is_new || !pod::spec::IMAGE_PULL_SECRETS.get(new).is_empty() {
        return Ok(());
    }
    let name = pod::spec::SERVICE_ACCOUNT_NAME.get(new);
    let account = lookup::try_find(admission.state, "serviceaccounts", new.namespace(), name)?;
    let Some(account) = account else { return Ok(()) };
    if !service_account::IMAGE_PULL_SECRETS.get(&account).is_empty() {
        service_account::IMAGE_PULL_SECRETS.copy_to(&account, pod::spec::IMAGE_PULL_SECRETS, new);
    }
    Ok(())
}
