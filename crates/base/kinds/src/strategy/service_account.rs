//! ServiceAccounts.

use xebec_apimachinery::object::Object;
use xebec_model::{object_reference, service_account};

use crate::resource::Strategy;

/// The strategy of ServiceAccounts.
pub(crate) struct ServiceAccount;

impl Strategy for ServiceAccount {
    /// Only the names of its Secrets mean something.
    fn default_fields(&self, object: &mut Object) {
        for secret in service_account::SECRETS.items_mut(object) {
            let given = std::mem::take(secret);
            object_reference::NAME.copy(&given, secret);
        }
    }
}
